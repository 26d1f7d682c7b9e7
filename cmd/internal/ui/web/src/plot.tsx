// Lines and bands over the time since a rollout began.
import { useContext, useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import { useWidth } from "./size";
import { colour, ThemeNow } from "./theme";
import { number, span } from "./words";

type Values = (number | null)[];

/**
 * A line, with a band around it if low and high are set. kind selects the colour and the dash
 * pattern, which match the legend keys in the style sheet.
 */
export interface Line {
  label: string;
  kind: "new" | "others" | "fetched" | "forecast";
  values: Values;
  low?: Values;
  high?: Values;
}

const looks = {
  new: { colour: "busy", dash: undefined, width: 2.5 },
  others: { colour: "waiting", dash: [7, 4], width: 2 },
  fetched: { colour: "ink", dash: [2, 3], width: 2 },
  forecast: { colour: "faint", dash: [7, 4], width: 1.5 },
};

const steps = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 43200, 86400, 604800];

export function Plot(p: { about: string; seconds: number[]; lines: Line[]; top?: number; height: number }) {
  const [box, width] = useWidth();
  const theme = useContext(ThemeNow);
  const plot = useRef<uPlot>(undefined);
  const data = (): uPlot.AlignedData => [p.seconds, ...p.lines.flatMap((l) => (l.low && l.high ? [l.values, l.high, l.low] : [l.values]))];
  useEffect(() => {
    const series: uPlot.Series[] = [{}];
    const bands: uPlot.Band[] = [];
    for (const l of p.lines) {
      const look = looks[l.kind];
      const paths = p.top && l.kind !== "forecast" ? uPlot.paths.stepped!({ align: 1 }) : uPlot.paths.linear!();
      series.push({ stroke: colour(look.colour), dash: look.dash?.map((n) => n * devicePixelRatio), width: look.width, points: { show: false }, paths });
      if (l.low) {
        bands.push({ series: [series.length, series.length + 1], fill: colour(look.colour) + "38" });
        series.push(...[0, 1].map(() => ({ stroke: "#0000", points: { show: false } })));
      }
    }
    const axis = { stroke: colour("faint"), grid: { stroke: colour("line"), width: 1 }, ticks: { show: false }, font: "12px system-ui, sans-serif" };
    const made = new uPlot(
      {
        width,
        height: p.height,
        series,
        bands,
        legend: { show: false },
        cursor: { show: false },
        padding: [8, 24, 0, 0],
        scales: { x: { time: false, range: (_, __, last) => [0, Math.max(last ?? 0, 5)] }, y: p.top ? { range: [0, p.top * 1.02] } : {} },
        axes: [
          { ...axis, size: 28, space: 80, incrs: steps, values: (_, all) => all.map(span) },
          { ...axis, size: 52, space: 20, ...(p.top && { incrs: [1, 2, 5, 10, 20, 50, 100, 200, 500] }), values: (_, all) => all.map(number) },
        ],
      },
      data(),
      box.current!,
    );
    plot.current = made;
    return () => made.destroy();
  }, [theme, width, p.top, p.lines.map((l) => l.kind).join()]);
  useEffect(() => plot.current!.setData(data()), [p.seconds]);
  return (
    <figure>
      <div ref={box} class="plot" style={{ height: p.height + "px" }} role="img" aria-label={p.about} />
      <ul class="legend">
        {p.lines.map((l) => (
          <li key={l.kind}>
            <i class={"key " + l.kind} /> {l.label}
          </li>
        ))}
      </ul>
    </figure>
  );
}
