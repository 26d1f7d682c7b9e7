// Derives the fleet view's values from a frame, and returns undefined for a value that no member has
// reported. The server assesses health; the page only counts and displays the result.
import { median } from "./layout";
import type { Shape } from "./parts";
import { agentComponent, type Health, type Member, type Program, type Rollout, settingsComponent } from "./types";
import { count, statusName } from "./words";

/** The health groups, from the most to the least urgent. */
export const groups = {
  failing: { title: "Failing", mark: "failed" },
  offline: { title: "Offline", mark: "away" },
  warning: { title: "Warning", mark: "warning" },
  unknown: { title: "Unknown", mark: "idle" },
  updating: { title: "Updating", mark: "busy" },
  healthy: { title: "Healthy", mark: "done" },
} as const satisfies Record<Health, { title: string; mark: Shape }>;
export const groupNames = Object.keys(groups) as Health[];

/** Returns the user's programs. Starling itself and the robot's settings are reported alike. */
export const programsOf = (m: Member): Program[] => m.programs.filter((p) => p.component !== agentComponent && p.component !== settingsComponent);

export const settingsOf = (m: Member): string | undefined => m.programs.find((p) => p.component === settingsComponent)?.runs || undefined;

export const healthOf = (m: Member): Health => (m.health && m.health in groups ? m.health : "unknown");

export interface Fleet {
  robots: Member[];
  counts: Record<Health, number>;
  /** Counts the failing and offline robots, and those with a warning. Nothing is green unless it is 0. */
  troubled: number;
}

/** With intermittent power, a robot that is offline needs no attention. */
export function fleetOf(members: Member[], intermittent: boolean): Fleet {
  const robots = members.filter((m) => m.robot);
  const counts = { failing: 0, offline: 0, warning: 0, unknown: 0, updating: 0, healthy: 0 };
  for (const r of robots) counts[healthOf(r)]++;
  return { robots, counts, troubled: robots.filter((m) => needsAttention(m, intermittent)).length };
}

/** Returns the mark and the status text of a current rollout. */
export function statusOf(r: Rollout, frozen: boolean, fleet: Fleet): { mark: Shape; text: string } {
  if (frozen && r.status === "running") return { mark: "waiting", text: "frozen" };
  if (r.mark === "done" && fleet.troubled > 0) return { mark: "warning", text: `${statusName(r.status)}, but ${count(fleet.troubled, "robot")} ${fleet.troubled === 1 ? "is" : "are"} not healthy` };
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

/** Returns a member's labels, except for pins, which are shown with their programs. */
export const labelEntries = (m: Member): [key: string, value: string][] => Object.entries(m.labels ?? {}).filter(([key]) => !m.programs.some((p) => p.pin && key === "pin." + p.component));

export const labelsOf = (m: Member): string[] => labelEntries(m).map(([key, value]) => `${key}=${value}`);

export const needsAttention = (m: Member, intermittent: boolean): boolean => ["failing", "warning", intermittent || "offline"].includes(healthOf(m));
