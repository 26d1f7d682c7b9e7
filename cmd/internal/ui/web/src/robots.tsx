// The table of robots, with its filters and its sort order.
import { useMemo, useState } from "preact/hooks";
import { byName, type Frame, natural } from "./frames";
import { batteryOf, contactOf, type Fleet, groupNames, groups, healthOf, labelsOf, linkOf, programsOf, type Reading, settingsOf } from "./health";
import { type Choose, Next, Panel, Sign } from "./parts";
import type { Health, Member } from "./types";
import { ago, count } from "./words";

// The number of rows that are shown until the user expands the table.
const listed = 50;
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

function matches(r: Robot, words: string[]): boolean {
  const text = [r.name, r.member.role, r.health, r.member.state, r.member.detail, ...r.versions, ...r.labels, ...r.member.programs.map((p) => p.pin)].join(" ").toLowerCase();
  // "healthy" must not find "unhealthy", and a complete label must not find a longer value.
  return words.every((w) => (w === "healthy" ? r.health === w : /.=./.test(w) ? r.labels.some((l) => l.toLowerCase().split(" ")[0] === w) : text.includes(w)));
}

export function RobotsPanel(p: { frame: Frame; fleet: Fleet; group?: Health; setGroup: (group?: Health) => void; choose: Choose }) {
  const { now, head } = p.frame;
  const [query, setQuery] = useState("");
  const [version, setVersion] = useState("");
  const [sort, setSort] = useState<{ by: Column; direction: number }>({ by: "Health", direction: 1 });
  const [all, showAll] = useState(false);
  const robots = useMemo(() => describe(p.fleet), [p.fleet]);
  const found = useMemo(() => {
    const words = query.toLowerCase().split(/\s+/).filter(Boolean);
    const key = columns[sort.by];
    return robots
      .filter((r) => (!p.group || r.health === p.group) && (!version || r.versions.includes(version)) && matches(r, words))
      .sort((a, b) => compare(key(a), key(b), sort.direction) || byName(a, b));
  }, [robots, query, version, p.group, sort]);
  const versions = new Map(version ? [[version, 0]] : []);
  for (const v of robots.flatMap((r) => r.versions)) versions.set(v, (versions.get(v) ?? 0) + 1);
  const withSettings = robots.some((r) => r.settings);
  const shown = (Object.keys(columns) as Column[]).filter((c) => withSettings || c !== "Settings");
  const filtered = Boolean(query || version || p.group);
  const clear = () => {
    setQuery("");
    setVersion("");
    p.setGroup(undefined);
  };
  if (robots.length === 0) {
    return (
      <Panel name="robots" title="Robots">
        <p class="empty">To add a robot, create an invite.</p>
        <Next text="starling invite" />
      </Panel>
    );
  }
  return (
    <Panel name="robots" title="Robots" source={`As seen by ${head.seen_by}. Battery is the metric battery_percent. Link is the median round trip to a robot's nearest peers.`}>
      <div class="filters">
        <input type="search" aria-label="Find robots" placeholder="Find: r07, site=north, pinned" value={query} onInput={(e) => setQuery(e.currentTarget.value)} />
        <select aria-label="Filter by version" value={version} onChange={(e) => setVersion(e.currentTarget.value)}>
          <option value="">All versions</option>
          {[...versions].sort(([a], [b]) => natural.compare(b, a)).map(([v, n]) => (
            <option key={v} value={v}>{`${v} (${count(n, "robot")})`}</option>
          ))}
        </select>
        <p class="faint" role="status">
          {filtered && `${found.length} of `}
          {count(robots.length, "robot")}
          {p.group && `: ${p.group}`}
        </p>
        {filtered && <button onClick={clear}>Clear filters</button>}
      </div>
      <table class="cards">
        <thead>
          <tr>
            {shown.map((c) => (
              <th key={c} scope="col" aria-sort={c !== sort.by ? undefined : sort.direction > 0 ? "ascending" : "descending"}>
                <button onClick={() => setSort({ by: c, direction: c === sort.by ? -sort.direction : 1 })}>{c}</button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {found.slice(0, all ? undefined : listed).map((r) => (
            <Row key={r.name} robot={r} now={now} self={r.name === head.seen_by} withSettings={withSettings} choose={p.choose} />
          ))}
        </tbody>
      </table>
      {found.length === 0 && <p class="empty">No robot matches the filters.</p>}
      {!all && found.length > listed && <button onClick={() => showAll(true)}>Show {found.length - listed} more</button>}
    </Panel>
  );
}

const Unknown = () => <span class="faint">unknown</span>;

function Row({ robot: r, now, self, withSettings, choose }: { robot: Robot; now: number; self: boolean; withSettings: boolean; choose: Choose }) {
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
          <button class="name" onClick={() => choose(r.name)} aria-label={`${r.name}, ${m.state}`}>
            {r.name}
          </button>
          {m.voter && <span class="tag">{m.leader ? "leader" : "voter"}</span>}
        </th>
        <td class="health">
          <span class={"status " + mark}>
            <Sign mark={mark} /> {m.state}
          </span>
          {m.detail && <small class="clamped">{m.detail}</small>}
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
          {r.link ? <Link micros={r.link.value} /> : <Unknown />}
          {linkAge && <small>{linkAge}</small>}
        </td>
        <td data-name="Last contact">{contact || <Unknown />}</td>
      </tr>
    ),
    [m, m.state, r.versions.join(), withSettings, contact, batteryAge, linkAge],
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

function Link({ micros }: { micros: number }) {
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
