// The lists of releases and rollouts.
import type { Frame } from "./frames";
import { type Fleet, statusOf } from "./health";
import { Next, Panel, programOf, type Shape, Sign } from "./parts";
import { type Mark, type Release, settingsComponent } from "./types";
import { clock, day, statusName } from "./words";

const releaseMarks: Record<string, Mark> = { active: "done", "rolling out": "busy", blocked: "failed" };

export function ReleasesView(p: { frame: Frame; fleet: Fleet; showRollout: (id: number) => void }) {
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

function Releases({ frame, fleet }: { frame: Frame; fleet: Fleet }) {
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
                  <strong>
                    {r.component} {r.version}
                  </strong>
                  {r.component === settingsComponent && <span class="tag">settings</span>}
                  {r.notes && <small class="clamped">{r.notes}</small>}
                </th>
                <td class="state">
                  <Status mark={releaseMarks[r.standing] ?? "idle"} text={r.standing} />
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
    ...head.rollouts.map((r) => ({ ...r, current: true, shown: statusOf(r, head.frozen, fleet) })),
    ...(head.past ?? []).map((r) => ({ ...r, current: false, shown: { mark: r.mark, text: statusName(r.status) } })),
  ].sort((a, b) => b.id - a.id);
  return (
    <Panel name="list" title="Rollouts" source={`The newest rollouts that ${head.seen_by} has observed. To list all of them, run: starling rollout ls`}>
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
                  {r.current ? (
                    <button class="name" onClick={() => showRollout(r.id)}>{`${r.id}: ${r.component} ${r.to}`}</button>
                  ) : (
                    <strong>{`${r.id}: ${r.component} ${r.to}`}</strong>
                  )}
                  <small>{r.started ? `${day(r.started)} ${clock(r.started).slice(0, 5)}` : "start unknown"}</small>
                </th>
                <td>
                  <Status {...r.shown} />
                  <small>{r.text.replace(/^Rollout \d+ \(.*?\): /, "").replace(new RegExp(`^${statusName(r.status).replace(/\W/g, ".")}(: |$)`), "")}</small>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}
