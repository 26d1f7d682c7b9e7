// Tests a technician's tasks on the page, with a real swarm. Each test continues from the one before.
import assert from "node:assert/strict";
import { readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { accessible, button, link, narrow, open, panel, photograph, sees, serve, show } from "./harness.js";
import { command, devices, env, json, markup, passphrase, secret, source, startLab, startRobot, until } from "./lab.js";

let robots, url, page, sheet;
const responses = [];

before(async () => {
  robots = await startLab();
  url = (await serve(["ui"], env)).url;
  page = await open(url, { permissions: ["clipboard-read", "clipboard-write"] });
  page.on("response", (r) => !r.url().includes("/stream") && r.text().then((text) => responses.push(text), () => {}));
  sheet = page.getByRole("dialog");
});

/** Like test, but skips the remaining tasks after a failure, because each would wait for its timeout. */
let failed = false;
const task = (name, run) =>
  test(name, async (t) => {
    if (failed) return t.skip("an earlier task has failed");
    failed = true;
    await run();
    failed = false;
  });

const nodeOf = async (name) => (await json("node", "ls")).nodes.find((n) => n.id === name);
const valueOf = async (robot, name) => (await json("config", "show", robot)).programs[0].variables.find((v) => v.name === name)?.origins[0].value;
const listed = () => page.locator(".robots tbody .name").allInnerTexts();
const visit = (query) => page.goto(url.split("#")[0] + query);
const close = () => button(sheet, "Close").click();

/** Fills in the open dialog, and submits it with the passphrase. */
async function submit(fields = {}) {
  for (const [name, value] of Object.entries(fields)) await sheet.getByRole("textbox", { name, exact: true }).fill(value);
  await sheet.getByLabel("Passphrase").fill(passphrase);
  await sheet.getByLabel("Passphrase").press("Enter");
}

async function confirm(question, result) {
  await sees(sheet.getByRole("group", { name: "Confirmation" }), question);
  await speaksPlainly();
  await button(sheet, "Confirm").click();
  await reads(result);
  await speaksPlainly();
}

/** Waits until the dialog has a text, which may span several paragraphs. */
const reads = (text) => sheet.filter({ hasText: text }).waitFor();

/** Fails if the visible text has a command, a flag, a path of the laptop, or the settings' internal name. */
async function speaksPlainly(within = sheet) {
  assert.doesNotMatch((await within.innerText()).replaceAll(/sudo starling join.*/g, ""), /starling [a-z]|\s--[a-z]|starling-page-|fleet-config/);
}

/** Ends the open rollout without its soak times. */
const rollBack = () => command("rollback", "--yes");

task("filters accept what --only accepts, and the URL names them", async () => {
  const find = panel(page, "Robots").getByRole("searchbox");
  for (const [text, names] of Object.entries({ "area=hall 2": ["r1", "r2"], 'area="hall 3"': ["r3", "r4"], "r1,r4": ["r1", "r4"], "r2 r3": ["r2", "r3"], "area=hall": [] })) {
    await find.fill(text);
    await until(async () => (await listed()).join() === names.join());
  }
  await find.fill("area=hall 2,,");
  await sees(page, "has an empty item");
  await find.fill("area=hall 3");
  await link(page, /^r3, /).click();
  await panel(page, "r3").waitFor();
  assert.equal(new URL(page.url()).search, "?robot=r3");
  await page.goBack();
  await sees(page, "2 of 4 robots");
  const bookmark = await page.context().newPage();
  await bookmark.goto(page.url());
  await sees(bookmark, "2 of 4 robots");
  await bookmark.goto(new URL("?robot=gone", page.url()).href);
  await sees(bookmark, "no member named gone");
  await bookmark.close();
});

task("a robot's page shows its settings, and searches, follows and downloads its log", async () => {
  await visit("?robot=r1");
  const [settings, logs] = [panel(page, "Settings"), panel(page, "Logs")];
  for (const text of ["API_TOKEN = (secret)", `GREETING = ${markup}`, "from fleet", "from release"]) await sees(settings, text);
  assert.equal(await button(settings, "Edit API_TOKEN").count(), 0);
  await button(page, "Load earlier events").click();
  await sees(panel(page, "History"), /^app: r1 .*1\.0/);

  const lastScan = async () => (await logs.locator("pre").innerText()).match(/scan (\d+)$/)[1];
  await sees(logs, /scan \d+$/);
  const first = await lastScan();
  await until(async () => (await lastScan()) !== first);
  await logs.getByRole("searchbox").fill("SELF-TEST 7 ");
  await sees(logs, "No line matches");
  await button(logs, "Load older lines").click();
  await sees(logs, /^2 of the last \d+ lines/); // the program has started twice
  await logs.getByRole("searchbox").fill("");
  await sees(logs, markup);
  assert.equal(await page.locator("img, b").count(), 0, "text has become markup");
  const [download] = await Promise.all([page.waitForEvent("download"), button(logs, "Download").click()]);
  assert.equal(download.suggestedFilename(), "r1-app.log");
  assert.match(readFileSync(await download.path(), "utf8"), /^[\d :-]*rover 1\.0 starts\n[^]*scan \d+\n$/);
});

task("a technician finds why a robot fails, corrects its setting, and sees it recover", async () => {
  await command("config", "set", "DRAFT=unapplied"); // the page must not ship the operator's edit
  renameSync(join(devices, "r2/ttyUSB0"), join(devices, "r2/ttyUSB1"));
  await page.setViewportSize(narrow);
  await visit("");
  const failing = link(page.getByRole("list", { name: "Robots that need attention" }), /^r2/);
  let box;
  await until(async () => (box = await failing.boundingBox())); // the robot leaves the list while its program starts again
  assert.ok(box.y < narrow.height / 2, "the robot is not on a phone's first screen");
  const warning = page.locator(".notice", { has: button(page, "Restart") });
  await photograph(page, "failing-fleet");
  await link(warning, "r2").click();
  await sees(panel(page, "Logs"), "cannot open the lidar at ttyUSB0; found: ttyUSB1");
  await page.setViewportSize(narrow);
  await until(async () => (await panel(page, "Logs").boundingBox()).y < narrow.height / 2);
  await photograph(page, "failing-robot");

  await button(page, "Edit LIDAR_PORT").click();
  await submit({ Value: "wrong" });
  await button(sheet, "Cancel").click();
  await button(page, "Edit LIDAR_PORT").click();
  await submit({ Value: "wrong" });
  await button(sheet, "Confirm").waitFor();
  await page.reload();
  await button(page, "Edit LIDAR_PORT").click();
  await submit({ Value: "ttyUSB1" });
  await sees(sheet.locator(".difference"), "ttyUSB1");
  await button(sheet, "Confirm").waitFor();
  assert.doesNotMatch(await sheet.innerText(), /DRAFT|wrong/);
  await photograph(page, "setting-plan");
  await confirm("Apply this change as settings version 2?", "Follow the rollout");
  await close();

  // Until r2 has passed, another change must not join this one. Nothing else delays the end.
  await button(page, "Add a setting").click();
  await submit({ Name: "TYPO", Value: "1" });
  await sees(sheet.getByRole("alert"), /rollout 3 \(settings version 2\) has not ended/);
  await close();
  await command("rollout", "wait", "--timeout", "110s");
  await sees(panel(page, "r2").locator(".status"), "healthy");
  await sees(panel(page, "History"), /^r2, settings: /);
  await sees(panel(page, "Recent changes"), "LIDAR_PORT is added for r2.");
  assert.equal(await panel(page, "History").getByText(/^r1\b/).count(), 0);
  await sees(panel(page, "Settings"), "from robot r2; overrides release: ttyUSB0");
  assert.equal(await valueOf("r1", "LIDAR_PORT"), "ttyUSB0");
});

task("a colleague's concurrent change is refused, and kept by the next attempt", async () => {
  await visit("?robot=r1");
  await button(page, "Add a setting").click();
  await submit({ Name: "MAX_SPEED", Value: "0.4" });
  await button(sheet, "Confirm").waitFor();
  await command("config", "apply", "--replace", "--now", "--min-healthy", "1s", "--yes");
  await button(sheet, "Confirm").click();
  await sees(sheet.getByRole("alert"), "the swarm has received another change in the meantime");
  await button(sheet, "Show the plan").click();
  await confirm("settings version 4", "Follow the rollout");
  await link(sheet, "Follow the rollout").click();
  await sees(page.locator(".rollout"), "settings version 3 → 4");
  await until(async () => (await valueOf("r1", "MAX_SPEED")) === "0.4");
  assert.deepEqual([await valueOf("r1", "DRAFT"), await valueOf("r2", "LIDAR_PORT")], ["unapplied", "ttyUSB1"]);
  await rollBack();
});

task("a label is changed after its difference is shown, and a setting is removed", async () => {
  await visit("?robot=r4");
  await button(page, "Edit the label area=hall 3").click();
  await sheet.getByLabel("Value").fill("dock, east ");
  await sees(sheet, "area: hall 3 → dock, east on 1 robot");
  await submit();
  await button(sheet, "Apply the settings").click();
  assert.equal((await nodeOf("r4")).labels.area, "dock, east");
  await submit();
  await sees(sheet, "for their new names or labels: r4");
  await confirm("Apply this change", "Follow the rollout");
  await close();
  await command("rollout", "wait");

  await button(page, "Remove DRAFT").click();
  await sheet.getByLabel("Applies to").selectOption("Only r4");
  await submit();
  await sees(sheet.getByRole("alert"), "DRAFT is not set for robot r4");
  await sheet.getByLabel("Applies to").selectOption("The whole fleet");
  await button(sheet, "Show the plan").click();
  await sees(sheet, "DRAFT is removed for the whole fleet.");
  await confirm("Apply this change", "Follow the rollout");
  await close();

  // A correction can replace a held rollout, and its robot goes first.
  await command("rollout", "pause");
  await visit("");
  await button(page, /^Resume rollout \d+/).waitFor();
  await visit("?robot=r3");
  await button(page, "Edit GREETING").click();
  await sheet.getByLabel(/^Replace rollout/).check();
  await sheet.getByLabel("Applies to").selectOption("Only r3");
  await submit({ Value: "hello" });
  await sheet.getByRole("row", { name: /^canary r3 / }).waitFor();
  await confirm(/in place of rollout \d+/, "Follow the rollout");
  await rollBack();
});

task("selected robots are shipped to, rolled back, retried, pinned and restarted", async () => {
  const dir = source("1.1");
  for (const args of [["build", "--version", "1.1", "-o", dir + ".star", dir], ["sign", dir + ".star"]]) await command("release", ...args);
  await visit("?view=releases");
  await sees(panel(page, "Releases"), "not imported");
  await button(page, "Ship").click();
  await sees(sheet, "There is no new release to ship");
  await command("release", "import", dir + ".star");
  await visit("?find=area%3Dhall+2");
  await button(page, "Ship to this label").click();
  assert.equal(await sheet.getByLabel("Robots").inputValue(), "area=hall 2");
  await close();
  await page.getByLabel("Select all 2").check();
  const bar = page.getByRole("group", { name: "Selected robots" });
  await photograph(page, "selection");
  await button(bar, "Ship").click();
  await sheet.getByLabel("Preset").selectOption("quick");
  await submit();
  await sees(sheet, /app 1\.0 → 1\.1 .* on 2 robots/);
  await confirm("Start the rollout of app 1.1", /Rollout \d+ \(app 1\.1\): started/);
  await close();
  await command("ship", dir, "--version", "1.2", "--replace", "--now", "--min-healthy", "1s", "--yes"); // instead of hours of soak time

  const act = async (name, result, question) => {
    await button(bar, name).click();
    await submit();
    await (question ? confirm(question, result) : reads(result));
    await close();
  };
  await act("Pin", /r1 is pinned to 1\.2[^]*r2 is pinned/);
  await act("Unpin", "r2 is no longer pinned");
  await command("program", "stop", "--addr", "unix:" + join(devices, "../r1/api.sock"));
  await act("Restart", /a person at the robot has stopped[^]*succeeded on 1 of 2 robots; refused: r1[^]*/);
  await command("program", "start", "--addr", "unix:" + join(devices, "../r1/api.sock"));
  assert.match(await command("audit", "r2"), /requests a restart of app; done/);
  await act("Roll back", /r2 has rolled back app from 1\.2 to[^]*succeeded on 2 of 2/, "Roll back 2 robots (r1, r2)");
  await visit("?robot=r1");
  await sees(page, /has left 1\.2 and /);
  await sees(panel(page, "History"), "app on r1 is no longer pinned");
  assert.doesNotMatch(await page.getByRole("main").innerText(), /failed to update|pin\.app/);
  await page.goBack();
  await page.getByLabel("Select all 2").check();
  await act("Retry update", /r1 is \w+ .*app 1\.2[^]*r2 is /);
});

task("after a change of settings, the active release can be rolled back, also from its rollout's URL", async () => {
  const { id } = (await json("status")).rollout;
  await command("config", "pull", "--theirs");
  await command("config", "set", "LATER=1", "--only", "r4");
  await command("config", "apply", "--now", "--min-healthy", "1s", "--yes");
  await visit(`?view=rollout&rollout=${id}`);
  await button(panel(page, `Rollout ${id}`), "Roll back app 1.2").waitFor();
  await show(page, "Releases");
  await speaksPlainly(page.getByRole("main"));
  await photograph(page, "releases");
  await button(page, "Roll back app 1.2").click();
  await submit();
  await sees(sheet.getByRole("group", { name: "Confirmation" }), "Roll back app from 1.2 to 1.0");
  await button(sheet, "Cancel").click();
});

task("a robot is added, replaced and revoked", async () => {
  await visit("");
  await button(page, "Add a robot").click();
  await submit({ "Labels (optional)": "area=yard" });
  await button(sheet, "Copy the invite").click();
  await sees(sheet, "Copied.");
  await photograph(page, "invite");
  startRobot("r5", await page.evaluate(() => navigator.clipboard.readText()));
  await close();
  await link(panel(page, "Robots"), /^r5, /).click();
  await button(page, "Edit the label area=yard").waitFor();

  await button(page, "Replace the computer").click();
  await submit();
  await confirm("Permanently revoke the computer of r5", "the computer that joins with this invite becomes r5");
  startRobot("spare", await sheet.getByLabel("Invite", { exact: true }).inputValue());
  await close();
  await until(async () => (await nodeOf("r5.old")) && (await nodeOf("r5")).state === "alive");

  await button(page, "Revoke r5").click();
  await submit();
  await confirm("Permanently revoke r5?", /r5 is revoked/);
  await sees(page, "no member named r5");
});

task("a read-only page and a phone change nothing, and show no more than before", async () => {
  const started = await serve(["ui", "--read-only", "--phone-at", "127.0.0.1"], env, 2);
  for (const [i, address] of started.urls.entries()) {
    const viewer = await open(address.replace("#", "?robot=r3#"));
    await sees(panel(viewer, "Logs"), i ? "logs are hidden" : "The last 50 lines");
    assert.equal(await viewer.getByRole("main").getByRole("button", { name: /Restart|Pin|Edit|Add|Revoke|Replace|Roll back|Load/ }).count() + (await panel(viewer, "Settings").count()), 0);
    const [base, token] = address.split("#");
    const request = (path, body) => fetch(base + "api/" + path, { method: body ? "POST" : "GET", body, headers: { Authorization: "Bearer " + token } });
    for (const path of ["settings", "audit"]) assert.equal((await request("members/r3/" + path)).status, 409);
    assert.equal((await request("actions/revoke", JSON.stringify({ passphrase, robots: ["r3"] }))).status, 409);
    const tail = await (await request('members/r3/logs?page={"lines":500}')).json();
    assert.equal(tail.logs?.at(-1).lines.length, i ? undefined : 50);
    await viewer.close();
  }
});

task("without a quorum, a change of settings is refused, and a restart works", async () => {
  await until(async () => (await Promise.all(["r1", "r2"].map(nodeOf))).every((n) => n.reports.some((r) => r.running?.version === "1.2" && r.phase === "committed"))); // the retries
  for (const name of ["r3", "r4"]) robots[name].kill("SIGKILL");
  await visit("");
  await sees(panel(page, "Fleet health"), "no quorum");
  await link(page, "List all 2").first().click();
  await until(async () => (await listed()).join() === "r3,r4");
  await visit("?robot=r1");
  await button(page, "Edit GREETING").click();
  await submit({ Value: "hello" });
  await sees(sheet.getByRole("alert"), /quorum/);
  await accessible(page);
  await close();
  await button(page, "Restart app").click();
  await submit();
  await sees(sheet, "r1 has restarted app 1.2");
  await close();
  await show(page, "Fleet");
});

task("the secret has never reached the browser, and the page has had no fault", () => {
  assert.ok(responses.some((text) => text.includes("API_TOKEN")));
  assert.ok(!responses.some((text) => text.includes(secret)));
  assert.deepEqual(page.faults, []);
});
