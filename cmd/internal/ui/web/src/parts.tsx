// Small components that the panels share.
import type { ComponentChildren } from "preact";
import type { Mark, Member, Problem } from "./types";
import { needsTerminal, sentence, splitAdvice } from "./words";

/** The status marks in legend order, with their descriptions. */
export const markWords: Record<Mark, string> = {
  done: "updated",
  busy: "updating",
  waiting: "waiting",
  idle: "not updated",
  failed: "failed",
  away: "offline",
};
export const marks = Object.keys(markWords) as Mark[];

/** Each mark has its own shape, so that it can be recognized without colour. */
export const Shapes = () => (
  <svg class="shapes" aria-hidden="true">
    <g id="done">
      <circle r="9" class="solid" />
      <path d="M-4.5 0l3 3.5 6-7" class="cut" />
    </g>
    <g id="busy">
      <circle r="8" class="hollow" />
      <path d="M0-8a8 8 0 0 0 0 16z" class="solid" />
    </g>
    <g id="waiting">
      <rect x="-8" y="-8" width="16" height="16" rx="2" class="solid" />
      <path d="M-2.5-4v8M2.5-4v8" class="cut" />
    </g>
    <g id="warning">
      <path d="M0-10L10.5 9h-21z" class="solid" />
      <path d="M0-3v5M0 5.8v.1" class="cut" />
    </g>
    <g id="idle">
      <circle r="7" class="hollow" />
    </g>
    <g id="failed">
      <path d="M0-10.5L10.5 0 0 10.5-10.5 0z" class="solid" />
      <path d="M-3-3l6 6M3-3l-6 6" class="cut" />
    </g>
    <g id="away">
      <circle r="8.5" class="hollow dashed" />
      <path d="M-2.5-2a2.5 2.5 0 1 1 3.5 2.2q-1 .5-1 1.3M0 4.5v.1" class="line" />
    </g>
  </svg>
);

/** The marks of the view model, and the mark of a fleet or a robot that needs attention. */
export type Shape = Mark | "warning";

/** A status mark. It needs a label unless adjacent text has the same meaning. */
export const Sign = ({ mark, label }: { mark: Shape; label?: string }) => (
  <svg class={"sign " + mark} viewBox="-11 -11 22 22" role={label ? "img" : undefined} aria-label={label} aria-hidden={label ? undefined : true}>
    <use href={"#" + mark} />
  </svg>
);

export function Panel(p: { name: string; title: string; source?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class={"panel " + p.name} aria-label={p.title}>
      <h2>{p.title}</h2>
      {p.children}
      {p.source && <p class="source">{p.source}</p>}
    </section>
  );
}

/** A hint. It is folded if the page has buttons for the commands that it names. */
export function Next({ text, folded }: { text?: string; folded?: boolean }) {
  if (!text || text === "nothing" || text === "starling watch") return null;
  return folded ? (
    <details class="next">
      <summary>Hint for a terminal</summary>
      <code>{text}</code>
    </details>
  ) : (
    <p class="next">
      hint: <code>{text}</code>
    </p>
  );
}

export const Trouble = ({ problem }: { problem: Problem }) => (
  <div class="trouble" role="alert">
    <Message text={problem.reason} />
    {problem.next && !needsTerminal(problem.next) ? <p>{sentence(problem.next)}</p> : <Next text={problem.next} folded />}
  </div>
);

/** A message of a command or a node. Its advice for a terminal is folded. */
export function Message({ text }: { text: string }) {
  const { message, advice } = splitAdvice(text);
  return (
    <>
      <p class="lines">{sentence(message)}</p>
      <Next text={advice} folded />
    </>
  );
}

/** Opens a member's page. */
export type Choose = (name: string) => void;

export const Chip = (p: { name: string; mark: Mark; choose: Choose }) => (
  <button class="chip" onClick={() => p.choose(p.name)} aria-label={`${p.name}, ${markWords[p.mark]}`}>
    <Sign mark={p.mark} />
    {p.name}
  </button>
);

export const programOf = (m: Member | undefined, component: string) => m?.programs.find((p) => p.component === component);

/** Returns how many online members have reported their own state, and the oldest report's time. */
export function saidBetween(members: Member[]): { n: number; oldest: number } {
  const times = members.flatMap((m) => (m.own && m.mark !== "away" ? [Date.parse(m.own.time)] : []));
  return { n: times.length, oldest: Math.min(...times) };
}
