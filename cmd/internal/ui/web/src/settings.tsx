// The settings of one robot, and the source of each value. The server never sends the value of a secret.
import type { Act } from "./actions";
import { Panel, Trouble } from "./parts";
import { useAnswer } from "./server";
import type { Member, Origin, Settings, Variable } from "./types";

export function SettingsPanel({ member: m, act }: { member: Member; act: Act }) {
  // The query makes a new version or release load at once.
  const versions = encodeURIComponent(m.programs.map((x) => x.runs).join());
  const { value: s, problem } = useAnswer<Settings>(`members/${encodeURIComponent(m.name)}/settings?for=${versions}`, 15_000);
  const robots = [m.name];
  const source = s && (s.unavailable ? `${s.unavailable}. These are the values of the active version, which the robot may not have yet.` : `Version on the robot: ${s.version || "none"}. Active version: ${s.active || "none"}.`);
  return (
    <Panel name="list settings" title="Settings" source={source}>
      {problem && <Trouble problem={problem} />}
      {!s && !problem && <p class="empty">Loading…</p>}
      {s?.programs.map((p) => (
        <div key={p.component}>
          {s.programs.length > 1 && <h3>{p.component || "All other components"}</h3>}
          {p.variables.length === 0 && <p class="empty">No settings.</p>}
          <ul>
            {p.variables.map((v) => (
              <Row key={v.name} variable={v} edit={() => act("set", { robots, name: v.name, value: v.origins[0]!.value })} remove={() => act("unset", { robots, name: v.name, source: v.origins[0]!.source })} />
            ))}
          </ul>
          {p.notes.map((note) => (
            <p class="faint">{note}</p>
          ))}
        </div>
      ))}
      <p class="buttons">
        <button onClick={() => act("set", { robots })}>Add a setting</button>
      </p>
    </Panel>
  );
}

const valueOf = (o: Origin) => (o.secret ? "(secret)" : o.value || "(empty)");

function Row({ variable: v, edit, remove }: { variable: Variable; edit: () => void; remove: () => void }) {
  const [won, ...overridden] = v.origins as [Origin, ...Origin[]];
  return (
    <li>
      <div>
        <code>
          <strong>{v.name}</strong> = {v.unsealed ? "(secret, not sealed for this robot)" : valueOf(won)}
        </code>
        <small>
          from {won.source}
          {overridden.map((o) => `; overrides ${o.source}${won.secret ? "" : ": " + valueOf(o)}`)}
        </small>
      </div>
      {!won.secret && won.source !== "robot.yaml" && (
        <p class="buttons">
          <button onClick={edit} aria-label={`Edit ${v.name}`}>
            Edit
          </button>
          {won.source !== "release" && (
            <button onClick={remove} aria-label={`Remove ${v.name}`}>
              Remove
            </button>
          )}
        </p>
      )}
    </li>
  );
}
