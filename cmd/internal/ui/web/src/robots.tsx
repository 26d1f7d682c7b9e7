// The table of robots, with its filters and its sort order.
import { useMemo } from "preact/hooks";
import type { Act } from "./actions";
import { type Address, amend, Link, visit } from "./address";
import { type Frame, natural } from "./frames";
import { batteryOf, contactOf, type Fleet, groupNames, groups, healthOf, labelsOf, linkOf, programsOf, type Reading, settingsOf } from "./health";
import { Next, Panel, Sign } from "./parts";
import { SelectionBar } from "./selection";
import { useAnswer } from "./server";
import type { Health, Member, Selector } from "./types";
import { robotsOf } from "./warnings";
import { ago, count, plain } from "./words";

// The number of rows that are shown until the user expands the table.
const listed = 50;
// The browser skips the layout of each group of this many rows while it is off the screen.
const rowGroup = 25;
// A battery or link reading is shown with its age after this many milliseconds.
const freshMillis = 5 * 60_000;
// The default of alerts.battery_below.
const lowBatteryPercent = 15;
// A link is good below the first round trip, and poor from the second, in microseconds.
const fairMicros = 50_000;
const poorMicros = 250_000;

interface Robot {
  member: Member;
  name: string;
  health: Health;
  /** One entry per program. It includes the component if the fleet has several. */
  versions: string[];
  labels: string[];
  settings?: string;
  battery?: Reading;
  link?: Reading;
  contact?: number;
}

/** The sort key of each column. Unknown values are undefined, and come last in both directions. */
const columns = {
  Robot: (r) => r.name,
  Health: (r) => groupNames.indexOf(r.health),
  Version: (r) => r.versions.join() || undefined,
  Settings: (r) => r.settings,
  Labels: (r) => r.labels.join() || undefined,
  Battery: (r) => r.battery?.value,
  Link: (r) => r.link?.value,
  "Last contact": (r) => r.contact,
} satisfies Record<string, (r: Robot) => string | number | undefined>;
type Column = keyof typeof columns;

function compare(a: string | number | undefined, b: string | number | undefined, direction: number): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
  return direction * (typeof a === "number" && typeof b === "number" ? a - b : natural.compare(String(a), String(b)));
}

function describe(fleet: Fleet): Robot[] {
  const several = new Set(fleet.robots.flatMap((m) => programsOf(m).map((p) => p.component))).size > 1;
  return fleet.robots.map((m) => ({
    member: m,
    name: m.name,
    health: healthOf(m),
    versions: programsOf(m).flatMap((p) => (p.runs ? [several ? `${p.component} ${p.runs}` : p.runs] : [])),
    labels: labelsOf(m),
    settings: settingsOf(m),
    battery: batteryOf(m),
    link: linkOf(m),
    contact: contactOf(m),
  }));
}

/**
 * Returns the test for the text of the filter. The server has parsed that text as it parses --only. Text
 * that is neither labels nor a list of robots is a search for words.
 */
function matcher(find: string, only: Selector | undefined, robots: Robot[]): (r: Robot) => boolean {
  if (find.includes("=")) return (r) => !!only?.labels && Object.entries(only.labels).every(([key, value]) => r.member.labels?.[key] === value);
  const names = new Set(only?.names);
  if (find.includes(",") || (names.size > 0 && robots.filter((r) => names.has(r.name)).length === names.size)) return (r) => names.has(r.name);
  const words = find.toLowerCase().split(/\s+/).filter(Boolean);
  return (r) => {
    const text = [r.name, r.member.role, r.health, r.member.state, r.member.detail, ...r.versions, ...r.labels, ...r.member.programs.map((p) => p.pin)].join(" ").toLowerCase();
    return words.every((w) => (w === "healthy" ? r.health === w : text.includes(w))); // "healthy" must not find "unhealthy"
  };
}

export type Select = (change: (before: ReadonlySet<string>) => ReadonlySet<string>) => void;

