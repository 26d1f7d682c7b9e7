// Formats numbers for display, in the same units as the command line.
import { settingsComponent, statusNames } from "./types";

export function span(seconds: number): string {
  const s = Math.max(0, Math.round(seconds));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min` + (s % 60 && s < 600 ? ` ${s % 60} s` : "");
  if (s < 172800) return `${Math.floor(s / 3600)} h` + (s % 3600 >= 60 ? ` ${Math.floor((s % 3600) / 60)} min` : "");
  return `${Math.floor(s / 86400)} d`;
}

/** Formats an age. It is rounded, so that the page changes less often. */
export function ago(now: number, then: string | number): string {
  const s = (now - (typeof then === "string" ? Date.parse(then) : then)) / 1000;
  return s < 2 ? "just now" : span(s < 10 ? s : s < 60 ? s - (s % 5) : s - (s % 60)) + " ago";
}

export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${n.toFixed(i ? 1 : 0)} ${units[i]}`;
}

export const number = (n: number): string => String(Math.abs(n) >= 1000 ? Math.round(n) : Number(n.toPrecision(3)));

export const count = (n: number, thing: string): string => `${n} ${thing}${n === 1 ? "" : "s"}`;

/** Returns the display name of a rollout's status. */
export const statusName = (status: string): string => statusNames[status] ?? status;

/** Names a release, or the change from one to another. To a technician, the settings are no component. */
export const releaseName = (component: string, version: string, from?: string): string => `${component === settingsComponent ? "settings version" : component} ${from ? from + " → " : ""}${version}`;

const settingsName = new RegExp(`(?<![\\w/-])${settingsComponent}(?:[ /](?:version )?(?=\\d)|(?![\\w-]|\\.\\w))`, "g");

/** Rewords a sentence of the server in the same way. */
export const plain = (text: string): string => text.replace(settingsName, (found) => (found === settingsComponent ? "settings" : "settings version "));

const forTerminal = /\bstarling [a-z]|(?:^|[\s("])--[a-z]/;

/** Reports whether a text names a command or a flag. */
export const needsTerminal = (text: string): boolean => forTerminal.test(text);

/** Separates a message from the advice in it that only helps in a terminal. */
export function splitAdvice(text: string): { message: string; advice: string } {
  const advice: string[] = [];
  const keep = (part: string) => !needsTerminal(part) || !advice.push(part.trim());
  const [first = "", ...rest] = text.replace(/ \(([^()]*)\)/g, (whole, inner: string) => (keep(inner) ? whole : "")).split(/(?<=;) |(?<=\.) (?=[A-Z])/);
  return { message: [first, ...rest.filter(keep)].join(" ").replace(/;$/, ""), advice: advice.join(" ") };
}

/** Returns a message as a sentence. It capitalizes only common first words, because others may be names. */
export const sentence = (text: string): string =>
  plain(text)
    .replace(/^(?:the|this|these|a|no|not|nothing|only|updates|rollout|cannot|pinned|another|some|all|try|to)\b(?= )/, (word) => word[0]!.toUpperCase() + word.slice(1))
    .replace(/(?<![.:?!])$/, ".");

const two = (n: number) => String(n).padStart(2, "0");

export function clock(time: string | number): string {
  const d = new Date(time);
  return `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

export function day(time: string | number): string {
  const d = new Date(time);
  return `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())}`;
}

export const millis = (micros: number): string => `${number(micros / 1000)} ms`;
