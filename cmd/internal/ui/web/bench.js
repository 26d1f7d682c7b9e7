// Measures the page's resource use. "node bench.js FILE.rec MINUTES" plays a recording in real time,
// with two frames a second as for a live swarm.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { button, open, panel, pictures, serve, show } from "./test/harness.js";

const [file, minutes = "60"] = process.argv.slice(2);
const { url } = await serve(["ui", file]);

test("the first paint, on a processor that is slowed six times", async (t) => {
  const times = [];
  for (let i = 0; i < 5; i++) {
    const page = await open("about:blank");
    await (await page.context().newCDPSession(page)).send("Emulation.setCPUThrottlingRate", { rate: 6 });
    await page.goto(url);
    await panel(page, "Robots").waitFor();
    times.push(await page.evaluate(() => [performance.getEntriesByName("first-contentful-paint")[0].startTime, performance.now()]));
    await page.context().close();
  }
  const median = (of) => Math.round(times.map((x) => x[of]).sort((a, b) => a - b)[2]);
  t.diagnostic(`medians of 5: first paint after ${median(0)} ms, all panels after ${median(1)} ms at most`);
});

test("frames and memory", async () => {
  const page = await open(url);
  await show(page, "Rollout");
  const devtools = await page.context().newCDPSession(page);
  await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
  const counters = async () => Object.fromEntries((await devtools.send("Performance.getMetrics")).metrics.map((m) => [m.name, m.value]));
  const played = page.waitForResponse((r) => r.url().includes("stream?at="));
  await page.getByRole("slider", { name: "Time" }).press("Home");
  await played;
  await button(page, "Play").click();
  const rounds = Math.min(12, Number(minutes));
  const [watched, each] = [15_000, (Number(minutes) * 60_000) / rounds];
  console.log("minute  members  frames: p50   p99   worst  over 50 ms  processor for an update  heap      elements");
  for (let round = 1, began = Date.now(); round <= rounds; round++) {
    const before = await counters();
    const from = Date.now();
    await wait(began + round * each - watched - from);
    const [after, updates] = [await counters(), (Date.now() - from) / 500];
    const gaps = await page.evaluate(async (time) => {
      const frame = () => new Promise(requestAnimationFrame);
      const all = [];
      for (let last = await frame(), end = last + time; last < end; ) all.push(-last + (last = await frame()));
      return all.sort((a, b) => a - b);
    }, watched);
    await devtools.send("HeapProfiler.collectGarbage");
    const kept = await counters();
    const ms = (n) => n.toFixed(1).padStart(5);
    console.log(
      [
        String(Math.round((round * each) / 60_000)).padStart(6),
        String(await page.locator(".dot").count()).padStart(7),
        `      ${ms(gaps[gaps.length >> 1])} ${ms(gaps[Math.floor(gaps.length * 0.99)])} ${ms(gaps.at(-1))}`,
        `${gaps.filter((g) => g > 51).length} of ${gaps.length}`.padStart(11),
        `${ms((1000 * (after.TaskDuration - before.TaskDuration)) / updates)} ms`.padStart(23),
        `${(kept.JSHeapUsedSize / 2 ** 20).toFixed(1)} MiB`,
        String(kept.Nodes).padStart(9),
      ].join("  "),
    );
    if (round === Math.ceil(rounds / 2)) await page.screenshot({ path: join(pictures, "many.png") });
  }
  assert.deepEqual(page.faults, []);
});
