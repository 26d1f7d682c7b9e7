// The input fields of the actions. Their names are the keys of the request.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Frame } from "./frames";
import { labelEntries, programsOf } from "./health";
import { type Head, type Member, type Release, type Rollout, settingsComponent } from "./types";
import { count, statusName } from "./words";

export type Field = "release" | "only" | "preset" | "invite" | "name" | "value" | "scope" | "label" | "component" | "reason" | "justification";

/** What an action applies to, and the initial values of its fields. */
export interface Target {
  rollout?: Rollout;
  robots?: string[];
  component?: string;
  only?: string;
  name?: string;
  value?: string;
  /** Where the setting to remove is set. The user then selects that scope. */
  source?: string;
}

/** Returns the releases that can be rolled out, newest first. */
export const newReleases = (head?: Head): Release[] => (head?.releases ?? []).filter((r) => r.standing === "new" && r.component !== settingsComponent).reverse();

/** Renders the fields, with the children after the essential ones. */
export function Fields(p: { fields: Field[]; target: Target; frame?: Frame; children: ComponentChildren }) {
  const has = (field: Field) => p.fields.includes(field);
  const { target } = p;
  const names = new Set(target.robots);
  const robots = (p.frame?.members ?? []).filter((m) => names.has(m.name));
  const components = [...new Set(robots.flatMap((m) => programsOf(m).map((x) => x.component)))];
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
      {has("name") && <Text label="Name" name="name" initial={target.name} pattern="[^=]+" required first={!target.name} />}
      {has("value") && <Text label="Value" name="value" initial={target.value} first />}
      {has("scope") && (
        <>
          <label>
            Applies to
            <select name="only" required={!!target.source}>
              {target.source && <option value="">{`Select where it is set: ${target.source}`}</option>}
              <option value={target.robots!.join(",")}>{names.size > 1 ? `The ${names.size} selected robots` : `Only ${target.robots![0]}`}</option>
              {sharedLabels(robots).map(([key, value]) => (
                <option key={key} value={`${key}=${JSON.stringify(value)}`}>{`All robots with ${key}=${value}`}</option>
              ))}
              <option value="">The whole fleet</option>
            </select>
          </label>
          <label>
            Component
            <select name="component">
              <option value="">All components</option>
              {options}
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
        <label class="check">
          <input type="checkbox" name="replace" defaultChecked={!has("release") && open[0]!.status === "held"} />
          Replace {open.map((r) => `rollout ${r.id} (${r.component} ${r.to}, ${statusName(r.status)})`).join(" or ")}
        </label>
      )}
      {has("justification") && <Text label="Reason" name="reason" required first />}
      {p.children}
      {has("reason") && (
        <label>
          Reason (optional)
          <input name="reason" maxLength={100} autocomplete="off" data-first />
        </label>
      )}
    </>
  );
}

const sharedLabels = (robots: Member[]) => (robots[0] ? labelEntries(robots[0]) : []).filter(([key, value]) => robots.every((m) => m.labels?.[key] === value));

/** A field whose text a phone's keyboard must not correct. */
function Text(p: { label: string; name: string; initial?: string; placeholder?: string; pattern?: string; required?: boolean; first?: boolean; changed?: (text: string) => void }) {
  return (
    <label>
      {p.label}
      <input name={p.name} defaultValue={p.initial} placeholder={p.placeholder} pattern={p.pattern} required={p.required} data-first={p.first || undefined} autocomplete="off" autocapitalize="off" spellcheck={false} onInput={(e) => p.changed?.(e.currentTarget.value)} />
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
      <Text label="Label" name="name" initial={target.name} placeholder="site" pattern="[^=]+" required first={!target.name} changed={setName} />
      <Text label="Value" name="value" initial={target.value} first changed={setValue} />
      <div class="plan" role="status">
        {before.size === 0 && "No change"}
        {[...before].map(([old, n]) => (
          <p key={old}>{`${name}: ${old || "(none)"} → ${value || "(none)"} on ${count(n, "robot")}`}</p>
        ))}
      </div>
    </>
  );
}
