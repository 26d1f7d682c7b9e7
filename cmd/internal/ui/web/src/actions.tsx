// The forms for actions that are signed with the operator's key.
import { useState } from "preact/hooks";
import { Trouble } from "./parts";
import { post, problemOf } from "./server";
import { Sheet } from "./sheet";
import { type Done, type Head, type Hello, type Problem, type Rollout, settingsComponent, type Wish } from "./types";

export type Action = keyof typeof actions;
/** The rollout, or the robot and its component, that an action applies to. */
export interface Target {
  rollout?: Rollout;
  robot?: string;
  component?: string;
}
export type Act = (action: Action, target?: Target) => void;

const actions = {
  freeze: { title: "Freeze all updates", about: "Robots that receive the freeze do not download or activate new releases. No quorum is needed. This is not an emergency stop: motors and programs keep running.", reason: true },
  unfreeze: { title: "Clear the freeze", about: "Robots resume their downloads and updates.", reason: false },
  pause: { title: "Pause", about: "No more robots are updated until you resume the rollout.", reason: true },
  resume: { title: "Resume", about: "The rollout continues, even if it was held by a failed check.", reason: true },
  rollback: { title: "Roll back", about: "Robots return to the previous release. The release of this rollout is blocked.", reason: true },
  plan: { title: "Ship a release", about: "You can review the plan before the rollout starts.", reason: false },
  restart: { title: "Restart", about: "The robot stops the program and starts it again. It refuses while its update lock is locked, and if a person at the robot has stopped the program.", reason: false },
  retry: { title: "Retry the update", about: "The robot installs the active release again where it failed, with a full trial. Repair the cause of the failure first.", reason: false },
  pin: { title: "Pin", about: "The robot keeps its current release, and rollouts skip it until you unpin it. It still rolls back if that release is rolled back.", reason: true },
  unpin: { title: "Unpin", about: "The robot catches up with the active release, and takes part in rollouts again.", reason: false },
};

// The result replaces the form that had the focus, so it takes the focus.
const takeFocus = (answer: HTMLElement | null) => answer?.focus();

export function ActionSheet(p: { action: Action; target: Target; hello: Hello; head?: Head; close: () => void }) {
  const words = actions[p.action];
  const [state, set] = useState<{ busy?: boolean; plan?: Done; done?: Done; problem?: Problem }>({});
  const { rollout, robot, component } = p.target;
  const title = [words.title, rollout && `rollout ${rollout.id} (${rollout.component} ${rollout.to})`, component, robot && "on " + robot].filter(Boolean).join(" ");
  const fresh = (p.head?.releases ?? []).filter((r) => r.standing === "new" && r.component !== settingsComponent).reverse();
  const shipping = p.action === "plan";
  const free = p.action === "freeze" && p.hello.unlocked;
  const cannot = p.hello.read_only ?? (shipping && !fresh.length && !state.plan && !state.done ? "There is no new signed release to ship. To build, sign and ship a release, run: starling ship PATH --version V" : "");

  async function submit(e: SubmitEvent) {
    e.preventDefault();
    if (state.busy) return;
    const filled = Object.fromEntries(new FormData(e.currentTarget as HTMLFormElement)) as Partial<Wish>;
    const plan = state.plan;
    set({ plan, busy: true });
    try {
      const done = await post<Done>("actions/" + (plan ? "start" : p.action), { passphrase: "", ...filled, rollout: rollout?.id, robot, component, plan: plan?.plan });
      set(done.plan ? { plan: done } : { done });
    } catch (thrown) {
      const problem = problemOf(thrown);
      set({ plan, problem: problem.schema ? problem : { ...problem, reason: "the action may or may not have taken effect: " + problem.reason, next: "in a terminal, run: starling " + (p.action === "freeze" ? "freeze" : "status") } });
    }
  }

  return (
    <Sheet name={"action" + (state.plan ? " broad" : "")} title={title} close={p.close}>
      {state.done ? (
        <pre role="status" tabIndex={-1} ref={takeFocus}>
          {state.done.text}
        </pre>
      ) : cannot ? (
        <p>{cannot}</p>
      ) : (
        <form onSubmit={submit}>
          <p>{words.about}</p>
          {p.head?.frozen && (shipping || p.action === "resume") && <p class="trouble">Updates are frozen: robots do not download or activate releases until the freeze is cleared.</p>}
          {shipping && (
            <div class="choices" onChange={() => set({})}>
              <label>
                Release
                <select name="release" data-first disabled={state.busy}>
                  {fresh.map((r) => (
                    <option key={r.component + r.version}>{`${r.component}/${r.version}`}</option>
                  ))}
                </select>
              </label>
              <label>
                Preset
                <select name="preset" disabled={state.busy}>
                  <option value="">Default</option>
                  <option value="careful">Careful: takes days, needs approval after the canaries</option>
                  <option value="bench">Quick: takes minutes, for testing</option>
                </select>
              </label>
            </div>
          )}
          {!free && (
            <label>
              Passphrase of the operator key
              <input name="passphrase" type="password" autocomplete="off" required data-first />
            </label>
          )}
          {words.reason && (
            <label>
              Reason (optional)
              <input name="reason" maxLength={100} autocomplete="off" data-first />
            </label>
          )}
          {state.plan && (
            <pre class="plan" tabIndex={0} role="status" aria-label="Rollout plan">
              {state.plan.text}
            </pre>
          )}
          {state.problem && <Trouble problem={state.problem} />}
          <button class={p.action === "freeze" ? "halt" : "primary"} aria-busy={state.busy}>
            {state.busy ? "Signing and sending…" : state.plan ? "Start this plan" : shipping ? "Show the plan" : words.title + " now"}
          </button>
        </form>
      )}
    </Sheet>
  );
}
