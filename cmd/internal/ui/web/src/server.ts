// The client for the starling command that serves the page.
import { useEffect, useState } from "preact/hooks";
import type { Change, Problem } from "./types";

// The token moves from the address bar to the browser's storage. It then survives a reload, lets bookmarks
// and new tabs work, and does not appear in screenshots. It is valid only for this run of the command.
// A URL of an earlier run therefore replaces the stored token only if the server accepts it.
const token = (async () => {
  const given = location.hash.slice(1);
  try {
    const stored = localStorage.getItem("token") ?? "";
    history.replaceState(null, "", location.pathname + location.search);
    if (!given || given === stored) return stored;
    if (stored && (await fetch("api/hello", { headers: { Authorization: "Bearer " + given } })).status === 401) return stored;
    localStorage.setItem("token", given);
    return given;
  } catch {
    return given; // without storage, the token stays in the address bar
  }
})();
addEventListener("hashchange", () => location.reload());

const silent: Problem = {
  schema: "",
  code: "unreachable",
  reason: "the starling command that serves this page has exited or is unreachable",
  next: "starling ui",
};

export const problemOf = (thrown: unknown): Problem =>
  typeof thrown === "object" && thrown !== null && "reason" in thrown ? (thrown as Problem) : silent;

async function open(path: string, init: RequestInit): Promise<Response> {
  const answer = await fetch("api/" + path, { ...init, headers: { Authorization: "Bearer " + (await token) } });
  if (!answer.ok) throw await answer.json();
  return answer;
}

export const get = async <T>(path: string, signal?: AbortSignal): Promise<T> => (await open(path, { signal })).json();

/** With keepalive, the request outlives the page. */
export const post = async <T>(path: string, body: object, keepalive = false): Promise<T> =>
  (await open(path, { method: "POST", body: JSON.stringify(body), keepalive })).json();

// The idle timeout of a stream, in milliseconds. Frames normally arrive twice a second.
const patience = 12_000;

/** Calls take for each change in a stream. Returns when the stream ends, and throws if it breaks. */
export async function stream(query: string, signal: AbortSignal, take: (c: Change) => void): Promise<void> {
  const own = new AbortController();
  const abort = () => own.abort();
  signal.addEventListener("abort", abort);
  let timer = setTimeout(abort, patience);
  try {
    const reader = (await open("stream" + query, { signal: own.signal })).body!.getReader();
    const decoder = new TextDecoder();
    for (let rest = ""; ; ) {
      const { done, value } = await reader.read();
      if (done) throw silent;
      clearTimeout(timer);
      timer = setTimeout(abort, patience);
      const events = (rest + decoder.decode(value, { stream: true })).split("\n\n");
      rest = events.pop()!;
      for (const event of events) {
        const data = JSON.parse(event.slice(event.indexOf("\ndata: ") + 7));
        if (event.startsWith("event: end")) return;
        if (event.startsWith("event: problem")) throw data;
        take(data);
      }
    }
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
  }
}

export interface Answer<T> {
  value?: T;
  problem?: Problem;
}

/**
 * Fetches a path, and polls it with a pause of `every` milliseconds; 0 disables polling. The last
 * response is kept until the next one arrives.
 */
export function useAnswer<T>(path: string | undefined, every: number): Answer<T> {
  const [answer, set] = useState<Answer<T>>({});
  useEffect(() => {
    if (path === undefined) return;
    const stop = new AbortController();
    let timer: number | undefined;
    let last = "";
    const ask = async () => {
      try {
        const text = await (await open(path, { signal: stop.signal })).text();
        if (text !== last) set({ value: JSON.parse((last = text)) });
      } catch (thrown) {
        last = "";
        if (!stop.signal.aborted) set((before) => ({ value: before.value, problem: problemOf(thrown) }));
      }
      if (every > 0 && !stop.signal.aborted) timer = setTimeout(ask, every);
    };
    void ask();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [path, every]);
  return answer;
}
