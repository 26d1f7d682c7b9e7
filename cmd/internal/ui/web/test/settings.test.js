// Edits random values in random scopes, and compares what the programs receive with a model, byte for byte.
// $STARLING_SEED selects other edits, and $STARLING_EDITS their number.
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { button, open, panel, sees, serve } from "./harness.js";
import { command, env, environmentOf, json, passphrase, source, startSwarm, until } from "./lab.js";

const seed = Number(process.env.STARLING_SEED ?? 1);
const edits = Number(process.env.STARLING_EDITS ?? 8);
const areas = { r1: "hall 2", r2: "hall 2", r3: "dock, east" };
const names = ["FENCE", "ROUTE", "NOTE"];

// A linear congruential generator, with the constants of Numerical Recipes.
let state = seed;
const below = (n) => Math.floor(((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32) * n);
const pick = (all) => all[below(all.length)];

/** What a person can type or paste. A stored value can also have what a text area would change. */
const typable = ["1", "48.1371 11.5754", " ", "  ", "\n", "\n\n", "\t", "\\n", "\\", '"', "'", "#", ": ", "- ", "=", "$HOME", "%s", "H", "ü", "e\u0301", "漢字", "🛰", "\u00a0", "\u2028", "<b>", "&amp;", "null", "007"];
const storable = [...typable, "\r\n", "\r", "\u001b[31m", "\u240d", "\ufeff", "\u202e", "0123456789".repeat(120)];
const text = (parts, most) => Array.from({ length: below(most + 1) }, () => pick(parts));

/** The scopes that apply to a robot, from the weakest to the strongest. */
const scopesOf = (robot) =>
  [["", "The whole fleet"], [`area=${JSON.stringify(areas[robot])}`, `All robots with area=${areas[robot]}`], [robot, `Only ${robot}`]].flatMap(([only, label]) => ["", "app"].map((component) => ({ only, label, component })));

/** The model: each stored value as its characters, by name and scope. */
const stored = new Map();
const keyOf = (name, scope) => [name, scope.only, scope.component].join("|");
const winnerOf = (robot, name) => scopesOf(robot).findLast((scope) => stored.has(keyOf(name, scope)));

let url, page, sheet;

before(async () => {
  await startSwarm(areas, "--development");
  await until(async () => (await json("status")).members.alive === 4);
  for (const name of names) {
    for (const scope of [scopesOf("r1")[0], pick(scopesOf(pick(Object.keys(areas))))]) {
      const value = [...text(storable, 12), ...(name === "FENCE" ? ["\n", "a\r\nb"] : name === "ROUTE" ? [storable.at(-1)] : [])].join("");
      stored.set(keyOf(name, scope), [...value]);
      await command("config", "set", `${name}=${value}`, ...(scope.only ? ["--only", scope.only] : []), ...(scope.component ? ["--component", "app"] : []));
    }
  }
  await command("ship", source("1.0"), "--with-config", "--min-healthy", "1s");
  url = (await serve(["ui"], env)).url;
  page = await open(url);
  sheet = page.getByRole("dialog");
});

function compare(when) {
  for (const robot of Object.keys(areas)) {
    for (const name of names) {
      const scope = winnerOf(robot, name);
      assert.deepEqual(environmentOf(robot).get(name), scope && Buffer.from(stored.get(keyOf(name, scope)).join("")), `${name} on ${robot} ${when}, with seed ${seed}`);
    }
  }
}

/** Replaces a random range of the field as a user would, and returns the resulting characters. */
async function type(characters) {
  const field = sheet.getByRole("textbox", { name: /^Value/ });
  const from = below(characters.length + 1);
  const to = Math.min(characters.length, from + below(4));
  const typed = [String(below(10)), ...text(typable, 3)].join("");
  const offset = (i) => characters.slice(0, i).join("").length;
  await field.evaluate((element, range) => (element.focus(), element.setSelectionRange(...range)), [offset(from), offset(to)]);
  await page.keyboard.insertText(typed);
  return characters.toSpliced(from, to - from, ...typed);
}

/** Submits the dialog, confirms its plan if it has one, and waits for the end of the rollout. Returns the plan. */
async function apply() {
  await sheet.getByLabel("Passphrase").fill(passphrase);
  await sheet.getByLabel("Passphrase").press("Enter");
  await button(sheet, "Confirm").or(sheet.getByText("Nothing changes")).or(sheet.getByRole("alert")).waitFor();
  const plan = await sheet.innerText();
  assert.equal(await sheet.getByRole("alert").count(), 0, plan);
  if (await button(sheet, "Confirm").count()) {
    await button(sheet, "Confirm").click();
    await sees(sheet, "Follow the rollout");
    await command("rollout", "wait");
  }
  return plan;
}

async function visit(robot) {
  await page.goto(url.replace("#", `?robot=${robot}#`));
  await sees(panel(page, "Settings"), "LIDAR_PORT");
}

test("the programs receive exactly what was edited", async () => {
  compare("at first");
  for (let step = 1; step <= edits; step++) {
    const robot = pick(Object.keys(areas));
    const name = names[step % names.length];
    let scope = winnerOf(robot, name);
    await visit(robot);
    if (scope.only && below(4) === 0) {
      await button(page, `Remove ${name}`).click();
      stored.delete(keyOf(name, scope));
    } else {
      await button(page, `Edit ${name}`).click();
      const value = await type(await type(stored.get(keyOf(name, scope))));
      if (below(2) === 0) {
        scope = pick(scopesOf(robot));
        await sheet.getByLabel("Applies to").selectOption({ label: scope.label });
        await sheet.getByRole("combobox", { name: /^Component/ }).selectOption(scope.component);
      }
      stored.set(keyOf(name, scope), value);
    }
    await apply();
    compare(`after edit ${step}`);
  }
  assert.deepEqual(page.faults, []);
});

test("the plan has the whole difference, and warns if it has no effect", async () => {
  const long = "0123456789".repeat(150);
  await command("config", "pull");
  await command("config", "set", `LONG=${long}`, "--only", "r1");
  await command("config", "apply", "--min-healthy", "1s", "--yes");
  await visit("r1");
  await button(page, "Edit LONG").click();
  await sheet.getByRole("textbox", { name: /^Value/ }).fill(long + "7");
  await sheet.getByLabel("Applies to").selectOption("The whole fleet");
  const plan = await apply();
  assert.ok(plan.includes(long + "7"), plan);
  assert.match(plan, /The change of LONG has no effect on r1,/);
  assert.equal(environmentOf("r1").get("LONG").toString(), long);
});

test("a canceled change in another process is never signed, and a removed robot blocks nothing", async () => {
  await command("config", "set", "OWN=1", "--only", "r3");
  await command("config", "apply", "--min-healthy", "1s", "--yes");
  await command("node", "revoke", "r3", "--yes");
  const other = await open((await serve(["ui"], env)).url.replace("#", "?robot=r1#"));
  await visit("r1");
  for (const [on, value] of [[page, "0.5"], [other, "9"]]) {
    await button(on, "Add a setting").click();
    await on.getByLabel("Name", { exact: true }).fill("MAX_SPEED");
    await on.getByRole("textbox", { name: /^Value/ }).fill(value);
    await on.getByLabel("Passphrase").fill(passphrase);
    await on.getByLabel("Passphrase").press("Enter");
    await button(on, "Confirm").waitFor();
  }
  await button(other, "Cancel").click();
  await button(sheet, "Confirm").click();
  await sees(sheet, "Follow the rollout");
  await command("rollout", "wait");
  assert.equal(environmentOf("r1").get("MAX_SPEED").toString(), "0.5");
  assert.ok((await json("config", "show")).values.some((v) => v.name === "OWN"), "a replacement of r3 would lack its value");
});

test("a URL of an earlier run keeps the valid token, and a long reason does not prevent a freeze", async () => {
  await page.goto(url.replace(/#.*/, "?view=releases#EARLIERRUN"));
  await sees(panel(page, "Releases"), "settings version");
  await button(page, "Freeze updates").click();
  await sheet.getByLabel("Reason").fill("火".repeat(100));
  await sheet.getByLabel("Passphrase").fill(passphrase);
  await sheet.getByLabel("Passphrase").press("Enter");
  await until(async () => (await json("status")).halt_reason?.includes("火".repeat(33)));
});
