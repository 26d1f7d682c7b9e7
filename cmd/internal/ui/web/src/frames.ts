// The displayed frame, and the page's position in time.
import { useEffect, useState } from "preact/hooks";
import { problemOf, stream } from "./server";
import type { Change, Head, Member, Problem } from "./types";

export interface Frame {
  now: number; // in milliseconds, by the clock of the observing node
  head: Head;
  members: Member[]; // sorted by name
}

/** Playback starts from `at`, at `speed` times real time. Without `at`, the newest frame is shown. */
export interface Position {
  at?: number;
  speed: number;
}

export const natural = new Intl.Collator("en", { numeric: true });
export const byName = (a: { name: string }, b: { name: string }) => natural.compare(a.name, b.name);

function apply(before: Frame | undefined, c: Change): Frame {
  const now = Date.parse(c.time);
  if (c.whole || !before) return { now, head: c.head!, members: (c.members ?? []).sort(byName) };
  let members = before.members;
  if (c.members || c.gone) {
    const all = new Map(members.map((m) => [m.name, m]));
    c.gone?.forEach((name) => all.delete(name));
    c.members?.forEach((m) => all.set(m.name, m));
    members = [...all.values()].sort(byName);
  }
  return { now, head: c.head ?? before.head, members };
}

/**
 * Streams the frames for a position. If the stream breaks, it reports the problem and retries. It
 * calls ended when playback reaches the end.
 */
export function useFrame(position: Position, ended: () => void): { frame?: Frame; broken?: Problem } {
  const [state, set] = useState<{ frame?: Frame; broken?: Problem }>({});
  useEffect(() => {
    const stop = new AbortController();
    let at = position.at;
    let timer: number | undefined;
    const follow = async () => {
      let frame: Frame | undefined;
      try {
        await stream(at === undefined ? "" : `?at=${Math.round(at)}&speed=${position.speed}`, stop.signal, (c) => {
          frame = apply(frame, c);
          if (at !== undefined) at = frame.now;
          if (!stop.signal.aborted) set({ frame });
        });
        if (position.speed > 0 && !stop.signal.aborted) ended();
      } catch (thrown) {
        if (stop.signal.aborted) return;
        set((before) => ({ frame: before.frame, broken: problemOf(thrown) }));
        timer = setTimeout(follow, 2000);
      }
    };
    void follow();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [position]);
  return state;
}