export function RobotsPanel(p: { frame: Frame; fleet: Fleet; address: Address; selected: ReadonlySet<string>; select: Select; act?: Act }) {
  const { now, head } = p.frame;
  const { address, act } = p;
  const { find = "", version = "", health, warning } = address;
  const descending = !!address.sort?.startsWith("-");
  const by = (Object.keys(columns) as Column[]).find((c) => c === address.sort?.replace(/^-/, "")) ?? "Health";
  const parsed = useAnswer<Selector>(find.trim() ? "selector?only=" + encodeURIComponent(find) : undefined, 0);
  const only = find.trim() && !parsed.problem ? parsed.value : undefined;
  const robots = useMemo(() => describe(p.fleet), [p.fleet]);
  const warnings = warning ? head.warnings : undefined;
  const found = useMemo(() => {
    const matches = matcher(find, only, robots);
    const warned = warnings && new Set(warnings.filter((w) => w.code === warning).flatMap(robotsOf));
    const key = columns[by];
    return robots
      .filter((r) => (!health || r.health === health) && (!version || r.versions.includes(version)) && (!warned || warned.has(r.name)) && matches(r))
      .sort((a, b) => compare(key(a), key(b), descending ? -1 : 1)); // the order by name remains for equal keys
  }, [robots, find, only, version, health, warning, warnings, by, descending]);
  const versions = new Map(version ? [[version, 0]] : []);
  for (const v of robots.flatMap((r) => r.versions)) versions.set(v, (versions.get(v) ?? 0) + 1);
  const withSettings = robots.some((r) => r.settings);
  const shown = (Object.keys(columns) as Column[]).filter((c) => withSettings || c !== "Settings");
  const filtered = Boolean(find || version || health || warning);
  const rows = found.slice(0, address.rows ? undefined : listed);
  // An action applies only to robots that the filters show.
  const chosen = act ? found.filter((r) => p.selected.has(r.name)).map((r) => r.name) : [];
  const add = act && <button onClick={() => act("invite")}>Add a robot</button>;
  if (robots.length === 0) {
    return (
      <Panel name="robots" title="Robots">
        <p class="empty">To add a robot, create an invite.</p>
        {add ?? <Next text="starling invite" />}
      </Panel>
    );
  }
  return (
    <Panel name="robots" title="Robots" source={`As seen by ${head.seen_by}. Battery is the metric battery_percent. Link is the median round trip to a robot's nearest peers.`}>
      <div class="filters">
        <input type="search" aria-label="Find robots" placeholder="Find: site=north or r03,r11 or pinned" autocapitalize="off" value={find} onInput={(e) => (find ? amend : visit)({ ...address, find: e.currentTarget.value, rows: "" })} />
        <select aria-label="Filter by version" value={version} onChange={(e) => visit({ ...address, version: e.currentTarget.value, rows: "" })}>
          <option value="">All versions</option>
          {[...versions].sort(([a], [b]) => natural.compare(b, a)).map(([v, n]) => (
            <option key={v} value={v}>{`${v} (${count(n, "robot")})`}</option>
          ))}
        </select>
        <p class="faint" role="status">
          {filtered && `${found.length} of `}
          {count(robots.length, "robot")}
          {health && `: ${health}`}
          {warning && " with this warning"}
        </p>
        {filtered && <button onClick={() => visit({ sort: address.sort })}>Clear filters</button>}
        {act && only?.labels && found.length > 0 && <button onClick={() => act("ship", { only: find })}>Ship to this label</button>}
        {add}
      </div>
      {act && found.length > 0 && (
        <label class="inline">
          <input type="checkbox" checked={chosen.length === found.length} onChange={() => p.select(() => new Set(chosen.length < found.length ? found.map((r) => r.name) : []))} /> Select all {found.length}
        </label>
      )}
      <table class="cards">
        <thead>
          <tr>
            {shown.map((c) => (
              <th key={c} scope="col" class={c.toLowerCase()} aria-sort={c !== by ? undefined : descending ? "descending" : "ascending"}>
                <button onClick={() => amend({ ...address, sort: c === by && !descending ? "-" + c : c })}>{c}</button>
              </th>
            ))}
          </tr>
        </thead>
        {Array.from({ length: Math.ceil(rows.length / rowGroup) }, (_, i) => (
          <tbody key={i}>
            {rows.slice(i * rowGroup, (i + 1) * rowGroup).map((r) => (
              <Row key={r.name} robot={r} now={now} self={r.name === head.seen_by} withSettings={withSettings} selected={act && p.selected.has(r.name)} select={p.select} />
            ))}
          </tbody>
        ))}
      </table>
      {found.length === 0 && <p class="empty">{(find.includes("=") && parsed.problem?.reason) || "No robot matches the filters."}</p>}
      {!address.rows && found.length > listed && <button onClick={() => amend({ ...address, rows: "all" })}>Show {found.length - listed} more</button>}
      {act && chosen.length > 0 && <SelectionBar robots={chosen} act={act} clear={() => p.select(() => new Set())} />}
    </Panel>
  );
}

