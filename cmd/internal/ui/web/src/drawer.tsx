// The drawer with the details of one member.
import type { ComponentChildren } from "preact";
import type { Act } from "./actions";
import type { Frame } from "./frames";
import { labelsOf, programsOf } from "./health";
import { Next, Sign, Trouble } from "./parts";
import { useAnswer } from "./server";
import { Sheet } from "./sheet";
import { type Explanation, type Logs, type Member, type MetricsView, type MetricView, type OwnView, settingsComponent } from "./types";
import { ago, bytes, clock, count, millis, number, span } from "./words";

/** Shows a member. In the live view it also requests details that frames do not contain. */
export function Drawer(p: { frame: Frame; member: Member; present: boolean; act?: Act; close: () => void }) {
  const { member: m, frame } = p;
  const path = (more: string, there = true) => (p.present && there ? `members/${encodeURIComponent(m.name)}${more}` : undefined);
  const why = useAnswer<Explanation>(path(""), 2000);
  const measured = useAnswer<MetricsView>(path("/metrics", m.mark !== "away"), 10_000);
  const logs = useAnswer<Logs>(path("/logs", m.mark !== "away"), 10_000);
  const explained = p.present ? why.value : undefined;
  const metrics = p.present ? measured.value : undefined;
  const settings = m.programs.find((x) => x.component === settingsComponent);
  return (
    <Sheet name="drawer" title={m.name} close={p.close}>
      <p class="verdict">
        <Sign mark={m.mark} /> {explained?.text ?? `${m.name} ${m.text}`}
      </p>
      {explained?.until && <p>until {explained.until}</p>}
      {explained?.details.map((line) => <p>{line}</p>)}
      <Next text={explained?.next} />
      {p.act && m.robot && <RobotActions member={m} act={p.act} />}
      <dl>
        <Fact name="Role">{m.role}</Fact>
        <Fact name="State">
          {m.presence}
          {m.since && ` for ${span((frame.now - Date.parse(m.since)) / 1000)}`}, as seen by {frame.head.seen_by}
        </Fact>
        {m.link && <Fact name="Link">{m.link}</Fact>}
        {labelsOf(m).length > 0 && <Fact name="Labels">{labelsOf(m).map((label) => <span class="tag">{label}</span>)}</Fact>}
        {settings && (
          <Fact name="Settings">
            {settings.runs ? `version ${settings.runs}` : "none"}
            {settings.mark !== "done" && settings.mark !== "idle" && `; ${settings.text}`}
          </Fact>
        )}
        {m.programs.filter((x) => x !== settings).map((x) => (
          <Fact name={x.component}>
            {x.text}
            {x.well_seconds > 0 && `; healthy for ${span(x.well_seconds)}`}
            {x.crashes > 0 && `; crashes: ${x.crashes}`}
            {x.probe_failures > 0 && `; failed probes: ${x.probe_failures}`}
            {x.pin && `; ${x.pin}`}
            {x.batch && `; in batch ${x.batch}`} <span class="faint">(reported {ago(frame.now, x.heard)})</span>
          </Fact>
        ))}
      </dl>
      {m.unsaid && <p class="empty">Cannot get details from {m.name}: {m.unsaid}</p>}
      {m.own && <Own own={m.own} now={frame.now} />}
      <Metrics all={metrics?.metrics ?? m.own?.metrics ?? []} told={metrics?.time ?? m.own?.time} now={frame.now} />
      {metrics && [...metrics.breached, ...metrics.failing].map((t) => <p><Sign mark="failed" /> {t.name}: {t.words}</p>)}
      {metrics && <dl>{Object.entries(metrics.facts ?? {}).map(([key, value]) => <Fact name={key}>{value}</Fact>)}</dl>}
      <h3>Logs</h3>
      {!p.present && <p class="empty">Logs are not recorded. To read them from the robot, run: starling logs {m.name}</p>}
      {p.present && m.mark === "away" && !logs.value && <p class="empty">Logs are unavailable while {m.name} is offline.</p>}
      {p.present && logs.problem && <Trouble problem={logs.problem} />}
      {p.present &&
        logs.value?.logs.map((log) => (
          <div key={log.name}>
            <h4>{log.name}</h4>
            {log.lines?.length ? (
              <div class="log" tabIndex={0} role="group" aria-label={`Log of ${log.name}`}>
                <pre>{log.lines.map((l) => (l.unix_ms ? clock(l.unix_ms) + " " : "") + l.text).join("\n")}</pre>
              </div>
            ) : (
              <p class="empty">{log.unread ?? "The log is empty."}</p>
            )}
          </div>
        ))}
    </Sheet>
  );
}

