// The list of events and the time slider.
import { useMemo, useState } from "preact/hooks";
import type { Frame, Position } from "./frames";
import { Panel, Sign, Trouble } from "./parts";
import { useAnswer } from "./server";
import type { Found, Hello } from "./types";
import { clock, count, day, plain } from "./words";

export function TimelinePanel(p: { frame: Frame; position: Position; living: boolean; go: (to: Position) => void }) {
  const [query, ask] = useState("");
  // A search covers all events. Without a search, the list ends at the displayed time.
  const until = query.trim() || p.position.at === undefined ? "" : `&until=${p.frame.now}`;
  const { value, problem } = useAnswer<Found>(`events?q=${encodeURIComponent(query)}${until}`, p.living && !until ? 1000 : 0);
  const today = day(p.frame.now);
  const list = useMemo(() => {
    const seen = new Map<string, number>();
    return (
      <ol class="scroll events">
        {value?.events.map((e) => {
          const key = e.time + e.text;
          seen.set(key, (seen.get(key) ?? 0) + 1);
          return (
            <li key={key + seen.get(key)}>
              <button class="time" title="Show the swarm at this time" onClick={() => p.go({ at: Date.parse(e.shown ?? e.time), speed: 0 })}>
                {day(e.time) === today ? "" : day(e.time).slice(5) + " "}
                {clock(e.time)}
              </button>
              {e.mark ? <Sign mark={e.mark} /> : <span class="sign" />}
              <span>{plain(e.text)}</span>
            </li>
          );
        })}
      </ol>
    );
  }, [value, today]);
  const listed = value && value.total > value.events.length ? `The newest ${value.events.length} of ` : "";
  return (
    <Panel name="timeline" title="Timeline" source={value && `${listed}${count(value.total, "event")}. Times show when each event was observed, in your time zone.`}>
      <input type="search" aria-label="Search events" placeholder="Search: r07, failed, frozen" value={query} onInput={(e) => ask(e.currentTarget.value)} />
      {problem && !value && <Trouble problem={problem} />}
      {list}
    </Panel>
  );
}

const speeds = [1, 10, 60, 600];

export function Slider(p: { frame: Frame; hello: Hello; position: Position; go: (to: Position) => void }) {
  const { position, frame, go } = p;
  const [speed, setSpeed] = useState(1);
  const live = position.at === undefined && !p.hello.recording;
  const from = Date.parse(p.hello.from) > 0 ? Math.min(Date.parse(p.hello.from), frame.now) : frame.now;
  const to = Math.max(Date.parse(p.hello.to), frame.now);
  const at = position.at !== undefined && position.speed === 0 ? position.at : frame.now;
  const moving = live || position.speed > 0;
  const seconds = Math.ceil((to - from) / 1000);
  return (
    <footer>
      <button onClick={() => go(moving ? { at: frame.now, speed: 0 } : { at: at >= to ? from : at, speed })}>{moving ? "Pause view" : "Play"}</button>
      <input
        type="range"
        aria-label="Time"
        aria-valuetext={`${day(at)} ${clock(at)}`}
        min={0}
        max={seconds}
        value={at >= to ? seconds : Math.round((at - from) / 1000)}
        onInput={(e) => go({ at: Math.min(to, from + 1000 * e.currentTarget.valueAsNumber), speed: 0 })}
      />
      <time>
        <span class="wide">{day(at)} </span>
        {clock(at)}
      </time>
      {!live && (
        <select
          aria-label="Speed"
          value={speed}
          onChange={(e) => {
            const chosen = Number(e.currentTarget.value);
            setSpeed(chosen);
            if (moving) go({ at: frame.now, speed: chosen });
          }}
        >
          {speeds.map((n) => (
            <option key={n} value={n}>
              {n} ×
            </option>
          ))}
        </select>
      )}
    </footer>
  );
}
