// Measures scrolling and filtering with 1,000 robots, of which 25 change twice a second: "node bench-fleet.js".
import assert from "node:assert/strict";
import { test } from "node:test";
import { record, robot } from "./test/fleets.js";
import { button, narrow, open, panel, sees, serve, wide } from "./test/harness.js";

const numbered = (n, step) => robot(`r${n}`, { battery: (n + step) % 100, trip: 3 + (n % 67), seconds: (n % 30) - step / 2, labels: { area: `hall ${n % 8}` } });
const robots = Array.from({ length: 1000 }, (_, n) => numbered(n, 0));
const later = Array.from({ length: 240 }, (_, step) => Array.from({ length: 25 }, (_, i) => numbered((25 * step + i) % 1000, step)));
const { url } = await serve(["ui", record("thousand.rec", robots, {}, later)]);
const summary = (ms) => (ms.sort((a, b) => a - b), `median ${ms[ms.length >> 1].toFixed(1)} ms, ${ms.filter((x) => x > 51).length} of ${ms.length} over 50 ms, maximum ${ms.at(-1).toFixed(0)} ms`);

for (const [size, viewport] of Object.entries({ wide, narrow })) {
  test(size, async (t) => {
    const page = await open(url, { viewport });
    await page.getByRole("slider", { name: "Time" }).press("Home");
    await button(page, "Play").click();
    await button(page, "Show 950 more").click();
    await page.locator(".robots tbody tr").nth(999).waitFor({ state: "attached" });
    const gaps = await page.evaluate(async () => {
      const frame = () => new Promise(requestAnimationFrame);
      const all = [];
      for (let last = await frame(), end = last + 10_000; last < end; scrollBy(0, 40)) all.push(-last + (last = await frame()));
      return all;
    });
    t.diagnostic("frames while scrolling through all rows: " + summary(gaps));
    const keys = await panel(page, "Robots").getByRole("searchbox").evaluate(async (input) => {
      const all = [];
      for (const text of ["r12", "healthy", "area=hall 2"]) {
        for (let n = 1; n <= text.length; n++) {
          const began = performance.now();
          Object.assign(input, { value: text.slice(0, n) }).dispatchEvent(new Event("input", { bubbles: true }));
          await new Promise((painted) => requestAnimationFrame(() => setTimeout(painted)));
          all.push(performance.now() - began);
          await new Promise((next) => setTimeout(next, 150));
        }
      }
      return all;
    });
    await sees(page, "125 of 1000 robots");
    t.diagnostic("from a key in the filter to the next paint: " + summary(keys));
    assert.deepEqual(page.faults, []);
    await page.close();
  });
}
