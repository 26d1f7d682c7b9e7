// Tests the page of a live swarm. The demo creates the swarm and leaves it running for the tests.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { accessible, atEnd, browser, button, findMoment, goToMoment, link, narrow, open, panel, pictures, run, scratch, sees, serve, show, wide } from "./harness.js";

const recording = join(scratch, "demo.rec");
const passphrase = "demo-only";
const markup = `<img src=x onerror="document.title='taken'"><b>bold</b>`;
let dir, env, url, killed;

const status = async () => JSON.parse(await run(["status", "--json"], env));

test("the demo's page follows its story, also while the operator's node is killed", async () => {
  const demo = await serve(["demo", "--keep", "--record", recording]);
  const page = await open(demo.url);
  const meanwhile = (seen) => Promise.race([seen, demo.ended.then(({ code, said }) => assert.equal(code, 0, said)).then(() => seen)]);
  await meanwhile(sees(page.getByRole("banner"), /as seen by r\d\d just now/));
  demo.signal("SIGPIPE"); // as after a write to a browser that has disconnected
  await show(page, "Map and timeline");
  await meanwhile(sees(panel(page, "Timeline"), /Rollout 2 .*rolled back/));
  await button(page, "Freeze updates").click();
  await sees(page.getByRole("dialog"), "the demo controls the swarm");
  const { code, said } = await demo.ended;
  assert.equal(code, 0, said);
  dir = said.match(/--stop (\S+)/)[1];
  env = { STARLING_HOME: join(dir, "home") };
  atEnd.push(() => run(["demo", "--stop", dir]));
  killed = said.match(/Fault 2: killed (\w+)/)[1];
  await sees(page, "the starling command that serves this page has exited");
  await show(page, "Fleet");
  await sees(panel(page, "Fleet health"), "The current health is unknown");
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("pictures of its three moments", async () => {
  const ui = await serve(["ui", recording]);
  const page = await open(ui.url);
  await show(page, "Rollout");
  const rollout = panel(page, /^Rollout \d/);
  const stage = (r) => r.stages.find((s) => s.open)?.name ?? "";
  const offline = (robots) => robots.filter((m) => m.mark === "away").map((m) => m.name);
  const cause = /rolled back: .*navigation lost its heartbeat/;
  const moments = {
    canary: [
      ({ rollout: r }) => r.to === "1.2.1" && stage(r) === "canary" && r.run > 0,
      () => sees(panel(page, "Rollout 3").locator(".open"), "canary"),
    ],
    // On a loaded machine, other robots can be reported offline too, and before the waves.
    wave: [
      ({ rollout: r, robots }) => r.to === "1.1" && /^wave/.test(stage(r)) && offline(robots).includes(killed),
      async ({ robots }) => {
        await sees(panel(page, "Rollout 1").locator(".open"), /wave \d/);
        await button(rollout, `${killed}, offline`).first().waitFor();
        await sees(panel(page, "Swarm"), new RegExp(`^\\s*${offline(robots).length} offline$`));
        await show(page, "Fleet");
        await button(panel(page, "Fleet health"), `${offline(robots).length} Offline`).waitFor();
        await sees(panel(page, "Rollout in progress"), /wave \d/);
        await page.screenshot({ path: join(pictures, "fleet-demo.png") });
        await show(page, "Rollout");
      },
    ],
    "thrown-back": [({ rollout: r }) => r.id === 2 && cause.test(r.text), () => sees(panel(page, "Rollout 2"), cause)],
  };
  for (const [moment, [wanted, shows]] of Object.entries(moments)) {
    await page.setViewportSize(wide);
    await page.emulateMedia({ colorScheme: "light" });
    const found = findMoment(recording, wanted);
    await goToMoment(page, found);
    await shows(found);
    for (const [size, viewport] of Object.entries({ wide, narrow })) {
      await page.setViewportSize(viewport);
      for (const colorScheme of ["light", "dark"]) {
        await page.emulateMedia({ colorScheme });
        await page.locator(`[data-theme=${colorScheme}]`).waitFor();
        await page.evaluate(() => scrollTo(0, 0));
        if (moment === "thrown-back") await accessible(page);
        assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it is wider than the screen");
        await page.screenshot({ path: join(pictures, `${moment}-${size}-${colorScheme}.png`), fullPage: size === "narrow" });
      }
    }
  }
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("a rehearsal lies as a band under the rollout of its plan, and of no other", async () => {
  const [, plan] = gunzipSync(readFileSync(recording)).toString().match(/"to":"1\.1","plan":"(\w+)"/);
  const points = [0, 0.2, 0.6, 1].map((median, i) => ({ seconds: 5 * i, low: median ** 2, median, high: Math.sqrt(median) }));
  writeFileSync(join(scratch, "forecast"), JSON.stringify({ schema: "starling.forecast/v1", plan, runs: 20, points }));
  const page = await open((await serve(["ui", recording, "--forecast", join(scratch, "forecast")])).url);
  await show(page, "Rollout");
  const progress = panel(page, "Progress");
  await sees(progress, "To add a forecast");
  await goToMoment(page, findMoment(recording, ({ rollout: r }) => r.id === 1 && r.status === "done"));
  await sees(progress, "20 simulated runs");
  await progress.screenshot({ path: join(pictures, "forecast.png") });
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("another site's page can do nothing, even with the token and the passphrase", async () => {
  url = (await serve(["ui"], env)).url;
  const [address, token] = url.split("#");
  const site = createServer((_, answer) => answer.setHeader("Own", "yes").end("<!doctype html><title>another site</title><body>")).listen(0, "127.0.0.1");
  await once(site, "listening");
  atEnd.push(() => site.close().closeAllConnections());
  const page = await browser.newPage();
  const network = await page.context().newCDPSession(page);
  const answers = [];
  await network.send("Network.enable");
  network.on("Network.responseReceivedExtraInfo", (r) => r.headers.Own ?? answers.push(r.statusCode));
  const before = await status();
  for (const host of ["127.0.0.1", "localhost"]) {
    await page.goto(`http://${host}:${site.address().port}/`);
    answers.length = 0;
    for (const action of ["freeze", "unfreeze", "pause", "resume", "rollback", "restart", "retry", "pin", "unpin", "ship", "set", "invite", "revoke"]) {
      const outcomes = await page.evaluate(
        async ([to, token, body]) => {
          const tried = (init) => fetch(to, { method: "POST", body, ...init }).then((r) => r.type, () => "refused");
          const frame = document.body.appendChild(Object.assign(document.createElement("iframe"), { name: "answer" + Math.random() }));
          const form = Object.assign(document.body.appendChild(document.createElement("form")), { action: to, method: "POST", target: frame.name, enctype: "text/plain" });
          await new Promise((loaded) => ((frame.onload = loaded), form.submit()));
          return [await tried({ headers: { Authorization: "Bearer " + token } }), await tried({ mode: "no-cors" })];
        },
        [`${address}api/actions/${action}`, token, JSON.stringify({ passphrase, release: "app/1.1", robots: ["r01"], component: "app" })],
      );
      assert.deepEqual(outcomes, ["refused", "refused"], action);
    }
    assert.deepEqual([...new Set(answers)], [403]);
    await page.evaluate((src) => new Promise((onload) => document.body.append(Object.assign(document.createElement("iframe"), { src, name: "framed", onload }))), url);
    assert.notEqual(new URL(page.frames().at(-1).url()).host, new URL(url).host, "it was let into a frame");
  }
  const after = await status();
  assert.deepEqual([after.halted, after.rollout.id], [false, before.rollout.id]);
  await page.goto(address + "#guessed");
  await sees(page, "the access token in the URL is missing");
  await page.close();
});

test("a person lists past rollouts, and manages one robot", async () => {
  const page = await open(url);
  await show(page, "Releases");
  await sees(panel(page, "Rollouts").getByRole("row", { name: /^1: app 1\.1 \d{4}-/ }), "completed");
  await sees(panel(page, "Rollouts").getByRole("row", { name: /^2: app 1\.2 / }), "navigation lost its heartbeat");
  await panel(page, "Releases").getByRole("row", { name: /^app 1\.1 active .*oll back.* 12$/ }).waitFor();
  await show(page, "Fleet");

  // The demo's canaries are random, and a robot that has failed a release gives another answer to a retry.
  const { nodes } = JSON.parse(await run(["node", "ls", "--json"], env));
  const robot = nodes.find((n) => n.state === "alive" && n.reports?.some((r) => r.phase === "committed" && r.release?.version === "1.1")).id;
  const row = panel(page, "Robots").getByRole("row", { name: new RegExp(`${robot}, `) });
  await row.getByRole("link").click();
  const sign = async (what, title, phrase, result) => {
    await button(panel(page, "State and actions"), what).click();
    const sheet = page.getByRole("dialog", { name: title });
    await sheet.getByLabel("Passphrase").fill(phrase);
    await button(sheet, /now$/).click();
    await sees(sheet, result);
    await button(sheet, "Close").click();
  };
  const labels = async () => JSON.parse(await run(["node", "ls", "--json"], env)).nodes.find((n) => n.id === robot).labels;
  await sign("Pin app", `Pin app on ${robot}`, "not the one", "wrong passphrase");
  assert.equal((await labels())["pin.app"], undefined);
  await sign("Pin app", `Pin app on ${robot}`, passphrase, `${robot} is pinned to 1.1`);
  await sees(panel(page, "State and actions"), "pinned to 1.1");
  assert.equal((await labels())["pin.app"], "1.1 -");
  await accessible(page);
  await page.screenshot({ path: join(pictures, "robot.png") });
  await sign("Unpin app", `Unpin app on ${robot}`, passphrase, `${robot} is no longer pinned`);
  await button(page, "Pin app").waitFor();
  assert.equal((await labels())["pin.app"], undefined);
  await sign("Restart app", `Restart app on ${robot}`, passphrase, `${robot} has restarted app 1.1`);
  await sign("Retry update", `Retry the update: ${robot}`, passphrase, `nothing to retry: ${robot} already has its target release app 1.1`);
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("a person ships, watches, pauses and halts by clicking", async () => {
  const source = join(scratch, "1.3");
  mkdirSync(source);
  writeFileSync(join(source, "said"), markup + "\n");
  writeFileSync(join(source, "run"), `#!/bin/sh\ncat "$(dirname "$0")/said"\necho ok > "$STARLING_DATA/health"\nexec sleep 3600\n`, { mode: 0o755 });
  writeFileSync(join(source, "starling-release.yaml"), "probes: [{name: health, file: health, contains: ok, every: 200ms, fail_after: 2, start_after: 5s}]\n");
  for (const args of [["build", "--version", "1.3", "--run", "run", "-o", source + ".star", source], ["sign", source + ".star"], ["import", source + ".star"]]) {
    await run(["release", ...args], { ...env, STARLING_PASSPHRASE: passphrase });
  }
  const page = await open(url);
  const sheet = page.getByRole("dialog");
  const sign = async (phrase, what) => {
    await sheet.getByLabel("Passphrase").fill(phrase);
    await button(sheet, what).click();
  };
  await button(page, "Open rollout 3").waitFor();
  assert.equal(new URL(page.url()).hash, "", "the token is on the screen");

  await button(page, "Ship").click();
  await sheet.getByLabel("Release").selectOption("app/1.3");
  await sheet.getByLabel("Preset").selectOption("quick");
  await sign("not the one", "Show the plan");
  await sees(sheet, "wrong passphrase");
  await sign(passphrase, "Show the plan");
  await sees(sheet, "app 1.1 → 1.3");
  await accessible(page);
  await page.screenshot({ path: join(pictures, "ship.png") });
  assert.equal((await status()).rollout.id, 3, "it has started before anybody said so");
  await button(sheet, "Confirm").click();
  await sees(sheet, "Rollout 4 (app 1.3): started");
  await button(sheet, "Close").click();

  await button(panel(page, "Rollout in progress"), "Open rollout 4").click();
  const rollout = panel(page, "Rollout 4");
  await sees(rollout, /soaking, at least .* left/);
  await button(rollout, "Pause").click();
  await sheet.getByLabel("Reason").fill(markup);
  await sign(passphrase, "Pause now");
  await button(rollout, "Resume").waitFor();
  assert.equal((await status()).rollout.status, "held");
  await button(sheet, "Close").click();

  await sees(rollout, markup);
  assert.equal(await page.locator("img, b").count(), 0, "text has become markup");
  await rollout.getByRole("button", { name: /, updated$/ }).first().click();
  for (const text of ["Probe health", "free of", "Update lock of app", "Round trip"]) await sees(panel(page, "Details"), text);
  await sees(panel(page, "Logs"), markup);
  assert.equal(await page.locator("img, b").count(), 0, "text has become markup");
  await accessible(page);
  await page.goBack();

  // Half of the voters lose power. After SIGTERM they would hand over their seats.
  const pids = JSON.parse(readFileSync(join(dir, "pids"))).pids;
  const { quorum, rollout: held } = await status();
  const spare = quorum.voters.filter((v) => !held.opened.includes(v.id)); // a later test needs a robot on 1.3
  for (const voter of [...new Set([...spare, ...quorum.voters])].slice(0, 2)) process.kill(pids[Number(voter.id.slice(1))], "SIGKILL");
  await sees(page.locator(".notices"), /voters/); // may appear after the first voter has left
  await show(page, "Fleet");
  await sees(panel(page, "Fleet health"), /no quorum: \d of \d voters reachable/);
  assert.equal((await status()).quorum.ok, false);
  await sees(panel(page, "Fleet health"), /needs attention/);
  await button(page, "Freeze updates").click();
  const halt = page.getByRole("dialog", { name: "Freeze all updates" });
  await halt.getByLabel("Passphrase").fill(passphrase);
  await halt.getByLabel("Reason").fill("smoke in hall 2");
  await button(halt, "Freeze all updates now").click();
  await sees(halt, /UPDATES FROZEN: confirmed by \d+ members/);
  await sees(page, "Updates are frozen: smoke in hall 2");
  assert.equal((await status()).halted, true);
  assert.deepEqual(page.faults, []);
  await page.close();
});

test("and by the keyboard alone", async () => {
  const page = await open(url);
  const focused = () => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.name ?? "");
  const tabTo = async (name) => {
    for (let tabs = 0; !name.test(await page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.closest("button")?.textContent ?? "")); tabs++) {
      assert.ok(tabs < 150, `Tab does not reach ${name}`);
      await page.keyboard.press("Tab");
    }
  };
  const sign = async (then) => {
    await page.getByRole("dialog").waitFor();
    assert.equal(await focused(), "passphrase");
    await page.keyboard.type(passphrase + "\n");
    await sees(page.getByRole("dialog"), then);
    await page.keyboard.press("Escape");
    await page.getByRole("dialog").waitFor({ state: "detached" });
  };
  await button(page, "Clear the freeze").waitFor();
  await tabTo(/^r\d\d, /);
  const robot = await focused();
  await page.keyboard.press("Enter");
  await page.locator("h2:focus", { hasText: robot.slice(0, 3) }).waitFor();
  await page.goBack();
  await page.locator(`[data-robot=${robot.slice(0, 3)}]:focus`).waitFor();
  await page.reload();
  await button(page, "Clear the freeze").waitFor();
  await tabTo(/^Clear the freeze$/);
  await page.keyboard.press("Enter");
  await sign(/Freeze cleared: confirmed by \d+ members/);
  assert.equal((await status()).halted, false);
  await page.keyboard.press("Shift+H");
  await sign("UPDATES FROZEN");
  assert.equal((await status()).halted, true);
  await page.close();
});

test("a robot's daemon gives the same page, to look at", async () => {
  const there = JSON.parse(await run(["node", "ls", "--json"], env)).nodes.find((n) => n.role === "robot" && !n.voter && n.state === "alive").id;
  const page = await open((await serve(["ui", "--dir", join(dir, there)])).url);
  await sees(page.getByRole("banner"), `as seen by ${there} just now`);
  await sees(panel(page, "Robots").getByRole("table"), /^1\.3$/); // another robot's own view has no program state
  await link(panel(page, "Robots"), new RegExp(`^${there}, `)).click();
  await panel(page, there).waitFor();
  assert.equal(await button(page, /^(Restart|Pin|Retry)/).count(), 0);
  await button(page, "Freeze updates").click();
  await sees(page.getByRole("dialog"), "sudo starling freeze --from FILE");
  await page.close();
});
