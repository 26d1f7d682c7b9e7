// Tests the fleet view with generated recordings.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { completed, crashing, offline, program, record, robot, twoHundred } from "./fleets.js";
import { accessible, button, link, narrow, open, panel, photograph, pictures, sees, serve, show, wide } from "./harness.js";

const play = async (...recording) => open((await serve(["ui", record(...recording)])).url);
const row = (page, name) => panel(page, "Robots").getByRole("row", { name: new RegExp(`^${name}, `) });

async function cells(page, name) {
  await row(page, name).waitFor();
  return (await row(page, name).getByRole("cell").allInnerTexts()).map((text) => text.replace(/\s+/g, " ").trim());
}

/** Waits until the table starts with these robots. */
const startsWith = (page, names) =>
  page.waitForFunction((names) => names.every((name, i) => document.querySelectorAll(".robots tbody .name")[i]?.textContent === name), names);

/** Counts the elements that are drawn in green, or pass green on to a mark's shape. */
const green = (page) =>
  page.evaluate(() => {
    const pen = document.createElement("canvas").getContext("2d", { willReadFrequently: true });
    const isGreen = (colour) => {
      Object.assign(pen, { fillStyle: "black" }, { fillStyle: colour }).fillRect(0, 0, 1, 1);
      const [r, g, b] = pen.getImageData(0, 0, 1, 1).data;
      return g > r + 20 && g > b + 20;
    };
    return [...document.querySelectorAll("body *")].filter((e) => ["color", "background-color", "border-top-color", "--mark"].some((name) => isGreen(getComputedStyle(e).getPropertyValue(name)))).length;
  });

const builtIn = [program("fleet-config", "12", { state: "none" }), program("agent", "0.9.1")];
const four = (third) => [
  robot("r1", { battery: 82, trip: 4, labels: { model: "mk2", site: "north" }, voter: true, others: builtIn }),
  robot("r2", { battery: 11, trip: 86, labels: { model: "mk2", site: "north" }, voter: true, others: builtIn }),
  robot("r3", { battery: 57, trip: 9, labels: { model: "mk1", site: "south" }, ...third }),
  robot("r4", { labels: { model: "mk1", "pin.app": "1.5.0 -" }, app: { pin: "pinned to 1.5.0" }, others: builtIn }),
];

