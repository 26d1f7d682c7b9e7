// The test harness. It uses Debian's chromium and the starling command in $STARLING.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import axe from "axe-core";
import { chromium } from "playwright-core";

export const starling = process.env.STARLING ?? "starling";

export const scratch = mkdtempSync(join(tmpdir(), "starling-page-"));

// Keep commands away from the swarms and keys of the user who runs the tests.
Object.assign(process.env, { XDG_CONFIG_HOME: join(scratch, "config"), STARLING_HOME: join(scratch, "none") });
delete process.env.STARLING_PASSPHRASE;

/** The directory for screenshots. They are kept if $STARLING_PICTURES names it. */
export const pictures = process.env.STARLING_PICTURES ?? scratch;
mkdirSync(pictures, { recursive: true });

export const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" });

/** Cleanup functions, which run in reverse order. */
export const atEnd = [() => rmSync(scratch, { recursive: true }), () => browser.close()];
after(async () => {
  for (const step of atEnd.reverse()) await step();
});

/** Runs a command to completion, and returns its standard output. */
export const run = async (args, env) => (await promisify(execFile)(starling, args, { env: { ...process.env, ...env } })).stdout;

/** Starts a command that prints n URLs of a page. ended resolves to its exit code and its output. */
export async function serve(args, env, n = 1) {
  const child = spawn(starling, args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", "pipe"] });
  let said = "";
  const ended = once(child, "close").then(([code]) => ({ code, said }));
  const stop = () => (child.kill("SIGINT"), ended);
  atEnd.push(stop);
  const urls = await new Promise((found, failed) => {
    for (const out of [child.stdout, child.stderr]) {
      out.on("data", (text) => {
        const addresses = (said += text).match(/http:\S+#\w+(?=\W)/g);
        if (addresses?.length >= n) found(addresses);
      });
    }
    ended.then(() => failed(new Error("no address was printed: " + said)));
  });
  return { url: urls[0], urls, ended, stop, signal: (name) => child.kill(name) };
}

export const wide = { width: 1440, height: 900 };
export const narrow = { width: 390, height: 844 };

/**
 * Opens a page. page.faults collects its exceptions, its Content Security Policy violations and its
 * requests to other origins.
 */
export async function open(url, options) {
  const page = await (await browser.newContext({ viewport: wide, timezoneId: "UTC", ...options })).newPage();
  page.setDefaultTimeout(Number(process.env.STARLING_PATIENCE ?? 120) * 1000);
  page.faults = [];
  page.on("pageerror", (e) => page.faults.push(e.stack));
  page.on("console", (m) => /Security Policy|Trusted/.test(m.text()) && page.faults.push(m.text()));
  page.on("request", (r) => new URL(r.url()).origin !== new URL(url).origin && page.faults.push(r.url()));
  await page.goto(url);
  return page;
}

export const panel = (page, name) => page.getByRole("region", { name });
export const button = (within, name) => within.getByRole("button", { name, exact: typeof name === "string" });
export const link = (within, name) => within.getByRole("link", { name, exact: typeof name === "string" });
export const show = (page, view) => link(page.getByRole("navigation"), view).click();
export const sees = (within, text) => within.getByText(text).first().waitFor();

/** Fails on every finding of axe, by WCAG 2.2 AA and its own best practices. */
export async function accessible(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate(() => axe.run({ preload: false, resultTypes: ["violations"], rules: { "target-size": { enabled: true } } }));
  assert.deepEqual(violations.map((v) => `${v.impact} ${v.id}: ${v.nodes[0].html} ${v.nodes[0].failureSummary}`), []);
}

/** Checks and photographs the page in both themes, on a phone and on a wide screen. It ends wide and light. */
export async function photograph(page, name) {
  for (const [size, viewport] of Object.entries({ narrow, wide })) {
    await page.setViewportSize(viewport);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "it is wider than the screen");
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      await page.locator(`[data-theme=${colorScheme}]`).waitFor();
      if ((size === "narrow") === (colorScheme === "dark")) await accessible(page);
      await page.screenshot({ path: join(pictures, `${name}-${size}-${colorScheme}.png`) });
    }
  }
}

/**
 * Returns the first frame of a recording that satisfies a condition and has an event to jump to.
 * The order of events depends on the machine's load, so a test must select a moment by its state.
 */
export function findMoment(file, wanted) {
  let head;
  const members = new Map();
  for (const line of gunzipSync(readFileSync(file)).toString().trim().split("\n").slice(1)) {
    const change = JSON.parse(line);
    if (change.whole) members.clear();
    head = change.head ?? head;
    change.gone?.forEach((name) => members.delete(name));
    change.members?.forEach((m) => members.set(m.name, m));
    // An event leads to the frame that follows it, unless that frame is over 10 s late.
    const event = change.events?.find((e) => {
      const delay = Date.parse(change.time) - Date.parse(e.time);
      return delay >= 0 && delay <= 10_000;
    });
    const moment = { event, rollout: head.rollouts[0], robots: [...members.values()].filter((m) => m.robot) };
    if (event && moment.rollout && wanted(moment)) return moment;
  }
  assert.fail(`the recording has no moment with ${wanted}`);
}

/** Jumps to a moment from findMoment. */
export const goToMoment = (page, { event }) => goTo(page, event.text.slice(0, 80).trim(), (e) => e.time === event.time && e.text === event.text);

/** Searches the timeline, and jumps to the oldest result that satisfies a condition. */
export async function goTo(page, query, wanted = () => true) {
  const timeline = panel(page, "Timeline");
  const answered = page.waitForResponse((r) => new URL(r.url()).searchParams.get("q") === query);
  await timeline.getByRole("searchbox").fill(query);
  const { events } = await (await answered).json();
  const index = events.findLastIndex(wanted);
  assert.ok(index >= 0, "no event has " + query);
  const shown = events[index].shown ?? events[index].time;
  const played = page.waitForResponse((r) => r.url().includes("stream?at=" + Date.parse(shown)));
  // The list shows the earlier results until the page has rendered the response.
  await page.waitForFunction((texts) => [...document.querySelectorAll(".events li > :last-child")].map((e) => e.textContent).join("\n") === texts, events.map((e) => e.text).join("\n"));
  await timeline.getByRole("listitem").nth(index).getByRole("button").click();
  await played;
  await sees(page.getByRole("banner"), shown.slice(11, 19));
  await timeline.getByRole("searchbox").fill("");
}
