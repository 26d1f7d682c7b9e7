// The dialog of an action. The server runs the action's commands, and the dialog shows their output and
// their questions.
import { useState } from "preact/hooks";
import { Link } from "./address";
import { type Field, Fields, newReleases, type Target } from "./fields";
import type { Frame } from "./frames";
import { useJob } from "./jobs";
import { Output } from "./output";
import { Trouble } from "./parts";
import { Sheet } from "./sheet";
import { type Hello, type Job, settingsComponent, type Wish } from "./types";
import { valueOf } from "./value";
import { count, plain, releaseName } from "./words";

export type Action = keyof typeof actions;
export type Act = (action: Action, target?: Target) => void;

interface Form {
  title: string;
  about: string;
  fields?: Field[];
  /** The text of the button, if the command then asks for confirmation. */
  review?: string;
  /** The text of the button otherwise, if not the title with "now". */
  submit?: string;
}

const plan = "Show the plan";
const actions = {
  freeze: { title: "Freeze all updates", about: "Robots that receive the freeze do not download or activate new releases. No quorum is needed. This is not an emergency stop: motors and programs keep running.", fields: ["reason"] },
  unfreeze: { title: "Clear the freeze", about: "Robots resume their downloads and updates." },
  pause: { title: "Pause", about: "No more robots are updated until you resume the rollout.", fields: ["reason"] },
  resume: { title: "Resume", about: "The rollout continues, even if it was held by a failed check.", fields: ["reason"] },
  rollback: { title: "Roll back", about: "Robots return to the previous release. The release that they leave is blocked.", fields: ["reason"] },
  ship: { title: "Ship a release", about: "You can review the plan before the rollout starts.", fields: ["release", "only", "preset"], review: plan },
  invite: { title: "Add a robot", about: "Anyone who has the invite can join the swarm, so keep it secret. The robot joins while this laptop's node is running.", fields: ["invite"], submit: "Create the invite" },
  renew: { title: "Renew the trust metadata", about: "Robots accept new releases only while the trust metadata is valid." },
  set: { title: "Change a setting", about: "The change is rolled out with health checks. Programs whose values change restart. Every robot can read a setting, so do not enter a password.", fields: ["name", "value", "scope", "preset"], review: plan },
  unset: { title: "Remove a setting", about: "The value that it overrides then applies.", fields: ["name", "scope", "preset"], review: plan },
  apply: { title: "Apply the settings", about: "New, replaced and relabelled robots get their settings and secrets.", fields: ["preset"], review: plan },
  restart: { title: "Restart", about: "One robot after another stops its program and starts it again. A robot refuses while its update lock is locked, and if a person at the robot has stopped the program.", fields: ["component"] },
  start: { title: "Start", about: "The robot starts its stopped program. Make sure that the robot may move. It refuses if a person at the robot has stopped the program.", fields: ["component"] },
  permit: { title: "Permit updates", about: "This overrides the update lock for 10 minutes. Make sure that the robot can be interrupted safely.", fields: ["component", "justification"] },
  retry: { title: "Retry the update", about: "The robot installs the active release again where it failed, with a full trial. Repair the cause of the failure first." },
  previous: { title: "Roll back", about: "One robot after another returns to its previous release. The release stays active on the other robots. To undo this, retry the update.", fields: ["component", "reason"], review: "Continue" },
  pin: { title: "Pin", about: "The robot keeps its current release, and rollouts skip it until you unpin it. It still rolls back if that release is rolled back.", fields: ["component", "reason"] },
  unpin: { title: "Unpin", about: "The robot catches up with the active release, and takes part in rollouts again.", fields: ["component"] },
  label: { title: "Change a label", about: "Labels select robots for rollouts, variants and settings. An empty value removes the label.", fields: ["label"], submit: "Save the label" },
  replace: { title: "Replace the computer", about: "The old computer is revoked. The computer that joins with the new invite gets the robot's name and labels.", review: "Continue" },
  revoke: { title: "Revoke", about: "The machine is removed from the swarm. This cannot be undone.", review: "Continue" },
} satisfies Record<string, Form>;

export const titleOf = (action: Action): string => actions[action].title;

// A question or a result replaces the form that had the focus, so it takes the focus.
const takeFocus = (element: HTMLElement | null) => element?.focus();

