// The first view: the health of the fleet, its rollouts in progress, and its members.
import type { Act } from "./actions";
import { type Address, Link, visit } from "./address";
import type { Frame } from "./frames";
import { contactOf, type Fleet, groupNames, groups, healthOf, needsAttention, statusOf } from "./health";
import { Next, Panel, type Shape, Sign } from "./parts";
import { RobotsPanel, type Select } from "./robots";
import { running } from "./rollout";
import type { Rollout, Verdict } from "./types";
import { Warnings } from "./warnings";
import { ago, count, plain, releaseName } from "./words";

// The number of robots that a phone's first screen lists.
const firstScreen = 4;

interface Props {
  frame: Frame;
  fleet: Fleet;
  stale: boolean;
  address: Address;
  selected: ReadonlySet<string>;
  select: Select;
  act?: Act;
  showRollout: (id: number) => void;
}

export function FleetView(p: Props) {
  const { frame, fleet } = p;
  const open = frame.head.rollouts.filter((r) => !r.final);
  const rollouts = open.length ? open : frame.head.rollouts.slice(0, 1);
  return (
    <div class="panels fleet">
      <Summary {...p} />
      <Panel name="current" title={open.length ? "Rollout in progress" : "Latest rollout"}>
        {rollouts.map((r) => (
          <Current key={r.id} rollout={r} frozen={frame.head.frozen} fleet={fleet} show={() => p.showRollout(r.id)} />
        ))}
        {rollouts.length === 0 && (
          <>
            <p class="empty">No rollout is in progress.</p>
            <Next text="starling ship PATH --version V" folded={!!p.act} />
          </>
        )}
      </Panel>
      <Warnings frame={frame} act={p.act} />
      <RobotsPanel {...p} />
      <Stations frame={frame} />
    </div>
  );
}

const verdictMarks: Record<Verdict, Shape> = { healthy: "done", updating: "busy", resting: "idle", caveat: "warning", problem: "failed" };

function Summary(p: Props) {
  const { robots, counts } = p.fleet;
  const { headline, verdict } = p.frame.head;
  const [mark, text]: [Shape, string] = p.stale ? ["away", "The current health is unknown"] : [verdictMarks[verdict] ?? "idle", plain(headline)];
  const order = [...groupNames].reverse();
  const troubled = groupNames.flatMap((g) => robots.filter((m) => healthOf(m) === g && needsAttention(m, !!p.frame.head.intermittent_power)));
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
      {troubled.length > 0 && (
        <ul class="attention narrow" aria-label="Robots that need attention">
          {troubled.slice(0, firstScreen).map((m) => (
            <li key={m.name}>
              <Link to={{ robot: m.name }}>
                <Sign mark={groups[healthOf(m)].mark} />
                <strong>{m.name}</strong>
                <span>{m.state}</span>
              </Link>
            </li>
          ))}
          {troubled.length > firstScreen && <li class="faint">and {troubled.length - firstScreen} more, at the top of the table below</li>}
        </ul>
      )}
      <div class="shares" aria-hidden="true">
        {order.map((g) => counts[g] > 0 && <i key={g} class={groups[g].mark} style={{ flexGrow: counts[g] }} />)}
      </div>
      <div class="tiles" role="group" aria-label="Filter the robots by health">
        {order.map((g) => (
          <button key={g} class={counts[g] ? groups[g].mark : "none"} aria-pressed={p.address.health === g} onClick={() => visit({ ...p.address, health: p.address.health === g ? "" : g, rows: "" })}>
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
        <strong>{releaseName(r.component, r.to, r.from)}</strong>
        <span class={"status " + mark}>
          <Sign mark={mark} /> {text}
        </span>
      </p>
      <div class="shares" aria-hidden="true">
        {r.run > 0 && <i class={mark} style={{ flexGrow: r.run }} />}
        {r.robots > r.run && <i style={{ flexGrow: r.robots - r.run }} />}
      </div>
      <p class="clamped">{plain(r.text)}</p>
      <p class="spread">
        <span class="faint">{running(r)}</span>
        <button onClick={show}>Open rollout {r.id}</button>
      </p>
    </div>
  );
}

/** Lists the members that run no program. A laptop that is off is not a problem of the fleet. */
function Stations({ frame }: { frame: Frame }) {
  const all = frame.members.filter((m) => !m.robot);
  if (all.length === 0) return null;
  return (
    <Panel name="stations" title="Laptops and base stations">
      <ul>
        {all.map((m) => {
          const contact = contactOf(m);
          return (
            <li key={m.name}>
              <Link class="name" to={{ robot: m.name }}>
                {m.name}
              </Link>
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
