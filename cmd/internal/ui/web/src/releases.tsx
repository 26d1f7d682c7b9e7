// The lists of releases and rollouts.
import type { Act } from "./actions";
import { Link } from "./address";
import type { Frame } from "./frames";
import { type Fleet, statusOf } from "./health";
import { Next, Panel, programOf, type Shape, Sign } from "./parts";
import type { Head, Mark, Release } from "./types";
import { clock, day, plain, releaseName, statusName } from "./words";

const releaseMarks: Record<string, Mark> = { active: "done", "rolling out": "busy", blocked: "failed" };

export function ReleasesView(p: { frame: Frame; fleet: Fleet; showRollout: (id: number) => void; act?: Act }) {
  return (
    <div class="panels">
      <Releases {...p} />
      <Rollouts {...p} />
    </div>
  );
}

const Status = (p: { mark: Shape; text: string }) => (
  <span class={"status " + p.mark}>
    <Sign mark={p.mark} /> {p.text}
  </span>
);

/** Rolls a release back if it is active, whichever rollout has installed it. */
export function RollBack({ head, component, version, act }: { head: Head; component: string; version: string; act?: Act }) {
  const releases = head.releases.filter((r) => r.component === component);
  const previous = releases.find((r) => r.previous)?.version;
  if (!act || !releases.some((r) => r.version === version && r.standing === "active")) return null;
  if (!previous) return <small>There is no earlier release to roll back to.</small>;
  return (
    <button aria-label={`Roll back ${releaseName(component, version)}`} onClick={() => act("rollback", { release: { component, version, previous } })}>
      Roll back
    </button>
  );
}

/** Shows the result of a rollout whose details the node no longer has. */
export function EarlierRollout({ head, id, act }: { head: Head; id: string; act?: Act }) {
  const r = head.past?.find((r) => r.id === Number(id));
  return (
    <Panel name="rollout" title={`Rollout ${id}`}>
      {r ? (
        <>
          <p class="headline">
            <strong>{releaseName(r.component, r.to)}</strong>
            <Status mark={r.mark} text={statusName(r.status)} />
          </p>
          <p class="verdict">{plain(r.text)}</p>
        </>
      ) : (
        <p class="empty">This rollout is not among the latest ones.</p>
      )}
      <p class="buttons">
        {r && <RollBack head={head} component={r.component} version={r.to} act={act} />}
        <Link to={{ view: "rollout" }}>Show the latest rollout</Link>
      </p>
    </Panel>
  );
}

function Releases({ frame, fleet, act }: { frame: Frame; fleet: Fleet; act?: Act }) {
  // The node sorts releases by component, and then from the oldest to the newest.
  const all = [...frame.head.releases].reverse().sort((a, b) => a.component.localeCompare(b.component));
  const installed = (r: Release) => fleet.robots.filter((x) => programOf(x, r.component)?.runs === r.version).length;
  return (
    <Panel name="list" title="Releases" source={all.length > 0 && "An offline robot counts for the release in its last report."}>
      {all.length === 0 ? (
        <>
          <p class="empty">No release has been published yet.</p>
          <Next text="starling ship PATH --version V" />
        </>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Release</th>
              <th>State</th>
              <th>Robots</th>
            </tr>
          </thead>
          <tbody>
            {all.map((r) => (
              <tr key={`${r.component}/${r.version}`}>
                <th scope="row">
                  <strong>{releaseName(r.component, r.version)}</strong>
                  {r.notes && <small class="clamped">{r.notes}</small>}
                </th>
                <td class="state">
                  <Status mark={releaseMarks[r.standing] ?? "idle"} text={r.missing ? "not imported" : r.standing} /> <RollBack head={frame.head} component={r.component} version={r.version} act={act} />
                </td>
                <td>{installed(r)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}

function Rollouts({ frame: { head }, fleet, showRollout }: { frame: Frame; fleet: Fleet; showRollout: (id: number) => void }) {
  const all = [
    ...head.rollouts.map((r) => ({ ...r, shown: statusOf(r, head.frozen, fleet) })),
    ...(head.past ?? []).map((r) => ({ ...r, shown: { mark: r.mark, text: statusName(r.status) } })),
  ].sort((a, b) => b.id - a.id);
  return (
    <Panel name="list" title="Rollouts" source={`The newest rollouts that ${head.seen_by} has observed.`}>
      {all.length === 0 ? (
        <p class="empty">No rollout has been started yet.</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Rollout</th>
              <th>Result</th>
            </tr>
          </thead>
          <tbody>
            {all.map((r) => (
              <tr key={r.id}>
                <th scope="row" class="state">
                  <button class="name" onClick={() => showRollout(r.id)}>{`${r.id}: ${releaseName(r.component, r.to)}`}</button>
                  <small>{r.started ? `${day(r.started)} ${clock(r.started).slice(0, 5)}` : "start unknown"}</small>
                </th>
                <td>
                  <Status {...r.shown} />
                  <small>{plain(r.text).replace(/^Rollout \d+ \(.*?\): /, "").replace(new RegExp(`^${statusName(r.status).replace(/\W/g, ".")}(: |$)`), "")}</small>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}
