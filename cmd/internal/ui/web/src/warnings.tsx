// The swarm's warnings, with links to their robots and buttons for their remedies.
import { type Act, type Action, titleOf } from "./actions";
import { Link, open } from "./address";
import type { Frame } from "./frames";
import { Next } from "./parts";
import { type Head, type HealthProblem, settingsComponent } from "./types";
import { count, needsTerminal, plain, splitAdvice } from "./words";

// The number of robots that a warning links to by name.
const named = 6;

/** The actions that may end a warning about robots, by its code. */
const robotRemedies: Record<string, Action[]> = {
  program_down: ["restart", "previous"],
  keeps_ending: ["restart", "previous"],
  ill: ["restart", "previous"],
  both_fail: ["retry"],
  failed_active: ["retry"],
  robot_rolled_back: ["retry"],
  needs_permit: ["permit"],
};

/** Likewise, for actions on the whole swarm. */
const swarmRemedies: Record<string, Action> = {
  secrets_unsealed: "apply",
  settings_outdated: "apply",
  trust_expires: "renew",
  trust_expired: "renew",
  not_let_in: "invite",
};

/** The warnings that the Rollout view explains. */
const aboutRollouts = ["rollout_held", "rollout_stands", "rollout_waits", "watch_waits", "rollout_missing", "rollout_rolled_back"];

export const robotsOf = (w: HealthProblem): string[] => [...new Set([w, ...(w.consequences ?? [])].flatMap((x) => x.about?.robots ?? []))];

/** Shows all warnings, or only those about one robot. Their remedies then apply to that robot alone. */
export function Warnings({ frame: { head, members }, robot, act }: { frame: Frame; robot?: string; act?: Act }) {
  const present = new Set(members.map((m) => m.name)); // a warning may name revoked robots
  const shown = head.warnings.filter((w) => w.code !== "halted" && (!robot || robotsOf(w).includes(robot)));
  return (
    <div class="notices">
      {shown.map((w) => {
        const robots = robot ? [] : robotsOf(w).filter((name) => present.has(name));
        const buttons = act ? [w, ...(w.consequences ?? [])].flatMap((x) => remedies(x, head, act, robot)) : [];
        const held = w.consequences?.find((c) => c.code === "rollout_held"); // it waits for a decision, so it stays visible
        const others = (w.consequences ?? []).filter((c) => c !== held);
        return (
          <div class="notice waiting">
            <strong class="sign">!</strong>
            <div>
              <p>{plain(splitAdvice(w.text).message)}</p>
              {held && <p>{plain(held.text)}</p>}
              {others.length > 0 && (
                <details class="faint">
                  <summary>{count(others.length, "consequence")}</summary>
                  {others.map((c) => <p>{plain(c.text)}</p>)}
                </details>
              )}
              <p class="buttons">
                {robots.slice(0, named).map((name) => (
                  <Link key={name} class="name" to={{ robot: name }}>
                    {name}
                  </Link>
                ))}
                {robots.length > 1 && <Link class="name" to={{ warning: w.code }}>{`List all ${robots.length}`}</Link>}
                {(held || aboutRollouts.includes(w.code)) && <Link class="name" to={{ view: "rollout" }}>Open the rollout</Link>}
                {[...new Map(buttons)].map(([text, run]) => (
                  <button key={text} onClick={run}>
                    {text}
                  </button>
                ))}
              </p>
              <Next text={[splitAdvice(w.text).advice, w.next].filter(Boolean).join("; ")} folded={!!act && (buttons.length > 0 || needsTerminal(w.next))} />
            </div>
          </div>
        );
      })}
    </div>
  );
}

type Button = [text: string, run: () => void];

function remedies(w: HealthProblem, head: Head, act: Act, robot?: string): Button[] {
  const robots = (w.about?.robots ?? []).filter((name) => !robot || name === robot);
  const general = swarmRemedies[w.code];
  const applying = general === "apply" && head.rollouts.find((r) => r.component === settingsComponent && r.status === "running");
  if (applying) return [[`Follow rollout ${applying.id}`, () => open({ view: "rollout", rollout: String(applying.id) })], ["Apply the settings again", () => act("apply")]];
  if (general) return [[titleOf(general), () => act(general)]];
  if (w.code === "rollout_held") {
    return head.rollouts.filter((r) => r.status === "held").flatMap((rollout) => (["resume", "rollback"] as const).map((a): Button => [`${titleOf(a)} rollout ${rollout.id}`, () => act(a, { rollout })]));
  }
  return robots.length ? (robotRemedies[w.code] ?? []).map((a) => [titleOf(a), () => act(a, { robots, component: w.about?.component })]) : [];
}
