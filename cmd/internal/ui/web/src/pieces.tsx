// The heat map of which robot has which pieces of the image.
import { useContext, useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Frame } from "./frames";
import { type Choose, Panel, saidBetween } from "./parts";
import { colour, ThemeNow } from "./theme";
import type { Rollout } from "./types";
import { ago, count, plain } from "./words";

const columns = 64;
// Rows are labelled if there are at most this many robots.
const namedRows = 24;

export function PiecesPanel(p: { frame: Frame; rollout: Rollout; choose: Choose }) {
  const { frame, rollout: r } = p;
  const canvas = useRef<HTMLCanvasElement>(null);
  const theme = useContext(ThemeNow);
  const [pointed, point] = useState<number>();
  const rows = useMemo(
    () =>
      frame.members
        .filter((m) => m.robot)
        .map((m) => ({ member: m, parts: m.own && (m.own.pieces.find((x) => x.component === r.component && x.version === r.to)?.parts || "0") })),
    [frame.members, r.component, r.to],
  );
  const picture = rows.map((row) => row.parts ?? "?").join();
  const colours = useMemo(() => ({ none: colour("line"), all: colour("busy"), unknown: colour("faint") }), [theme]);
  useEffect(() => {
    const pen = canvas.current!.getContext("2d")!;
    pen.clearRect(0, 0, columns, rows.length);
    rows.forEach(({ parts }, y) => {
      const fill = (style: string, alpha: number, x: number, width: number) => {
        Object.assign(pen, { fillStyle: style, globalAlpha: alpha }).fillRect(x, y, width, 1);
      };
      if (!parts) return [0, 2, 4].forEach((x) => fill(colours.unknown, 1, x, 1));
      fill(colours.none, 1, 0, columns);
      for (const { 0: run, index } of parts.matchAll(/([1-9])\1*/g)) {
        const [from, to] = [index, index + run.length].map((i) => Math.round((i * columns) / parts.length)) as [number, number];
        fill(colours.all, Number(run[0]) / 9, from, to - from);
      }
    });
  }, [picture, colours]);
  const whole = rows.filter((row) => /^9+$/.test(row.parts ?? "")).length;
  const said = saidBetween(rows.map((row) => row.member));
  const rowAt = (e: MouseEvent) => Math.min(rows.length - 1, Math.max(0, Math.floor((e.offsetY / canvas.current!.clientHeight) * rows.length)));
  const at = pointed === undefined ? undefined : rows[pointed];
  const summary = `${whole} of ${count(rows.length, "robot")} reported a complete download of ${r.to}`;
  return (
    <Panel name="pieces" title="Downloaded pieces" source={said.n ? `Each row shows one robot's image from start to end. Reported by ${count(said.n, "robot")} (oldest report: ${ago(frame.now, said.oldest)}).` : "No robot has reported its download progress."}>
      <div class="heat">
        {rows.length <= namedRows && (
          <div aria-hidden="true">
            {rows.map((row) => (
              <div key={row.member.name}>{row.member.name}</div>
            ))}
          </div>
        )}
        <canvas
          ref={canvas}
          class={rows.length <= namedRows ? "ruled" : undefined}
          width={columns}
          height={Math.max(1, rows.length)}
          style={{ height: rows.length * (rows.length <= namedRows ? 16 : Math.max(1, Math.floor(260 / rows.length))) + "px" }}
          role="img"
          aria-label={summary}
          onMouseMove={(e) => point(rowAt(e))}
          onMouseLeave={() => point(undefined)}
          onClick={(e) => rows.length && p.choose(rows[rowAt(e)]!.member.name)}
        />
      </div>
      <ul class="legend">
        <li><i class="key block has" /> verified</li>
        <li><i class="key block" /> missing</li>
        {rows.some((row) => !row.parts) && <li><i class="key untold" /> no report</li>}
        <li>{at ? `${at.member.name} ${plain(at.member.text)}` : summary}</li>
      </ul>
    </Panel>
  );
}
