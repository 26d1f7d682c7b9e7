// Places members on the map: at their reported positions, or else near their lowest-latency peers.
import { forceCollide, forceLink, forceManyBody, forceSimulation, forceX, forceY, type SimulationNodeDatum } from "d3-force";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Member, OwnLink } from "./types";

export type Places = Map<string, { x: number; y: number }>;

const metresInADegree = 111_320;

/**
 * Returns the reported positions in metres, north up. It uses either local or geographic coordinates,
 * whichever more members report.
 */
export function reported(members: Member[]): Places {
  const of = (x: string, y: string): Places =>
    new Map(
      members.flatMap((m) => {
        const [a, b] = [x, y].map((name) => m.own?.metrics.find((v) => v.name === name)?.value);
        return a === undefined || b === undefined ? [] : [[m.name, { x: a, y: -b }] as const];
      }),
    );
  const local = of("position_x_m", "position_y_m");
  const earth = of("longitude", "latitude");
  if (local.size >= earth.size) return local;
  const narrowing = Math.cos(([...earth.values()][0]!.y * Math.PI) / 180);
  for (const p of earth.values()) Object.assign(p, { x: p.x * metresInADegree * narrowing, y: p.y * metresInADegree });
  return earth;
}

/** Returns the links to draw for a member: those that transfer an image, and the nearest ones. */
export function linksOf(m: Member, nearest: number): OwnLink[] {
  const all = m.mark === "away" ? [] : (m.own?.links ?? []);
  const near = all.filter((l) => l.round_trip_us > 0).sort((a, b) => a.round_trip_us - b.round_trip_us);
  return [...new Set([...all.filter((l) => l.up + l.down > 0), ...near.slice(0, nearest)])];
}

export const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1] ?? 0;

// In milliseconds: the length of one slice of layout work, and the minimum time between two layouts
// that are caused by new links.
const slice = 5;
const calm = 20_000;

/**
 * Lays out members by round-trip time. The layout changes when members join or leave, and rarely
 * otherwise, so that robots stay where the user last saw them.
 */
export function useLayout(members: Member[], wanted: boolean): Places {
  const [places, set] = useState<Places>(new Map());
  const made = useRef({ at: -calm, told: 0 });
  const told = members.filter((m) => m.own?.links.length).length;
  if (told > made.current.told * 1.2 && (told === members.length || performance.now() - made.current.at > calm)) made.current = { at: performance.now(), told };
  useEffect(() => {
    if (!wanted) return;
    type Dot = SimulationNodeDatum & { id: string };
    const dots: Dot[] = members.map((m) => ({ id: m.name, ...places.get(m.name) }));
    const names = new Set(dots.map((d) => d.id));
    const links = members.flatMap((m) => linksOf(m, 3).flatMap((l) => (names.has(l.member) && l.round_trip_us ? [{ source: m.name, target: l.member, trip: l.round_trip_us }] : [])));
    const usual = median(links.map((l) => l.trip));
    const forces = forceSimulation(dots)
      .force("links", forceLink<Dot, (typeof links)[number]>(links).id((d) => d.id).distance((l) => 70 * Math.min(3, Math.max(0.7, Math.sqrt(l.trip / usual)))))
      .force("apart", forceManyBody().strength(-120))
      .force("room", forceCollide(32))
      .force("x", forceX().strength(0.05))
      .force("y", forceY().strength(0.11))
      .alphaDecay(0.04)
      .stop();
    let timer: number;
    const work = () => {
      for (const until = performance.now() + slice; forces.alpha() > forces.alphaMin() && performance.now() < until; ) forces.tick();
      if (forces.alpha() > forces.alphaMin()) timer = setTimeout(work);
      else set(new Map(dots.map((d) => [d.id, { x: d.x!, y: d.y! }])));
    };
    timer = setTimeout(work);
    return () => clearTimeout(timer);
  }, [members.map((m) => m.name).join(" "), made.current, wanted]);
  return places;
}
