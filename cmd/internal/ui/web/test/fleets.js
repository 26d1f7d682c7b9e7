// Writes recordings of invented fleets, which is much faster than running or simulating them.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratch } from "./harness.js";

const now = Date.parse("2027-03-02T09:30:00Z");
const ago = (seconds) => new Date(now - 1000 * seconds).toISOString();

/** Returns a healthy program. */
export const program = (component, runs, more) => ({
  component, runs, release: runs, phase: "committed", mark: "done", text: `runs ${runs}`, state: "running",
  progress_permille: 0, heard: ago(40), well_seconds: 7200, crashes: 0, probe_failures: 0, ...more,
});

/** Returns a robot. Without a battery or a round trip (in milliseconds), it has not reported that value. */
export function robot(name, { app, battery, trip, labels = {}, seconds = 12, others = [], ...more } = {}) {
  const programs = [program("app", "1.5.0", { heard: ago(seconds + 5), ...app }), ...others];
  const own = {
    schema: "starling.own/v1", node: name, time: ago(seconds), hears: 3, pieces: [], programs: [], free_bytes: 0, disk_bytes: 0,
    links: trip ? [{ member: "base", round_trip_us: 1000 * trip, up: 0, down: 0 }] : [],
    metrics: battery === undefined ? [] : [{ name: "battery_percent", value: battery, age_seconds: 3 }],
  };
  return { name, robot: true, role: "robot", presence: "online", labels, mark: programs[0].mark, text: programs[0].text, programs, own, ...more };
}

export const offline = { mark: "away", presence: "unreachable", text: "is unreachable", seconds: 2900 };
export const crashing = { mark: "failed", state: "crash-looping", text: "has 1.5.0 installed, but the program is crash-looping: exit status 3" };

const stations = [
  robot("laptop", { robot: false, role: "operator", programs: [], mark: "idle", text: "runs no program" }),
  robot("base", { robot: false, role: "base, voter", voter: true, programs: [], mark: "idle", text: "runs no program" }),
  robot("spare-laptop", { ...offline, robot: false, role: "operator", presence: "shut down", programs: [], own: undefined }),
];

export const completed = (robots) => ({
  id: 7, component: "app", from: "1.4.2", to: "1.5.0", plan: "p", status: "done", final: true, mark: "done", started: ago(9000),
  text: "Rollout 7 (app 1.5.0): completed", details: [], robots, fetched: robots, run: robots, stages: [], metrics: [],
});

/** Writes a recording, and returns its path. Each item of later holds the members that change after half a second. */
export function record(file, robots, head, later = []) {
  const release = (version, standing, notes) => ({ component: "app", version, standing, notes });
  const change = {
    time: ago(0), whole: true, members: [...stations, ...robots].map((m, index) => ({ ...m, index })),
    head: {
      swarm: "orchard", seen_by: "laptop", warnings: [], quorum_ok: true, quorum: "3 of 3 voters online, leader base", rollouts: [completed(robots.length)],
      releases: [release("1.4.2", "older"), release("1.4.3", "blocked", "Faster path planner"), release("1.5.0", "active", "Docks in the rain")],
      past: [{ id: 6, component: "app", to: "1.4.3", status: "reverted", mark: "failed", started: ago(200_000), text: "Rollout 6 (app 1.4.3): rolled back: probe nav failed on r2" }],
      ...head,
    },
  };
  const changes = later.map((members, i) => ({ time: ago(-(i + 1) / 2), members: members.map((m) => ({ ...m, index: stations.length + robots.findIndex((r) => r.name === m.name) })) }));
  writeFileSync(join(scratch, file), [{ schema: "starling.recording/v1" }, change, ...changes].map((line) => JSON.stringify(line) + "\n").join(""));
  return join(scratch, file);
}

/** Returns 200 robots, of which 88 run 1.5.0 and 6 are updating to it. */
export const twoHundred = () =>
  Array.from({ length: 200 }, (_, i) => {
    const n = i + 1;
    const old = { runs: "1.4.2", release: "1.4.2", mark: "idle", text: "runs 1.4.2" };
    const special = {
      17: { app: crashing },
      120: { ...offline, app: old },
      163: { ...offline, app: old, presence: "shut down", seconds: 30_000 },
      131: { app: { ...old, release: "1.5.0", phase: "reverted", mark: "failed", text: "failed to update to 1.5.0 and runs 1.4.2: probe lidar: no data" } },
      150: { app: { ...old, pin: "pinned to 1.4.2" } },
      200: { programs: [], own: undefined, mark: "idle", text: "has not reported to laptop" },
    };
    return robot(`r${String(n).padStart(3, "0")}`, {
      app: n <= 88 ? {} : n <= 94 ? { ...old, release: "1.5.0", phase: "fetching", mark: "busy", text: "is downloading 1.5.0" } : old,
      battery: n % 25 ? 8 + ((n * 37) % 92) : undefined,
      trip: n % 30 ? 3 + ((n * n) % 67) : 340,
      seconds: (n * 7) % 30,
      labels: { model: n % 3 ? "mk2" : "mk1", site: ["north", "south", "north-east", "dock"][n % 4] },
      ...special[n],
    });
  });