function RobotActions({ member: m, act }: { member: Member; act: Act }) {
  return (
    <p class="buttons">
      {programsOf(m).map(({ component, pin }) => (
        <>
          <button onClick={() => act("restart", { robot: m.name, component })}>Restart {component}</button>
          <button onClick={() => act(pin ? "unpin" : "pin", { robot: m.name, component })}>
            {pin ? "Unpin" : "Pin"} {component}
          </button>
        </>
      ))}
      <button onClick={() => act("retry", { robot: m.name })}>Retry update</button>
    </p>
  );
}

const Fact = (p: { name: string; children: ComponentChildren }) => (
  <>
    <dt>{p.name}</dt>
    <dd>{p.children}</dd>
  </>
);

function Own({ own, now }: { own: OwnView; now: number }) {
  return (
    <>
      <h3>
        Reported by {own.node} <span class="faint">{ago(now, own.time)}</span>
      </h3>
      <dl>
        {own.programs.filter((x) => x.component !== settingsComponent).map((x) => (
          <>
            <Fact name={`Update lock of ${x.component}`}>{x.lock ? `locked: ${x.lock}` : "unlocked"}</Fact>
            {x.probes.map((probe) => (
              <Fact name={`Probe ${probe.name}`}>
                <Sign mark={probe.result === "passes" ? "done" : probe.result === "fails" ? "failed" : "idle"} /> {probe.result}
                {probe.text && `: ${probe.text}`}
                {probe.age_seconds > 1 && <span class="faint"> ({span(probe.age_seconds)} before this report)</span>}
              </Fact>
            ))}
          </>
        ))}
        {own.disk_bytes > 0 && <Fact name="Disk">{`${bytes(own.free_bytes)} free of ${bytes(own.disk_bytes)}`}</Fact>}
        <Fact name="Sees">{count(own.hears, "other member")}</Fact>
      </dl>
      {own.links.length > 0 && (
        <table>
          <thead>
            <tr>
              <th>Link to</th>
              <th>Round trip</th>
              <th>Upload</th>
              <th>Download</th>
            </tr>
          </thead>
          <tbody>
            {own.links.map((l) => (
              <tr key={l.member}>
                <th scope="row">{l.member}</th>
                <td>{l.round_trip_us ? millis(l.round_trip_us) : "–"}</td>
                <td>{l.up ? bytes(l.up) + "/s" : "–"}</td>
                <td>{l.down ? bytes(l.down) + "/s" : "–"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}

function Metrics(p: { all: MetricView[]; told?: string; now: number }) {
  if (!p.told || p.all.length === 0) return null;
  return (
    <>
      <h3>
        Metrics <span class="faint">{ago(p.now, p.told)}</span>
      </h3>
      <table>
        <thead>
          <tr>
            <th class="long">Name</th>
            <th>Value</th>
            <th class="long">Last 24 hours</th>
          </tr>
        </thead>
        <tbody>
          {p.all.map((v) => (
            <tr key={v.name}>
              <th scope="row">{v.name}</th>
              <td>
                {number(v.value)}
                {v.age_seconds > 60 && <span class="faint"> ({span(v.age_seconds)} old)</span>}
              </td>
              <td>
                {v.day ? (
                  <>
                    <svg class="spark" viewBox="0 0 48 12" aria-hidden="true">
                      <path d={v.day.hours.map((h, i) => (h === null ? "" : `M${2 * i + 1} 12v${-2 - (10 * (h - v.day!.min)) / (v.day!.max - v.day!.min || 1)}`)).join("")} />
                    </svg>{" "}
                    {number(v.day.min)} to {number(v.day.max)}
                  </>
                ) : (
                  "–"
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
