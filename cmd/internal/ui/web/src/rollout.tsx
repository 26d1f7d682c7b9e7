// The panel that shows a rollout and its stages.
import { useState } from "preact/hooks";
import type { Act } from "./actions";
import { byName, type Frame } from "./frames";
import { type Fleet, statusOf } from "./health";
import { Chip, type Choose, Next, Panel, programOf, Sign } from "./parts";
import type { Mark, Member, Rollout, Stage } from "./types";
import { ago, count, plain, releaseName, span } from "./words";

const stageWords: Record<Mark, string> = { done: "passed", busy: "in progress", waiting: "held", idle: "not started", failed: "stopped in this stage", away: "" };
const urgency: Mark[] = ["failed", "away", "busy", "waiting", "idle", "done"];
// The maximum number of robots in the current stage that get a line of their own.
const lines = 6;

export function RolloutPanel(p: { frame: Frame; fleet: Fleet; rollout: Rollout; choose: Choose; act?: Act }) {
  const { frame, rollout: r, act } = p;
  const members = new Map(frame.members.map((m) => [m.name, m]));
  const frozen = frame.head.frozen && r.status === "running";
  const status = statusOf(r, frame.head.frozen, p.fleet);
  const source = [
    `Robot status as seen by ${frame.head.seen_by}.`,
    r.stages_by ? `Stages reported by ${r.stages_by}.` : "Only the current stage is shown, because no voter has reported the other stages.",
    r.started ? `Started ${ago(frame.now, r.started)}.` : "",
  ];
  return (
    <Panel name="rollout" title={`Rollout ${r.id}`} source={source.join(" ")}>
      <p class="headline">
        <strong>{releaseName(r.component, r.to, r.from)}</strong>
        <span class={"status " + status.mark}>
          <Sign mark={status.mark} /> {status.text}
        </span>
        <span>{running(r)}</span>
      </p>
      {act && (
        <p class="buttons">
          {r.status === "running" && <button onClick={() => act("pause", { rollout: r })}>Pause</button>}
          {r.status === "held" && <button onClick={() => act("resume", { rollout: r })}>Resume</button>}
          {["running", "held", "done"].includes(r.status) && <button onClick={() => act("rollback", { rollout: r })}>Roll back</button>}
        </p>
      )}
      <p class="verdict" role="status">
        {plain(r.text)}
      </p>
      <div class="course" tabIndex={0} role="group" aria-label="Stages">
        <ol class="stages">
          {r.stages.map((s) => (
            <StageRow key={s.name} stage={s} rollout={r} members={members} now={frame.now} frozen={frozen} choose={p.choose} />
          ))}
        </ol>
        {r.details.length > 0 && (
          <ul class="details">
            {r.details.map((line) => (
              <li>{plain(line)}</li>
            ))}
          </ul>
        )}
      </div>
      <Next text={r.next} folded={!!act} />
    </Panel>
  );
}

function StageRow(p: { stage: Stage; rollout: Rollout; members: Map<string, Member>; now: number; frozen: boolean; choose: Choose }) {
  const { stage: s, rollout: r } = p;
  const [all, showAll] = useState(false);
  const robots = s.robots.map((name) => {
    const m = p.members.get(name);
    const program = programOf(m, r.component);
    const away = !m || m.mark === "away";
    return { name, program, mark: away ? "away" : (program?.mark ?? "idle"), text: away ? m?.text : program?.text } as const;
  });
  robots.sort((a, b) => urgency.indexOf(a.mark) - urgency.indexOf(b.mark) || byName(a, b));
  const told = s.open ? robots.filter((x) => x.mark === "failed" || (!s.all && s.batch.includes(x.name) && x.mark !== "done")).slice(0, lines) : [];
  const rest = robots.filter((x) => !told.includes(x) && (!s.all || (s.open && x.mark !== "done")));
  const named = s.open ? 12 : 6; // until the user expands the list
  const batch = robots.find((x) => s.batch.includes(x.name) && x.program?.batch)?.program?.batch;
  const left = s.watch_ends ? (Date.parse(s.watch_ends) - p.now) / 1000 : 0;
  return (
    <li class={s.open ? "open" : undefined}>
      <Sign mark={s.mark} label={stageWords[s.mark]} />
      <div>
        <p>
          <strong>{s.name}</strong>
          {s.robots.length > 0 && ` ${s.unknown && !s.run ? "?" : s.run} of ${s.robots.length}`} <span class="faint">{s.rule}</span>
        </p>
        {left > 0 && (
          <p class="watch">
            <progress max={Math.max(s.watch_seconds, left)} value={Math.max(0, s.watch_seconds - left)} aria-label="soak time" />
            soaking, at least {span(left)} left
          </p>
        )}
        {s.batch.length > 0 && (
          <p class="faint">
            batch{batch && ` ${batch}`}: {count(s.batch.length, "robot")} {p.frozen ? "waiting until the freeze is cleared" : "allowed to update now"}
          </p>
        )}
        {told.map((x) => (
          <p key={x.name} class="step">
            <Chip name={x.name} mark={x.mark} choose={p.choose} />
            {x.mark === "busy" && x.program?.phase === "fetching" && <progress max={1000} value={x.program.progress_permille} aria-label={`download progress of ${x.name}`} />}
            <span>{plain(x.text ?? "")}</span>
          </p>
        ))}
        {rest.length > 0 && (
          <p class="chips">
            {rest.slice(0, all ? undefined : named).map((x) => (
              <Chip key={x.name} name={x.name} mark={x.mark} choose={p.choose} />
            ))}
            {rest.length > named && (
              <button class="chip" aria-expanded={all} onClick={() => showAll(!all)}>
                {all ? "show fewer" : `and ${rest.length - named} more`}
              </button>
            )}
          </p>
        )}
      </div>
    </li>
  );
}

/** Counts the robots that run the release. Robots without a report are counted apart. */
export function running(r: { run: number; robots: number; unknown?: number }): string {
  const unknown = r.unknown ?? 0;
  if (unknown > 0 && unknown >= r.robots) return "no reports yet";
  return `${r.run} of ${count(r.robots, "robot")} updated` + (unknown > 0 ? `, ${unknown} unknown` : "");
}
