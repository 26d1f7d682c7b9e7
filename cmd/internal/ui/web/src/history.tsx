// The history of one member.
import { useState } from "preact/hooks";
import type { Frame } from "./frames";
import { Output } from "./output";
import { Panel, Sign, Trouble } from "./parts";
import { useAnswer } from "./server";
import { type Event, type Found, type SettingsChange, settingsComponent } from "./types";
import { clock, day, plain, releaseName, statusName } from "./words";

/** Lists the events that the page has observed. The audit log goes back further, but is a large download. */
export function HistoryPanel(p: { member: string; frame: Frame; present: boolean; audited: boolean }) {
  const [wanted, want] = useState(0);
  const name = encodeURIComponent(p.member);
  const observed = useAnswer<Found>(`events?member=${name}${p.present ? "" : "&until=" + p.frame.now}`, p.present ? 1000 : 0);
  const audit = useAnswer<Found>(wanted && p.audited ? `members/${name}/audit?try=${wanted}` : undefined, 0);
  const today = day(p.frame.now);
  const row = (e: Event) => (
    <li>
      <time class="faint">{(day(e.time) === today ? "" : day(e.time) + " ") + clock(e.time)}</time>
      {e.mark ? <Sign mark={e.mark} /> : <span class="sign" />}
      <span>{plain(e.text)}</span>
    </li>
  );
  return (
    <Panel name="history" title="History" source="The newest events come first. Times are in your time zone.">
      {observed.problem && !observed.value && <Trouble problem={observed.problem} />}
      <div class="course" tabIndex={0} role="group" aria-label="Events">
        {observed.value?.total === 0 && <p class="empty">No events have been observed.</p>}
        <ol class="events">{observed.value?.events.map(row)}</ol>
        {audit.value && <h3>From the audit log</h3>}
        <ol class="events">{audit.value?.events.map(row)}</ol>
      </div>
      {audit.problem && <Trouble problem={audit.problem} />}
      {p.audited && !audit.value && (
        <p>
          <button onClick={() => want(wanted + 1)}>{wanted && !audit.problem ? "Loading…" : "Load earlier events"}</button>
        </p>
      )}
    </Panel>
  );
}

/** Lists what the latest rollouts of the settings have changed for a robot. latest identifies their state. */
export function ChangesPanel({ member, latest }: { member: string; latest: string }) {
  const { value: all, problem } = useAnswer<SettingsChange[]>(`members/${encodeURIComponent(member)}/changes?for=${encodeURIComponent(latest)}`, 0);
  if (!problem && !all?.length) return null;
  return (
    <Panel name="history" title="Recent changes" source="From the last ten rollouts of the settings, newest first.">
      {problem && <Trouble problem={problem} />}
      <div class="course output" tabIndex={0} role="group" aria-label="Versions">
        {all?.map((x) => (
          <>
            <h3>{`${releaseName(settingsComponent, x.version)}: ${statusName(x.status)}`}</h3>
            {x.changes.length === 0 && <p class="empty">The changes are unknown, because no online member has this version.</p>}
            <Output blocks={x.changes} />
          </>
        ))}
      </div>
    </Panel>
  );
}
