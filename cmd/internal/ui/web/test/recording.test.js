// Tests the recording of a simulated day in $STARLING_DAY. To create it:
// netsim run netsim/testdata/day.yaml --record FILE
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { accessible, button, goTo, open, panel, pictures, sees, serve, show } from "./harness.js";

const day = process.env.STARLING_DAY;

test("a simulated day is opened, searched and played", { skip: !day && "STARLING_DAY names no recording" }, async () => {
  const page = await open((await serve(["ui", day])).url);
  await sees(page.getByRole("banner"), "simulated");
  const slider = page.getByRole("slider", { name: "Time" });
  assert.ok(Number(await slider.getAttribute("max")) >= 23 * 3600);
  await show(page, "Rollout");
  await sees(panel(page, "Swarm"), "Positions are reported by the robots");

  await goTo(page, "rollout held");
  await sees(panel(page, /vs\. other releases/), "worse by");
  await panel(page, /^Rollout \d/).getByRole("button", { name: /, updated$/ }).first().click();
  await sees(panel(page, "Logs"), "Logs are not recorded");
  await accessible(page);
  await page.screenshot({ path: join(pictures, "day.png") });
  await page.goBack();

  await goTo(page, "updates frozen");
  await sees(page.locator(".notices"), "Updates are frozen");
  await page.getByLabel("Speed").selectOption("600");
  await button(page, "Play").click();
  await page.locator(".notices").getByText("Updates are frozen").waitFor({ state: "detached" });

  await slider.press("Home");
  await sees(page, "No rollout has been started yet");
  await button(page, "Freeze updates").click();
  await sees(page.getByRole("dialog"), "This is a recording");
  assert.deepEqual(page.faults, []);
});
