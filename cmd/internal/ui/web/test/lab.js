// A real swarm of a laptop and four robots on loopback. Each robot's program needs the lidar that its
// setting LIDAR_PORT names.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as wait } from "node:timers/promises";
import { atEnd, run, scratch, starling } from "./harness.js";

export const passphrase = "lab-passphrase-only";
export const secret = "s3cret-v4lue";
export const markup = `<img src=x onerror="document.title='taken'"><b>bold</b>`;
export const env = { STARLING_HOME: join(scratch, "lab") };
export const devices = join(scratch, "dev");

/** Runs a command on the laptop. */
export const command = (...args) => run(args, { ...env, STARLING_PASSPHRASE: passphrase });
export const json = async (...args) => JSON.parse(await command(...args, "--json"));

/** Repeats a query until its result is true. It may fail while a node starts. */
export async function until(query) {
  for (const end = Date.now() + 120_000; !(await query().catch(() => false)); await wait(200)) {
    if (Date.now() > end) throw new Error(`timed out: ${query}`);
  }
}

function start(args, more) {
  const child = spawn(starling, args, { env: { ...process.env, ...more }, stdio: "ignore" });
  const ended = once(child, "close");
  atEnd.push(() => (child.kill("SIGTERM"), ended));
  return child;
}

/** Starts a robot's node, and returns its process. */
export function startRobot(name, invite, dir = name) {
  const path = join(scratch, dir);
  mkdirSync(join(devices, name), { recursive: true });
  writeFileSync(join(devices, name, "ttyUSB0"), "");
  writeFileSync(path + ".invite", invite);
  const listen = Object.fromEntries(["gossip", "bulk", "control"].map((port) => [port, "127.0.0.1:0"]));
  writeFileSync(path + ".yaml", JSON.stringify({ name, dir: path, join: path + ".invite", profile: "local", listen, components: { app: { min_healthy: "1s" } } }));
  return start(["agent", "--config", path + ".yaml"]);
}

/** Writes a release's files, and returns their directory. Its program ends with the tests. */
export function source(version) {
  const dir = join(scratch, "app-" + version);
  mkdirSync(dir);
  writeFileSync(join(dir, "markup"), markup + "\n");
  writeFileSync(join(dir, "starling-release.yaml"), "env: {LIDAR_PORT: ttyUSB0}\n");
  const program = `#!/bin/sh
cd "$(dirname "$0")"
lidar="${devices}/$STARLING_ROBOT"
cat /proc/$$/environ >"$lidar.new" && mv "$lidar.new" "$lidar.environ"
echo "rover ${version} starts"
cat markup
seq -f 'self-test %g passed' 300
while [ -e "$lidar/$LIDAR_PORT" ]; do echo "scan $((n = n + 1))"; sleep 1; done
echo "cannot open the lidar at $LIDAR_PORT; found: $(ls "$lidar")"
exit 1
`;
  writeFileSync(join(dir, "run"), program, { mode: 0o755 });
  return dir;
}

/** Returns the environment that a robot's program has started with, as bytes by name. */
export function environmentOf(robot) {
  const entries = readFileSync(join(devices, robot + ".environ"), "latin1").split("\0");
  return new Map(entries.map((entry) => [entry.slice(0, entry.indexOf("=")), Buffer.from(entry.slice(entry.indexOf("=") + 1), "latin1")]));
}

/** Creates a swarm with the flags of init, and robots in the given areas. Returns their processes by name. */
export async function startSwarm(areas, ...flags) {
  await command("init", "lab", "--profile", "local", ...flags);
  start(["agent"], { ...env, STARLING_PASSPHRASE: passphrase });
  await until(() => command("node", "ls"));
  const robots = {};
  for (const [name, area] of Object.entries(areas)) {
    robots[name] = startRobot(name, await command("invite", "--text", "--label", "area=" + JSON.stringify(area)));
  }
  return robots;
}

/** Starts the swarm with release 1.0, a setting and a secret. Returns the robots' processes by name. */
export async function startLab() {
  const robots = await startSwarm({ r1: "hall 2", r2: "hall 2", r3: "hall 3", r4: "hall 3" });
  await until(async () => (await json("status")).quorum.voters.filter((v) => v.alive).length === 4);
  await command("ship", source("1.0"), "--version", "1.0", "--now", "--min-healthy", "1s", "--yes");
  await command("config", "set", "GREETING=" + markup);
  execFileSync(starling, ["secret", "set", "API_TOKEN"], { env: { ...process.env, ...env }, input: secret });
  await command("config", "apply", "--now", "--min-healthy", "1s", "--yes");
  return robots;
}