test("a healthy fleet is green, and its laptops and base stations are set apart", async () => {
  const page = await play("healthy.rec", four({ app: { release: "1.4.3", phase: "reverted", mark: "failed", text: "failed to update to 1.4.3" } }));
  await sees(panel(page, "Fleet health"), "Swarm orchard is healthy: 4 of 4 robots online");
  assert.ok((await green(page)) > 0);
  await sees(row(page, "r3"), "failed to update to 1.4.3"); // which was rolled back, so nothing is left to do
  assert.deepEqual(await cells(page, "r2"), ["healthy", "1.5.0", "12", "model=mk2site=north", "11%", "86 ms", "10 s ago"]);
  assert.deepEqual(await cells(page, "r4"), ["healthy", "1.5.0 pinned", "12", "model=mk1", "unknown", "unknown", "10 s ago"]);
  for (const name of ["low battery", "fair"]) await row(page, "r2").getByRole("img", { name }).waitFor();
  assert.equal(await panel(page, "Robots").getByRole("rowheader").count(), 4);
  assert.deepEqual(await panel(page, "Laptops and base stations").getByRole("link").allInnerTexts(), ["base", "laptop", "spare-laptop"]);
  await row(page, "r1").getByRole("link").click();
  await sees(panel(page, "State and actions"), "version 12");
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("nothing is green while a robot is offline, failing or stopped", async () => {
  const stopped = { mark: "waiting", state: "stopped", text: "has 1.5.0 installed, but the program is stopped" };
  for (const [name, third] of Object.entries({ offline, "crash-looping": { app: crashing }, stopped: { app: stopped } })) {
    const page = await play(name + ".rec", four(third));
    await sees(panel(page, "Fleet health"), name === "stopped" ? "program stopped on r3" : "needs attention: 1 problem");
    await startsWith(page, ["r3", "r1"]);
    await link(page, `r3, ${name}`).waitFor();
    await sees(panel(page, "Latest rollout"), "completed, but 1 robot is not healthy");
    assert.equal(await green(page), 0, name);
    if (third === offline) {
      assert.deepEqual(await cells(page, "r3"), ["offline", "1.5.0 last known", "none", "model=mk1site=south", "57% 48 min ago", "unknown", "48 min ago"]);
      await photograph(page, "fleet-4");
      for (const [view, title] of Object.entries({ Rollout: "Rollout 7", "Map and timeline": "Swarm", Releases: "Rollouts" })) {
        await show(page, view);
        await panel(page, title).waitFor();
        assert.equal(await green(page), 0, view);
      }
      await panel(page, "Releases").getByRole("row", { name: "app 1.5.0 Docks in the rain active 4" }).waitFor();
      await sees(panel(page, "Rollouts").getByRole("row", { name: /^6: app 1\.4\.3/ }), "probe nav failed on r2");
      await photograph(page, "releases");
      await page.reload();
      await panel(page, "Rollouts").waitFor();
      await page.goBack();
      await panel(page, "Swarm").waitFor();
    }
    assert.deepEqual(page.faults, []);
    await page.close();
  }
});

test("200 robots are summarised, filtered and sorted", async () => {
  const rollout = { ...completed(200), status: "running", final: false, mark: "busy", run: 87, unknown: 1, text: "Rollout 7 (app 1.5.0): wave 2, updating 6 robots (87 of 200 updated)" };
  const page = await play("many.rec", twoHundred(), { rollouts: [rollout] });
  const [summary, robots] = [panel(page, "Fleet health"), panel(page, "Robots")];
  await sees(summary, "needs attention: 2 problems");
  for (const tile of ["189 Healthy", "6 Updating", "1 Unknown", "1 Warning", "2 Offline", "1 Failing"]) await button(summary, tile).waitFor();
  await startsWith(page, ["r017", "r120", "r163", "r131", "r200", "r089"]);
  assert.deepEqual(await cells(page, "r200"), ["unknown has not reported to laptop", "unknown", "model=mk2site=north", "unknown", "unknown", "unknown"]);
  await photograph(page, "fleet-200");
  await page.setViewportSize(narrow);
  const { y } = await panel(page, "Rollout in progress").getByText("app 1.4.2 → 1.5.0").boundingBox();
  assert.ok(y < narrow.height - 150, "the rollout is not on a phone's first screen");
  await page.setViewportSize(wide);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.locator("[data-theme=dark]").waitFor();
  await accessible(page);
  assert.equal(await green(page), 0);
  await page.screenshot({ path: join(pictures, "fleet-200-dark.png") });

  await button(summary, "2 Offline").press("Enter");
  await sees(robots, "2 of 200 robots: offline");
  await startsWith(page, ["r120", "r163"]);
  await button(robots, "Clear filters").click();
  await robots.getByRole("searchbox").fill("site=north");
  await sees(robots, /^50 of 200 robots/); // without site=north-east
  await robots.getByLabel("Filter by version").selectOption("1.5.0");
  await sees(robots, /^22 of 200 robots/);
  await robots.getByRole("searchbox").fill("pinned");
  await sees(robots, "No robot matches");
  await robots.getByLabel("Filter by version").selectOption("");
  await startsWith(page, ["r150"]);
  await button(robots, "Clear filters").click();

  await button(robots, "Show 150 more").click();
  await page.locator(".robots tbody tr").nth(199).waitFor();
  for (const [order, first] of [["ascending", "r092"], ["descending", "r087"]]) {
    await button(robots, "Battery").press("Enter");
    await sees(page.locator(`[aria-sort=${order}]`), "Battery");
    await startsWith(page, [first]);
    assert.equal(await page.locator("[data-name=Battery]").last().textContent(), "unknown");
  }
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("a recording from before program states and past rollouts opens, and claims no health", async () => {
  const page = await play("old.rec", [robot("r1", { app: { state: undefined }, labels: null })], { past: undefined });
  await sees(panel(page, "Fleet health"), "program state unknown on r1");
  await show(page, "Releases");
  await button(panel(page, "Rollouts"), "7: app 1.5.0").click();
  await panel(page, "Rollout 7").waitFor();
  assert.deepEqual(page.faults, []);
  await page.close();
});
