// The map of the members and the links between them.
import { useMemo } from "preact/hooks";
import type { Frame } from "./frames";
import { linksOf, median, type Places, reported, useLayout } from "./layout";
import { type Choose, marks, markWords, Panel, saidBetween, Sign } from "./parts";
import { useWidth } from "./size";
import type { Member } from "./types";
import { ago, count, number, plain } from "./words";

const margin = 28;
// A link is slow if its round trip exceeds both slowTimes times the median and slowMicros.
const slowTimes = 4;
const slowMicros = 20_000;

export function MapPanel(p: { frame: Frame; chosen?: string; choose: Choose }) {
  const { members, now, head } = p.frame;
  const [box, width] = useWidth();
  const height = Math.round(Math.min(members.length > 40 ? 520 : 340, width * (members.length > 40 ? 1.1 : 0.85)));
  const told = useMemo(() => reported(members), [members]);
  const placed = told.size >= Math.max(2, members.filter((m) => m.robot).length / 2);
  const laid = useLayout(members, !placed);
  const { at, metres, unplaced } = useMemo(() => fit(placed ? told : laid, members, width, height, placed), [placed ? told : laid, members.length, width, height]);
  const lines = useMemo(() => linesOf(members, at, p.chosen), [members, at, p.chosen]);
  const said = saidBetween(members);
  const size = Math.max(0.55, Math.min(1.15, Math.sqrt((width * height) / Math.max(1, members.length)) / 62));
  const picture = useMemo(
    () => (
      <svg width={width} height={height} role="img" aria-label="Map of the swarm. The Fleet view lists the same members.">
        {Object.entries(lines).map(([kind, d]) => (
          <path key={kind} class={"link " + kind} d={d} />
        ))}
        {members.map((m) => {
          const place = at.get(m.name);
          return place && <Dot key={m.name} member={m} x={place.x} y={place.y} size={size} chosen={m.name === p.chosen} choose={p.choose} />;
        })}
      </svg>
    ),
    [lines, size],
  );
  const source = [
    placed ? `Positions are reported by the robots. The map is ${number(metres)} m wide.${unplaced ? " Members without a position are in the bottom row." : ""}` : "Distance shows latency.",
    said.n ? `Links reported by ${count(said.n, "member")} (oldest report: ${ago(now, said.oldest)}).` : "No member has reported its links.",
    `Status as seen by ${head.seen_by}.`,
  ];
  return (
    <Panel name="map" title="Swarm" source={source.join(" ")}>
      <div ref={box} style={{ height: height + "px" }}>
        {picture}
      </div>
      <ul class="legend">
        {marks.map((mark) => {
          const n = members.filter((m) => m.robot && m.mark === mark).length;
          return n > 0 && <li key={mark}><Sign mark={mark} /> {n} {markWords[mark]}</li>;
        })}
      </ul>
      <ul class="legend faint">
        <li><i class="key ring" /> voter</li>
        <li><i class="key ring leader" /> leader</li>
        <li><i class="key near" /> link</li>
        <li><i class="key slow" /> slow link</li>
        <li><i class="key carries" /> image transfer</li>
      </ul>
    </Panel>
  );
}

function Dot(p: { member: Member; x: number; y: number; size: number; chosen: boolean; choose: Choose }) {
  const m = p.member;
  const labelled = p.size > 0.9 || p.chosen || !m.robot || m.mark === "failed";
  return useMemo(
    () => (
      <g class={"dot " + m.mark + (p.chosen ? " chosen" : "")} transform={`translate(${p.x} ${p.y})`} onClick={() => p.choose(m.name)}>
        <title>{`${m.name} ${plain(m.text)}`}</title>
        <g transform={`scale(${p.size})`}>
          <circle r="14" class={m.leader ? "ring leader" : m.voter ? "ring" : "reach"} />
          {m.robot || m.mark === "away" ? <use href={"#" + m.mark} /> : <path class="station" d="M-7-6h14v9h-14zM-9.5 6h19" />}
        </g>
        {labelled && <text y={15 * p.size + 11}>{m.name}</text>}
      </g>
    ),
    [m.mark, m.text, m.voter, m.leader, p.x, p.y, p.size, p.chosen],
  );
}

/**
 * Scales positions to the picture. Real positions keep their aspect ratio, and members without a
 * position go in a row at the bottom.
 */
function fit(places: Places, members: Member[], width: number, height: number, real: boolean) {
  const rest = real ? members.filter((m) => !places.has(m.name)) : [];
  const all = [...places.values()];
  const [left, right, top, bottom] = [Math.min(...all.map((p) => p.x)), Math.max(...all.map((p) => p.x)), Math.min(...all.map((p) => p.y)), Math.max(...all.map((p) => p.y))];
  const room = height - (rest.length ? 2 * margin : 0);
  let across = (width - 2 * margin) / Math.max(right - left, 1);
  let down = (room - 2 * margin) / Math.max(bottom - top, 1);
  if (real) across = down = Math.min(across, down);
  const at: Places = new Map();
  for (const [name, p] of places) at.set(name, { x: Math.round(width / 2 + (p.x - (left + right) / 2) * across), y: Math.round(room / 2 - 4 + (p.y - (top + bottom) / 2) * down) });
  rest.forEach((m, i) => at.set(m.name, { x: Math.round((width * (i + 1)) / (rest.length + 1)), y: height - margin - 4 }));
  return { at, metres: width / across, unplaced: rest.length };
}

/** Returns one SVG path for each kind of link. All links of the selected member are included. */
function linesOf(members: Member[], at: Places, chosen?: string) {
  const lines = { near: "", slow: "", own: "", carries: "" };
  const usual = median(members.flatMap((m) => m.own?.links.map((l) => l.round_trip_us) ?? []));
  const away = new Set(members.filter((m) => m.mark === "away").map((m) => m.name));
  for (const m of members) {
    for (const l of linksOf(m, m.name === chosen ? Infinity : members.length > 40 ? 2 : 3)) {
      const [a, b] = [at.get(m.name), at.get(l.member)];
      const kind = l.up + l.down > 0 && !away.has(l.member) ? "carries" : l.round_trip_us > Math.max(slowTimes * usual, slowMicros) ? "slow" : m.name === chosen ? "own" : "near";
      if (a && b) lines[kind] += `M${a.x} ${a.y}L${b.x} ${b.y}`;
    }
  }
  return lines;
}
