// The forms for actions that are signed with the operator's key.
import { useState } from "preact/hooks";
import { Trouble } from "./parts";
import { post, problemOf } from "./server";
import { Sheet } from "./sheet";
import type { Done, Head, Hello, Problem, Rollout, Wish } from "./types";

export type Action = keyof typeof actions;
export type Act = (action: Action, rollout?: Rollout) => void;

const actions = {
  freeze: { title: "Freeze all updates", about: "No robot that hears it fetches or starts anything new. Nobody has to agree. It stops no motor: what runs goes on.", reason: true },
  unfreeze: { title: "Let updates go on", about: "Robots fetch and switch again, from where they stood.", reason: false },
  pause: { title: "Pause", about: "No further robot gets its turn until somebody resumes.", reason: true },
  resume: { title: "Resume", about: "The rollout goes on, also past what has held it.", reason: true },
  rollback: { title: "Take back", about: "Robots go back to the release before, and this one is blocked.", reason: true },
  plan: { title: "Ship a release", about: "The plan is shown before anything starts.", reason: false },
};

// The result replaces the form that had the focus, so it takes the focus.
const takeFocus = (answer: HTMLElement | null) => answer?.focus();

export function ActionSheet(p: { action: Action; rollout?: Rollout; hello: Hello; head?: Head; close: () => void }) {
  const words = actions[p.action];
  const [state, set] = useState<{ busy?: boolean; plan?: Done; done?: Done; problem?: Problem }>({});
  const title = words.title + (p.rollout ? ` rollout ${p.rollout.id} of ${p.rollout.component} ${p.rollout.to}` : "");
  const fresh = (p.head?.releases ?? []).filter((r) => r.standing === "new").reverse();
  const shipping = p.action === "plan";
  const free = p.action === "freeze" && p.hello.unlocked;
  const cannot = p.hello.read_only ?? (shipping && !fresh.length && !state.plan && !state.done ? "No release is signed that is newer than what runs. starling ship PATH --version V builds, signs and starts one." : "");

  async function submit(e: SubmitEvent) {
    e.preventDefault();
    if (state.busy) return;
    const filled = Object.fromEntries(new FormData(e.currentTarget as HTMLFormElement)) as Partial<Wish>;
    const plan = state.plan;
    set({ plan, busy: true });
    try {
      const done = await post<Done>("actions/" + (plan ? "start" : p.action), { passphrase: "", ...filled, rollout: p.rollout?.id, plan: plan?.plan });
      set(done.plan ? { plan: done } : { done });
    } catch (thrown) {
      const problem = problemOf(thrown);
      set({ plan, problem: problem.schema ? problem : { ...problem, reason: "it is not known whether this was done: " + problem.reason, next: "in a terminal: starling " + (p.action === "freeze" ? "freeze" : "status") } });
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
          {p.head?.frozen && (shipping || p.action === "resume") && <p class="trouble">Updates are frozen: no robot fetches or switches until that is ended.</p>}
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
                Pace
                <select name="preset" disabled={state.busy}>
                  <option value="">as usual</option>
                  <option value="careful">careful: days, and your word after the canaries</option>
                  <option value="bench">bench: minutes, for tries</option>
                </select>
              </label>
            </div>
          )}
          {!free && (
            <label>
              Passphrase of the operator's key
              <input name="passphrase" type="password" autocomplete="off" required data-first />
            </label>
          )}
          {words.reason && (
            <label>
              Why, if you like
              <input name="reason" maxLength={100} autocomplete="off" data-first />
            </label>
          )}
          {state.plan && (
            <pre class="plan" tabIndex={0} role="status" aria-label="The plan">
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
