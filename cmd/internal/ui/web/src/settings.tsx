// The settings of one robot, and the source of each value. The server never sends the value of a secret.
import type { Act } from "./actions";
import { Panel, Trouble } from "./parts";
import { useAnswer } from "./server";
import type { Member, Origin, Settings, Stored, Variable } from "./types";

export function SettingsPanel({ member: m, latest, act }: { member: Member; latest: string; act: Act }) {
  // The query makes a new version or release load at once. latest identifies the state of the swarm's rollouts.
  const versions = encodeURIComponent([...m.programs.map((x) => x.runs), latest].join());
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
              <Row key={v.name} variable={v} robots={robots} stored={s.stored?.find((x) => x.program === p.component && x.name === v.name)} act={act} />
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

/** Reports whether a robot's display of a value is the value itself, without escapes, cuts or redactions. */
const isVerbatim = (shown: string): boolean => shown.length < 200 && !/[\\[…\uFFFD]/.test(shown);

function Row({ variable: v, robots, stored, act }: { variable: Variable; robots: string[]; stored?: Stored; act: Act }) {
  const [won, ...overridden] = v.origins as [Origin, ...Origin[]];
  const { name } = v;
  const unknown = "The swarm does not store this value, and the robot reports it only in part. Enter the whole new value.";
  const edit = () => act("set", stored ? { robots, name, stored, value: stored.value } : isVerbatim(won.value) ? { robots, name, value: won.value } : { robots, name, note: unknown });
  const remove = () => act("unset", { robots, name, stored });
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
          {stored && (
            <button onClick={remove} aria-label={`Remove ${v.name}`}>
              Remove
            </button>
          )}
        </p>
      )}
    </li>
  );
}
