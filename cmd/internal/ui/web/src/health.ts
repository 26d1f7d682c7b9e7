// Derives the fleet view's values from a frame. It uses only fields that every recording has, and
// returns undefined for a value that no member has reported.
import { median } from "./layout";
import type { Shape } from "./parts";
import { agentComponent, type Mark, type Member, type Program, type Release, type Rollout, settingsComponent } from "./types";
import { count, statusName } from "./words";

/** The health groups, from the most to the least urgent. */
export const groups = {
  failing: { title: "Failing", mark: "failed" },
  offline: { title: "Offline", mark: "away" },
  warning: { title: "Warning", mark: "warning" },
  unknown: { title: "Unknown", mark: "idle" },
  updating: { title: "Updating", mark: "busy" },
  healthy: { title: "Healthy", mark: "done" },
} as const satisfies Record<string, { title: string; mark: Shape }>;
export type Group = keyof typeof groups;
export const groupNames = Object.keys(groups) as Group[];

export interface Health {
  group: Group;
  name: string;
  detail?: string;
}

/** Returns the user's programs. Starling itself and the robot's settings are reported alike. */
export const programsOf = (m: Member): Program[] => m.programs.filter((p) => p.component !== agentComponent && p.component !== settingsComponent);

export const settingsOf = (m: Member): string | undefined => m.programs.find((p) => p.component === settingsComponent)?.runs || undefined;

function healthOf(m: Member, releases: Release[], intermittent: boolean): Health {
  if (m.mark === "away" || (intermittent && m.presence !== "online")) return { group: "offline", name: m.presence };
  const own = programsOf(m);
  const inState = (...states: string[]) => own.find((p) => states.includes(p.state ?? "unknown"));
  const marked = (mark: Mark) => m.programs.find((p) => p.mark === mark);
  const because = (group: Group, name: string, p: Program): Health => ({ group, name, detail: (own.length === 1 && p === own[0] ? "" : p.component + ": ") + p.text });
  let p: Program | undefined;
  if ((p = inState("down", "crash-looping", "unhealthy"))) return because("failing", p.state!, p);
  const failed = m.programs.filter((x) => x.mark === "failed");
  if ((p = failed.find((x) => !x.release || x.release === x.runs))) return because("failing", "unhealthy", p);
  // After a failed update, the robot runs its previous release. That is correct if the fleet was rolled back.
  const blocked = (x: Program) => releases.some((r) => r.component === x.component && r.version === x.release && r.standing === "blocked");
  if ((p = failed.find((x) => !blocked(x)))) return because("warning", "update failed", p);
  if ((p = inState("stopped"))) return because("warning", "stopped", p);
  if (m.presence !== "online") return { group: "warning", name: m.presence };
  if ((p = marked("busy"))) return because("updating", "updating", p);
  if ((p = inState("starting"))) return because("updating", "starting", p);
  if ((p = inState("unknown"))) return because("unknown", "unknown", p);
  if (own.length === 0) return { group: "unknown", name: "unknown", detail: m.programs.length ? "has reported no program" : m.text };
  if (own.every((x) => x.state === "none")) return { group: "warning", name: "no release" };
  if (!inState("running")) return because("unknown", "unknown", own[0]!); // a state of a later version
  return (p = marked("waiting") ?? failed[0]) ? because("healthy", "healthy", p) : { group: "healthy", name: "healthy" };
}

export interface Fleet {
  robots: { member: Member; health: Health }[];
  counts: Record<Group, number>;
  /** The number of robots that need attention. Nothing on the page is green unless it is 0. */
  troubled: number;
}

/** With intermittent power, a robot that is offline needs no attention. */
export function fleetOf(members: Member[], releases: Release[], intermittent: boolean): Fleet {
  const robots = members.filter((m) => m.robot).map((member) => ({ member, health: healthOf(member, releases, intermittent) }));
  const counts = { failing: 0, offline: 0, warning: 0, unknown: 0, updating: 0, healthy: 0 };
  for (const r of robots) counts[r.health.group]++;
  return { robots, counts, troubled: counts.failing + (intermittent ? 0 : counts.offline) + counts.warning };
}

export const needAttention = (n: number): string => `${count(n, "robot")} ${n === 1 ? "needs" : "need"} attention`;

/** Returns the mark and the status text of a current rollout. */
export function statusOf(r: Rollout, frozen: boolean, fleet: Fleet): { mark: Shape; text: string } {
  if (frozen && r.status === "running") return { mark: "waiting", text: "frozen" };
  if (r.mark === "done" && fleet.troubled > 0) return { mark: "warning", text: `${statusName(r.status)}, but ${needAttention(fleet.troubled)}` };
  return { mark: r.mark, text: statusName(r.status) };
}

/** A reported value, and its time in milliseconds. */
export interface Reading {
  value: number;
  time: number;
}

export function batteryOf(m: Member): Reading | undefined {
  const metric = m.own?.metrics.find((v) => v.name === "battery_percent");
  return metric && { value: metric.value, time: Date.parse(m.own!.time) - 1000 * metric.age_seconds };
}

/** Returns the median round trip from an online member to its nearest peers, in microseconds. */
export function linkOf(m: Member): Reading | undefined {
  const trips = m.mark === "away" ? [] : (m.own?.links ?? []).map((l) => l.round_trip_us).filter((us) => us > 0);
  return trips.length ? { value: median(trips), time: Date.parse(m.own!.time) } : undefined;
}

/** Returns the time of a member's newest health report or response. */
export function contactOf(m: Member): number | undefined {
  const times = [...m.programs.map((p) => p.heard), ...(m.own ? [m.own.time] : [])].map(Date.parse);
  return times.length ? Math.max(...times) : undefined;
}

/** Returns a member's labels as key=value, except for pins, which are shown with their programs. */
export const labelsOf = (m: Member): string[] =>
  Object.entries(m.labels ?? {})
    .filter(([key]) => !m.programs.some((p) => p.pin && key === "pin." + p.component))
    .map(([key, value]) => `${key}=${value}`);
