// The first view: the health of the fleet, its rollouts in progress, and its members.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { Frame } from "./frames";
import { contactOf, type Fleet, groupNames, groups, statusOf } from "./health";
import { type Choose, Next, Panel, type Shape, Sign } from "./parts";
import { RobotsPanel } from "./robots";
import { running } from "./rollout";
import type { Health, Rollout, Verdict } from "./types";
import { ago, count } from "./words";

interface Props {
  frame: Frame;
  fleet: Fleet;
  stale: boolean;
  warnings: ComponentChildren;
  choose: Choose;
  showRollout: (id: number) => void;
}

export function FleetView(p: Props) {
  const { frame, fleet } = p;
  const [group, setGroup] = useState<Health | undefined>(undefined);
  const open = frame.head.rollouts.filter((r) => !r.final);
  const rollouts = open.length ? open : frame.head.rollouts.slice(0, 1);
  return (
    <div class="panels fleet">
      <Summary frame={frame} fleet={fleet} stale={p.stale} group={group} setGroup={setGroup} />
      <Panel name="current" title={open.length ? "Rollout in progress" : "Latest rollout"}>
        {rollouts.map((r) => (
          <Current key={r.id} rollout={r} frozen={frame.head.frozen} fleet={fleet} show={() => p.showRollout(r.id)} />
        ))}
        {rollouts.length === 0 && (
          <>
            <p class="empty">No rollout is in progress.</p>
            <Next text="starling ship PATH --version V" />
          </>
        )}
      </Panel>
      {p.warnings}
      <RobotsPanel frame={frame} fleet={fleet} group={group} setGroup={setGroup} choose={p.choose} />
      <Stations frame={frame} choose={p.choose} />
    </div>
  );
}

const verdictMarks: Record<Verdict, Shape> = { healthy: "done", updating: "busy", resting: "idle", caveat: "warning", problem: "failed" };

function Summary(p: { frame: Frame; fleet: Fleet; stale: boolean; group?: Health; setGroup: (group?: Health) => void }) {
  const { robots, counts } = p.fleet;
  const { headline, verdict } = p.frame.head;
  const [mark, text]: [Shape, string] = p.stale ? ["away", "The current health is unknown"] : [verdictMarks[verdict] ?? "idle", headline];
  const order = [...groupNames].reverse();
  return (
    <Panel name="summary" title="Fleet health">
      <p class="headline">
        <strong class={"status " + mark} role="status">
          <Sign mark={mark} /> {text}
        </strong>
        <span class="faint">
          {p.stale && "Last known: "}
          {robots.length - counts.offline} of {count(robots.length, "robot")} online{p.frame.head.quorum && `; ${p.frame.head.quorum}`}
        </span>
      </p>
      <div class="shares" aria-hidden="true">
        {order.map((g) => counts[g] > 0 && <i key={g} class={groups[g].mark} style={{ flexGrow: counts[g] }} />)}
      </div>
      <div class="tiles" role="group" aria-label="Filter the robots by health">
        {order.map((g) => (
          <button key={g} class={counts[g] ? groups[g].mark : "none"} aria-pressed={p.group === g} onClick={() => p.setGroup(p.group === g ? undefined : g)}>
            <strong>{counts[g]}</strong>{" "}
            <span>
              <Sign mark={groups[g].mark} /> {groups[g].title}
            </span>
          </button>
        ))}
      </div>
    </Panel>
  );
}

function Current({ rollout: r, frozen, fleet, show }: { rollout: Rollout; frozen: boolean; fleet: Fleet; show: () => void }) {
  const { mark, text } = statusOf(r, frozen, fleet);
  return (
    <div class="brief">
      <p class="headline">
        <strong>
          {r.component} {r.from && `${r.from} → `}
          {r.to}
        </strong>
        <span class={"status " + mark}>
          <Sign mark={mark} /> {text}
        </span>
      </p>
      <div class="shares" aria-hidden="true">
        {r.run > 0 && <i class={mark} style={{ flexGrow: r.run }} />}
        {r.robots > r.run && <i style={{ flexGrow: r.robots - r.run }} />}
      </div>
      <p class="clamped">{r.text}</p>
      <p class="spread">
        <span class="faint">{running(r)}</span>
        <button onClick={show}>Open rollout {r.id}</button>
      </p>
    </div>
  );
}

/** Lists the members that run no program. A laptop that is off is not a problem of the fleet. */
function Stations({ frame, choose }: { frame: Frame; choose: Choose }) {
  const all = frame.members.filter((m) => !m.robot);
  if (all.length === 0) return null;
  return (
    <Panel name="stations" title="Laptops and base stations">
      <ul>
        {all.map((m) => {
          const contact = contactOf(m);
          return (
            <li key={m.name}>
              <button class="name" onClick={() => choose(m.name)}>
                {m.name}
              </button>
              <span>
                {m.mark === "away" && <Sign mark="away" />} {m.presence}
              </span>
              <p class="faint">
                {m.role.replace(/^operator/, "laptop").replace(/^base/, "base station")}; {m.name === frame.head.seen_by ? "source of this page" : `last contact ${contact ? ago(frame.now, contact) : "unknown"}`}
              </p>
            </li>
          );
        })}
      </ul>
    </Panel>
  );
}