export function ActionSheet(p: { action: Action; target: Target; hello: Hello; frame?: Frame; act: Act; close: () => void }) {
  const form: Form = actions[p.action];
  const [{ job, active, problem }, start, confirm] = useJob(p.action);
  const { rollout, release, robots = [], component } = p.target;
  const head = p.frame?.head;
  const on = robots.length > 3 ? count(robots.length, "robot") : robots.join(", ");
  const title = rollout ? `${form.title} rollout ${rollout.id} (${releaseName(rollout.component, rollout.to)})` : release ? `${form.title} ${releaseName(release.component, release.version)}` : !on ? form.title : component && form.fields?.includes("component") ? `${form.title} ${component} on ${on}` : `${form.title}: ${on}`;
  const done = job?.ended && !problem;
  const noRelease = p.action === "ship" && !active && !job && !newReleases(head).length;
  const cannot = p.hello.read_only ?? (noRelease ? "There is no new release to ship. A developer must first build and sign one, and import it on this laptop." : "");
  const hasSettings = head?.releases.some((r) => r.component === settingsComponent && r.standing === "active");

  function submit(e: SubmitEvent) {
    e.preventDefault();
    const element = e.currentTarget as HTMLFormElement;
    const filled = new FormData(element);
    const value = element.querySelector<HTMLTextAreaElement>("textarea[name=value]");
    // The robot of a setting becomes the canary, which an offline robot cannot be.
    const named = form.fields?.includes("scope") ? robots.filter((name) => p.frame?.members.some((m) => m.name === name && m.mark !== "away")) : robots;
    if (!active) start({ passphrase: "", rollout: rollout?.id, release: release && `${release.component}/${release.previous}`, robots: named, component, ...(Object.fromEntries(filled) as Partial<Wish>), ...(value && { value: valueOf(value, p.target.value) }), replace: filled.has("replace") });
  }

  return (
    <Sheet name={"action" + (form.review === plan && job ? " broad" : "")} title={title} close={p.close}>
      {cannot && !done && <p>{cannot}</p>}
      {!cannot && !done && (
        <form onSubmit={submit} hidden={active && !!job}>
          <p>{form.about}</p>
          {robots.length > 3 && <p class="faint clamped">{robots.join(", ")}</p>}
          {head?.frozen && (form.review === plan || p.action === "resume") && <p class="trouble">Updates are frozen: robots do not download or activate releases until the freeze is cleared.</p>}
          <Fields fields={form.fields ?? []} target={p.target} frame={p.frame}>
            {!(p.action === "freeze" && p.hello.unlocked) && (
              <label>
                Passphrase of the operator key
                <input name="passphrase" type="password" autocomplete="off" required data-first />
              </label>
            )}
          </Fields>
          <button class={p.action === "freeze" ? "halt" : "primary"} aria-busy={active}>
            {active ? "Working…" : (form.review ?? form.submit ?? form.title + " now")}
          </button>
        </form>
      )}
      {job?.invite && <Invite job={job} />}
      {!!job?.output.length && (
        <div key={job.ended} class="output" role="status" aria-label="Output" tabIndex={-1} ref={done ? takeFocus : undefined}>
          <Output blocks={job.output} />
        </div>
      )}
      {active && job && !job.question && <p class="faint">Working… This continues if you close the dialog.</p>}
      {job?.question && (
        <div class="question" role="group" aria-label="Confirmation" tabIndex={-1} ref={takeFocus}>
          <p class="verdict">{plain(job.question)}</p>
          <p class="buttons">
            <button class="primary" onClick={confirm}>
              Confirm
            </button>
            <button onClick={p.close}>Cancel</button>
          </p>
        </div>
      )}
      {problem && (
        <div tabIndex={-1} ref={job ? takeFocus : undefined}>
          <Trouble problem={problem} />
        </div>
      )}
      {done && form.review === plan && (
        <p onClick={p.close}>
          <Link to={{ view: "rollout" }}>Follow the rollout</Link>
        </p>
      )}
      {done && p.action === "label" && hasSettings && (
        <p>
          Robots get the settings for their new labels with a rollout. <button onClick={() => p.act("apply")}>Apply the settings</button>
        </p>
      )}
    </Sheet>
  );
}

function Invite({ job }: { job: Job }) {
  const [copied, setCopied] = useState("");
  const margin = 4; // the quiet zone of ISO/IEC 18004
  const side = (job.qr_size ?? 0) + 2 * margin;
  const copy = () => navigator.clipboard.writeText(job.invite!).then(() => setCopied("Copied."), () => setCopied("The browser has refused. Select the text and copy it."));
  return (
    <div class="invite">
      {job.qr_path && (
        <svg viewBox={`${-margin} ${-margin} ${side} ${side}`} role="img" aria-label="The invite as a QR code" shape-rendering="crispEdges">
          <path d={job.qr_path} />
        </svg>
      )}
      <p>
        On the robot, run <code>sudo starling join - --service</code> and paste the invite.
      </p>
      <textarea readOnly rows={4} aria-label="Invite" value={job.invite} onFocus={(e) => e.currentTarget.select()} />
      <p>
        <button onClick={copy}>Copy the invite</button> <span role="status">{copied}</span>
      </p>
    </div>
  );
}
