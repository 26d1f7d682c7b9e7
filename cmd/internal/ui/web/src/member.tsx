// The page of one member.
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import type { Act } from "./actions";
import type { Frame } from "./frames";
import { groups, healthOf, labelEntries, programsOf } from "./health";
import { ChangesPanel, HistoryPanel } from "./history";
import { LogsPanel } from "./logs";
import { Next, Panel, Sign } from "./parts";
import { useAnswer } from "./server";
import { SettingsPanel } from "./settings";
import { type Explanation, type Member, type MetricsView, type MetricView, type OwnView, settingsComponent } from "./types";
import { Warnings } from "./warnings";
import { ago, bytes, count, millis, number, plain, span } from "./words";

const takeFocus = (element: HTMLElement | null) => element?.focus({ preventScroll: true });

/** Shows a member. In the live view it also requests details that frames do not contain. */
export function MemberView(p: { frame: Frame; member: Member; present: boolean; act?: Act }) {
  const { member: m, frame, act } = p;
  const path = (more: string, there = true) => (p.present && there ? `members/${encodeURIComponent(m.name)}${more}` : undefined);
  const why = useAnswer<Explanation>(path(""), 2000);
  const measured = useAnswer<MetricsView>(path("/metrics", m.mark !== "away"), 10_000);
  const explained = p.present ? why.value : undefined;
  const metrics = p.present ? measured.value : undefined;
  const settings = m.programs.find((x) => x.component === settingsComponent);
  const latest = frame.head.rollouts.map((r) => r.id + r.status).join();
  // The layout must not jump while a crashing program restarts.
  const hasFailed = useRef(false);
  hasFailed.current ||= healthOf(m) === "failing";
  const { mark } = groups[healthOf(m)];
  return (
    <div class={"panels member" + (hasFailed.current ? " failing" : "")}>
      <section class="panel overview" aria-label={m.name}>
        <div class="headline">
          <h2 tabIndex={-1} ref={takeFocus}>
            {m.name}
          </h2>
          {m.robot && (
            <span class={"status " + mark}>
              <Sign mark={mark} /> {m.state}
            </span>
          )}
        </div>
        <p class="verdict">{plain(explained?.text ?? `${m.name} ${m.text}`)}</p>
        {explained?.until && <p>until {explained.until}</p>}
        {explained?.details.map((line) => <p>{plain(line)}</p>)}
        <Next text={explained?.next} folded={!!act} />
      </section>
      <section class="panel state" aria-label="State and actions">
        {act && m.robot && <RobotActions member={m} act={act} />}
        <dl>
          <Fact name="Role">{m.role}</Fact>
          <Fact name="State">
            {m.presence}
            {m.since && ` for ${span((frame.now - Date.parse(m.since)) / 1000)}`}, as seen by {frame.head.seen_by}
          </Fact>
          {m.link && <Fact name="Link">{m.link}</Fact>}
          {(act || labelEntries(m).length > 0) && (
            <Fact name="Labels">
              {labelEntries(m).map(([name, value]) =>
                act ? (
                  <button class="tag" aria-label={`Edit the label ${name}=${value}`} onClick={() => act("label", { robots: [m.name], name, value })}>{`${name}=${value}`}</button>
                ) : (
                  <span class="tag">{`${name}=${value}`}</span>
                ),
              )}
              {act && (
                <button class="tag" onClick={() => act("label", { robots: [m.name] })}>
                  Add a label
                </button>
              )}
            </Fact>
          )}
          {settings && (
            <Fact name="Settings">
              {settings.runs ? `version ${settings.runs}` : "none"}
              {settings.mark !== "done" && settings.mark !== "idle" && `; ${plain(settings.text)}`}
            </Fact>
          )}
          {m.programs.filter((x) => x !== settings).map((x) => (
            <Fact name={x.component}>
              {x.text}
              {x.well_seconds > 0 && (x.state ?? "running") === "running" && `; healthy for ${span(x.well_seconds)}`}
              {x.crashes > 0 && `; crashes: ${x.crashes}`}
              {x.probe_failures > 0 && `; failed probes: ${x.probe_failures}`}
              {x.pin && `; ${x.pin}`}
              {x.batch && `; in batch ${x.batch}`} <span class="faint">(reported {ago(frame.now, x.heard)})</span>
            </Fact>
          ))}
        </dl>
      </section>
      <Warnings frame={frame} robot={m.name} act={act} />
      {p.present && m.mark !== "away" ? (
        <LogsPanel member={m.name} programs={programsOf(m).map((x) => x.component)} readOnly={!act} />
      ) : (
        <Panel name="logs" title="Logs">
          <p class="empty">{p.present ? `Logs are unavailable while ${m.name} is offline.` : `Logs are not recorded. To read them from the robot, run: starling logs ${m.name}`}</p>
        </Panel>
      )}
      {act && m.robot && <SettingsPanel member={m} latest={latest} act={act} />}
      {act && m.robot && <ChangesPanel member={m.name} latest={latest} />}
      <HistoryPanel member={m.name} frame={frame} present={p.present} audited={!!act && m.robot} />
      <Panel name="facts" title="Details">
        {m.unsaid && <p class="empty">Cannot get details from {m.name}: {m.unsaid}</p>}
        {m.own && <Own own={m.own} now={frame.now} />}
        <Metrics all={metrics?.metrics ?? m.own?.metrics ?? []} told={metrics?.time ?? m.own?.time} now={frame.now} />
        {metrics && [...metrics.breached, ...metrics.failing].map((t) => <p><Sign mark="failed" /> {t.name}: {t.words}</p>)}
        {metrics && <dl>{Object.entries(metrics.facts ?? {}).map(([key, value]) => <Fact name={key}>{value}</Fact>)}</dl>}
        {act && m.name !== frame.head.seen_by && (
          <p class="buttons">
            <button onClick={() => act("replace", { robots: [m.name] })}>Replace the computer</button>
            <button onClick={() => act("revoke", { robots: [m.name] })}>Revoke {m.name}</button>
          </p>
        )}
      </Panel>
    </div>
  );
}

function RobotActions({ member: m, act }: { member: Member; act: Act }) {
  const robots = [m.name];
  return (
    <p class="buttons">
      {programsOf(m).map(({ component, pin, state }) => (
        <>
          <button onClick={() => act(state === "stopped" ? "start" : "restart", { robots, component })}>
            {state === "stopped" ? "Start" : "Restart"} {component}
          </button>
          <button onClick={() => act("previous", { robots, component })}>Roll back {component}</button>
          <button onClick={() => act(pin ? "unpin" : "pin", { robots, component })}>
            {pin ? "Unpin" : "Pin"} {component}
          </button>
        </>
      ))}
      <button onClick={() => act("retry", { robots })}>Retry update</button>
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