const Unknown = () => <span class="faint">unknown</span>;

/** A row has no checkbox if selected is undefined. */
function Row({ robot: r, now, self, withSettings, selected, select }: { robot: Robot; now: number; self: boolean; withSettings: boolean; selected?: boolean; select: Select }) {
  const toggle = () => select((before) => new Set(selected ? [...before].filter((name) => name !== r.name) : [...before, r.name]));
  const { member: m, health } = r;
  const offline = health === "offline";
  const age = (x?: Reading) => (x && (offline || now - x.time > freshMillis) ? ago(now, x.time) : "");
  const [batteryAge, linkAge] = [age(r.battery), age(r.link)];
  const contact = self ? "just now" : r.contact && ago(now, r.contact);
  const { mark } = groups[health];
  const programs = programsOf(m);
  return useMemo(
    () => (
      <tr class={"is-" + health}>
        <th scope="row">
          {selected !== undefined && <input type="checkbox" aria-label={`Select ${r.name}`} checked={selected} onChange={toggle} />}
          <Link class="name" to={{ robot: r.name }} label={`${r.name}, ${m.state}`}>
            {r.name}
          </Link>
          {m.voter && <span class="tag">{m.leader ? "leader" : "voter"}</span>}
        </th>
        <td class="health">
          <span class={"status " + mark}>
            <Sign mark={mark} /> {m.state}
          </span>
          {m.detail && <small class="clamped">{plain(m.detail)}</small>}
        </td>
        <td data-name="Version">
          {r.versions.map((v) => <div>{v}</div>)}
          {r.versions.length === 0 && (programs.length ? "none" : <Unknown />)}
          {offline && r.versions.length > 0 && <small>last known</small>}
          {programs.some((x) => x.pin) && <small>pinned</small>}
        </td>
        {withSettings && <td data-name="Settings">{r.settings ?? (m.programs.length ? <span class="faint">none</span> : <Unknown />)}</td>}
        <td class="labels">{r.labels.map((label) => <span class="tag">{label}</span>)}</td>
        <td data-name="Battery">
          {r.battery ? <Battery percent={r.battery.value} /> : <Unknown />}
          {batteryAge && <small>{batteryAge}</small>}
        </td>
        <td data-name="Link">
          {r.link ? <Signal micros={r.link.value} /> : <Unknown />}
          {linkAge && <small>{linkAge}</small>}
        </td>
        <td data-name="Last contact">{contact || <Unknown />}</td>
      </tr>
    ),
    [m, m.state, r.versions.join(), withSettings, selected, contact, batteryAge, linkAge],
  );
}

function Battery({ percent }: { percent: number }) {
  const low = percent < lowBatteryPercent;
  return (
    <span class={"gauge" + (low ? " status failed" : "")}>
      <svg viewBox="0 0 24 14" role="img" aria-label={low ? "low battery" : "battery"}>
        <path class="outline" d="M1 1.5h19v11h-19zM22.5 5v4" />
        <rect x="3" y="3.5" height="7" width={0.15 * Math.min(100, Math.max(0, percent))} />
      </svg>
      {Math.round(percent)}%
    </span>
  );
}

function Signal({ micros }: { micros: number }) {
  const bars = micros < fairMicros ? 3 : micros < poorMicros ? 2 : 1;
  return (
    <span class={"gauge" + (bars === 1 ? " status waiting" : "")}>
      <svg viewBox="0 0 24 14" role="img" aria-label={["poor", "fair", "good"][bars - 1]}>
        {[1, 2, 3].map((i) => (
          <rect class={i > bars ? "off" : undefined} x={7 * i - 5} y={13 - 4 * i} width="5" height={4 * i} rx="1" />
        ))}
      </svg>
      {micros < 1000 ? "<1" : Math.round(micros / 1000)} ms
    </span>
  );
}
