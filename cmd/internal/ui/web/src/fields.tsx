// The input fields of the actions. Their names are the keys of the request.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Frame } from "./frames";
import { labelEntries, programsOf } from "./health";
import { type Head, type Member, type Release, type Rollout, settingsComponent, type Stored } from "./types";
import { ValueField } from "./value";
import { count, releaseName, statusName } from "./words";

export type Field = "release" | "only" | "preset" | "invite" | "name" | "value" | "scope" | "label" | "component" | "reason" | "justification";

/** What an action applies to, and the initial values of its fields. */
export interface Target {
  rollout?: Rollout;
  robots?: string[];
  component?: string;
  only?: string;
  name?: string;
  value?: string;
  /** The setting to change or remove, if the swarm stores it. */
  stored?: Stored;
  /** Explains the value's field. */
  note?: string;
  /** The active release to roll back, and its target. */
  release?: { component: string; version: string; previous: string };
}

/** Returns the releases that can be rolled out, newest first. */
export const newReleases = (head?: Head): Release[] => (head?.releases ?? []).filter((r) => r.standing === "new" && !r.missing && r.component !== settingsComponent).reverse();

/** Renders the fields, with the children after the essential ones. */
export function Fields(p: { fields: Field[]; target: Target; frame?: Frame; children: ComponentChildren }) {
  const has = (field: Field) => p.fields.includes(field);
  const { target } = p;
  const names = new Set(target.robots);
  const robots = (p.frame?.members ?? []).filter((m) => names.has(m.name));
  const components = [...new Set(robots.flatMap((m) => programsOf(m).map((x) => x.component)).concat(target.stored?.component || []))];
  const open = (p.frame?.head.rollouts ?? []).filter((r) => ["running", "held"].includes(r.status) && (r.component === settingsComponent) !== has("release"));
  const options = components.map((c) => <option key={c}>{c}</option>);
  return (
    <>
      {has("release") && (
        <label>
          Release
          <select name="release" data-first>
            {newReleases(p.frame?.head).map((r) => (
              <option key={r.component + r.version}>{`${r.component}/${r.version}`}</option>
            ))}
          </select>
        </label>
      )}
      {has("only") && <Text label="Robots (optional)" name="only" initial={target.only} placeholder="All robots, or site=north, or r03,r11" />}
      {has("invite") && <Text label="Labels (optional)" name="labels" placeholder="site=north, model=mk2" first />}
      {has("invite") && (
        <label>
          Number of robots
          <input name="uses" type="number" min={1} defaultValue="1" required />
        </label>
      )}
      {has("name") && <Text label="Name" name="name" initial={target.name} pattern="[^=]+" required fixed={!!target.name} first={!target.name} />}
      {has("value") && <ValueField initial={target.value} note={target.note} />}
      {has("scope") && (
        <>
          <label>
            Applies to
            <select name="only">
              {scopesOf(target, robots).map(([only, text]) => (
                <option key={text} value={only}>
                  {text}
                </option>
              ))}
            </select>
          </label>
          <label>
            Component
            <select name="component">
              {[...new Set([target.stored?.component ?? "", "", ...components])].map((c) => (
                <option key={c} value={c}>
                  {c || "All components"}
                </option>
              ))}
            </select>
          </label>
        </>
      )}
      {has("label") && <Label target={target} robots={robots} />}
      {has("component") && !target.component && components.length > 0 && (
        <label hidden={components.length === 1}>
          Component
          <select name="component">{options}</select>
        </label>
      )}
      {has("preset") && (
        <label>
          Preset
          <select name="preset">
            <option value="">Default</option>
            <option value="careful">Careful: takes days, needs approval after the canaries</option>
            <option value="quick">Quick: takes minutes, for testing</option>
          </select>
        </label>
      )}
      {has("preset") && open.length > 0 && (
        <>
          <label class="check">
            <input type="checkbox" name="replace" />
            Replace {open.map((r) => `rollout ${r.id} (${releaseName(r.component, r.to)}, ${statusName(r.status)})`).join(" or ")}
          </label>
          {!has("release") && <p class="faint">Only one change of the settings is rolled out at a time. Wait until that rollout has ended, or replace it. Its change then becomes part of yours, and a failure undoes both.</p>}
        </>
      )}
      {has("justification") && <Text label="Reason" name="reason" required first />}
      {p.children}
      {has("reason") && (
        <label>
          Reason (optional)
          <input name="reason" autocomplete="off" data-first onInput={(e) => clip(e.currentTarget)} />
        </label>
      )}
    </>
  );
}

/** The limit of a reason. It counts bytes, so a reason in Greek or Japanese has fewer characters. */
const maxReasonBytes = 100;

/** Does what maxLength would do, in bytes. A long reason must not delay a freeze. */
function clip(field: HTMLInputElement): void {
  const { read } = new TextEncoder().encodeInto(field.value, new Uint8Array(maxReasonBytes));
  if (read < field.value.length) field.value = field.value.slice(0, read);
}

/** Returns the scopes for a setting, as in --only and as text. The scope of a stored value comes first. */
function scopesOf({ robots: names = [], stored }: Target, robots: Member[]): [only: string, text: string][] {
  const all = new Map([
    [names.length > 1 ? `The ${names.length} selected robots` : `Only ${names[0]}`, names.join(",")],
    ...sharedLabels(robots).map(([key, value]): [string, string] => [`All robots with ${key}=${value}`, `${key}=${JSON.stringify(value)}`]),
    ["The whole fleet", ""],
  ]);
  const own = stored && ([...all].find(([text, only]) => only === stored.only || text === `All robots with ${stored.only}`)?.[0] ?? `All robots with ${stored.only}`);
  const others = [...all].filter(([text]) => text !== own).map(([text, only]): [string, string] => [only, text]);
  return own ? [[stored.only, own], ...others] : others;
}

const sharedLabels = (robots: Member[]) => (robots[0] ? labelEntries(robots[0]) : []).filter(([key, value]) => robots.every((m) => m.labels?.[key] === value));

/** A field whose text a phone's keyboard must not correct. */
function Text(p: { label: string; name: string; initial?: string; placeholder?: string; pattern?: string; required?: boolean; fixed?: boolean; first?: boolean; changed?: (text: string) => void }) {
  return (
    <label>
      {p.label}
      <input name={p.name} defaultValue={p.initial} placeholder={p.placeholder} pattern={p.pattern} required={p.required} readOnly={p.fixed} data-first={p.first || undefined} autocomplete="off" autocapitalize="off" spellcheck={false} onInput={(e) => p.changed?.(e.currentTarget.value)} />
    </label>
  );
}

function Label({ target, robots }: { target: Target; robots: Member[] }) {
  const [name, setName] = useState(target.name ?? "");
  const [value, setValue] = useState(target.value ?? "");
  const before = new Map<string, number>();
  for (const m of robots) {
    const old = new Map(labelEntries(m)).get(name) ?? "";
    if (name && old !== value) before.set(old, (before.get(old) ?? 0) + 1);
  }
  return (
    <>
      <Text label="Label" name="name" initial={target.name} placeholder="site" pattern="[^=]+" required first={!target.name} changed={(text) => setName(text.trim())} />
      <Text label="Value" name="value" initial={target.value} first changed={(text) => setValue(text.trim())} />
      <div class="plan" role="status">
        {before.size === 0 && "No change"}
        {[...before].map(([old, n]) => (
          <p key={old}>{`${name}: ${old || "(none)"} → ${value || "(none)"} on ${count(n, "robot")}`}</p>
        ))}
      </div>
    </>
  );
}
