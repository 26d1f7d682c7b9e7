// The logs of one member, with search, following and download.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { Panel, Trouble } from "./parts";
import { get, problemOf } from "./server";
import type { LogLine, LogPage, Logs, Problem } from "./types";
import { clock, count, day } from "./words";

// The numbers of lines that are loaded at first, and at most.
const firstLines = 200;
const maxLines = 10_000;
// The pauses after an error, and between the tails of a read-only page, in milliseconds.
const retryPause = 5000;
const tailPause = 10_000;

/** Requests the lines that follow those in before, and returns both. Without `lines`, it returns a new tail. */
async function readMore(member: string, lines: number | undefined, before: LogPage[], signal?: AbortSignal): Promise<Logs> {
  const continued = lines ? before.filter((l) => l.cursor) : [];
  const page = JSON.stringify({ lines, cursors: Object.fromEntries(continued.map((l) => [l.name, l.cursor])) });
  const next = await get<Logs>(`members/${encodeURIComponent(member)}/logs${lines ? "?page=" + encodeURIComponent(page) : ""}`, signal);
  const progressed = next.logs.some((l) => l.lines?.length); // otherwise a faulty member could cause requests without end
  const logs = next.logs.map((l) => {
    const old = continued.find((x) => x.name === l.name)?.lines ?? [];
    return { ...l, more: l.more && progressed, lines: l.lines?.length ? [...old, ...l.lines].slice(-maxLines) : old };
  });
  return { ...next, logs };
}

/** Reports whether the member has more of the requested lines. A program may write faster than the link. */
const incomplete = (logs: LogPage[], lines: number) => logs.some((l) => l.more && l.lines.length < lines);

function useLogs(member: string, lines: number | undefined, following: boolean): { logs: LogPage[]; problem?: Problem } {
  const [state, set] = useState<{ logs: LogPage[]; problem?: Problem }>({ logs: [] });
  const loaded = useRef<LogPage[]>([]);
  useEffect(() => void (loaded.current = []), [lines]);
  useEffect(() => {
    const stop = new AbortController();
    let timer: number | undefined;
    const read = async () => {
      try {
        const { logs, pause_ms } = await readMore(member, lines, loaded.current, stop.signal);
        set({ logs: (loaded.current = logs) });
        if (lines && incomplete(logs, following ? Infinity : lines)) timer = setTimeout(read);
        else if (following) timer = setTimeout(read, lines ? pause_ms : tailPause);
      } catch (thrown) {
        if (stop.signal.aborted) return;
        set((before) => ({ logs: before.logs, problem: problemOf(thrown) }));
        timer = setTimeout(read, retryPause);
      }
    };
    if (following || loaded.current.length === 0) void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [lines, following]);
  return state;
}

const format = (l: LogLine, time: (ms: number) => string) => (l.unix_ms ? time(l.unix_ms) + " " : "") + l.text;

function save(name: string, lines: LogLine[]) {
  const url = URL.createObjectURL(new Blob(lines.map((l) => format(l, (ms) => `${day(ms)} ${clock(ms)}`) + "\n"), { type: "text/plain" }));
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

/** Shows the log of the first of the programs, or another one. A read-only page gets only a short tail. */
export function LogsPanel(p: { member: string; programs: string[]; readOnly: boolean }) {
  const [lines, setLines] = useState(firstLines);
  const [following, follow] = useState(true);
  const [chosen, choose] = useState("");
  const [query, setQuery] = useState("");
  const [download, setDownload] = useState<{ busy?: boolean; problem?: Problem }>({});
  const { logs, problem } = useLogs(p.member, p.readOnly ? undefined : lines, following);
  const log = logs.find((l) => l.name === chosen) ?? logs.find((l) => p.programs.includes(l.name)) ?? logs[0];
  const found = useMemo(() => (log?.lines ?? []).filter((l) => l.text.toLowerCase().includes(query.toLowerCase())), [log?.lines, query]);
  const text = useMemo(() => found.map((l) => format(l, clock)).join("\n"), [found]);

  async function saveAll(name: string) {
    setDownload({ busy: true });
    try {
      let all = logs;
      if (!p.readOnly) {
        all = [];
        do all = (await readMore(p.member, maxLines, all)).logs;
        while (incomplete(all.filter((l) => l.name === name), maxLines));
      }
      save(`${p.member}-${name}.log`, all.find((l) => l.name === name)?.lines ?? []);
      setDownload({});
    } catch (thrown) {
      setDownload({ problem: problemOf(thrown) });
    }
  }

  const trouble = download.problem ?? problem;
  return (
    <Panel name="logs" title="Logs" source={log && `${query ? `${found.length} of the` : "The"} last ${count(log.lines.length, "line")}.`}>
      {trouble && <Trouble problem={trouble} />}
      {log && (
        <div class="filters">
          <select aria-label="Log" value={log.name} onChange={(e) => choose(e.currentTarget.value)}>
            {logs.map((l) => (
              <option key={l.name}>{l.name}</option>
            ))}
          </select>
          <input type="search" aria-label="Search the log" placeholder="Search" value={query} onInput={(e) => setQuery(e.currentTarget.value)} />
          <label class="inline">
            <input type="checkbox" checked={following} onChange={(e) => follow(e.currentTarget.checked)} /> Follow
          </label>
          {!p.readOnly && lines < maxLines && <button onClick={() => setLines(maxLines)}>Load older lines</button>}
          <button onClick={() => download.busy || saveAll(log.name)} aria-busy={download.busy}>
            {download.busy ? "Downloading…" : "Download"}
          </button>
        </div>
      )}
      {text ? (
        <div class="log" tabIndex={0} role="group" aria-label={`Log of ${log!.name}`}>
          <pre>{text}</pre>
        </div>
      ) : (
        !trouble && <p class="empty">{!log ? "Loading…" : (log.unread ?? (log.lines.length ? "No line matches the search." : "The log is empty."))}</p>
      )}
    </Panel>
  );
}
