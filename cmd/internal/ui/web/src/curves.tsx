// Charts of a rollout over time: its progress against the rehearsal, and its metrics.
import { useMemo, useState } from "preact/hooks";
import type { Frame } from "./frames";
import { Panel, Sign } from "./parts";
import { type Line, Plot } from "./plot";
import { useAnswer } from "./server";
import type { Band, Curves, Point, Rollout, Spread } from "./types";
import { count, number } from "./words";

export function CurvePanels(p: { frame: Frame; rollout: Rollout; living: boolean }) {
  const r = p.rollout;
  const { value } = useAnswer<Curves>(`rollouts/${r.id}/curves`, p.living ? 1500 : 0);
  const curves = value?.rollout === r.id ? value : undefined;
  const times = useMemo(() => curves?.points.map((point) => Date.parse(point.time)) ?? [], [curves]);
  const past = times.filter((t) => t <= p.frame.now).length;
  return useMemo(() => {
    const points = curves?.points.slice(0, past) ?? [];
    const seconds = times.slice(0, past).map((t) => (t - Date.parse(curves!.began)) / 1000);
    return (
      <>
        <Progress rollout={r} points={points} seconds={seconds} curves={curves} seenBy={p.frame.head.seen_by} />
        <Metrics rollout={r} points={points} seconds={seconds} />
      </>
    );
  }, [curves, past, r.robots, JSON.stringify(r.metrics), p.frame.head.seen_by]);
}

function Progress(p: { rollout: Rollout; points: Point[]; seconds: number[]; curves?: Curves; seenBy: string }) {
  const { rollout: r, points } = p;
  const forecast = p.curves?.forecast;
  // The rehearsal's times count from curves.rehearsed. Its last value holds from then on.
  const shift = p.curves?.rehearsed ? (Date.parse(p.curves.rehearsed) - Date.parse(p.curves.began)) / 1000 : 0;
  const bands = forecast?.points.map((b) => ({ ...b, seconds: b.seconds + shift })) ?? [];
  const seconds = [...new Set([...p.seconds, ...bands.map((b) => b.seconds)])].sort((a, b) => a - b);
  const real = (of: (point: Point) => number) => along(seconds, p.seconds, points.map(of), false);
  const expected = (of: (b: Band) => number) => along(seconds, bands.map((b) => b.seconds), bands.map((b) => of(b) * r.robots), true);
  const lines: Line[] = [
    { kind: "fetched", label: "downloaded", values: real((x) => x.fetched) },
    { kind: "new", label: `updated to ${r.to}`, values: real((x) => x.run) },
  ];
  if (forecast) lines.unshift({ kind: "forecast", label: "forecast", values: expected((b) => b.median), low: expected((b) => b.low), high: expected((b) => b.high) });
  const source = forecast
    ? `Number of robots, as seen by ${p.seenBy}. The band shows the 10th to 90th percentile of ${count(forecast.runs, "simulated run")}.`
    : `Number of robots, as seen by ${p.seenBy}. To add a forecast, run "netsim rehearse --forecast FILE" and then "starling ui --forecast FILE".`;
  const last = points.at(-1);
  return (
    <Panel name="progress" title="Progress" source={source}>
      {points.length > 1 || forecast ? (
        <Plot about={`Robots over time: ${last?.fetched ?? 0} downloaded, ${last?.run ?? 0} of ${r.robots} updated`} seconds={seconds} lines={lines} top={Math.max(1, r.robots)} height={190} />
      ) : (
        <p class="empty">{r.final ? "This rollout ended before the page started collecting data." : "No data yet."}</p>
      )}
    </Panel>
  );
}

/**
 * Resamples values at the wanted times, using the last known value, or linear interpolation if
 * between is set. Times after the last sample yield null, unless between is set.
 */
function along(wanted: number[], times: number[], values: number[], between: boolean): (number | null)[] {
  let i = -1;
  return wanted.map((t) => {
    while (times[i + 1]! <= t) i++;
    if (i < 0) return null;
    if (i === times.length - 1) return between || t === times[i] ? values[i]! : null;
    return values[i]! + (between ? ((values[i + 1]! - values[i]!) * (t - times[i]!)) / (times[i + 1]! - times[i]!) : 0);
  });
}

function Metrics(p: { rollout: Rollout; points: Point[]; seconds: number[] }) {
  const r = p.rollout;
  const [chosen, choose] = useState("");
  const watched = r.metrics.map((m) => m.name);
  const others = [...new Set(p.points.flatMap((x) => Object.keys(x.metrics ?? {})))].filter((name) => !watched.includes(name)).sort();
  const extra = others.includes(chosen) ? chosen : watched.length ? "" : (others[0] ?? "");
  return (
    <Panel name="metrics" title={`Metrics: ${r.to} vs. other releases`} source="Median and range of the latest values that robots reported. The rollout's metric check uses separate samples.">
      {watched.length + others.length === 0 && <p class="empty">No robot has reported a metric. To list a robot's metrics, run: starling metrics</p>}
      {[...watched, ...(extra ? [extra] : [])].map((name) => (
        <Metric key={name} name={name} {...p} />
      ))}
      {others.length > 0 && (
        <label class="inline">
          {watched.length ? "Additional metric" : "Metric"}
          <select value={extra} onChange={(e) => choose(e.currentTarget.value)}>
            {watched.length > 0 && <option value="">none</option>}
            {others.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
    </Panel>
  );
}

function Metric(p: { name: string; rollout: Rollout; points: Point[]; seconds: number[] }) {
  const rule = p.rollout.metrics.find((m) => m.name === p.name);
  const line = (kind: "new" | "others", who: string): Line => {
    const all = p.points.map((x) => x.metrics?.[p.name]?.[kind]);
    const of = (part: keyof Spread) => all.map((s) => s?.[part] ?? null);
    const now = all.at(-1);
    return { kind, label: now ? `${count(now.robots, "robot")} ${who}: ${number(now.median)}` : `no data ${who}`, values: of("median"), low: of("low"), high: of("high") };
  };
  const lines = [line("new", `on ${p.rollout.to}`), line("others", "on other releases")];
  return (
    <div class="metric">
      <h3>
        {p.name}{" "}
        <span class="faint">{rule ? `allowed ${rule.limit_permille < 0 ? "decrease" : "increase"}: ${Math.abs(rule.limit_permille) / 10}%` : "not checked by this rollout"}</span>
      </h3>
      {rule?.finding && (
        <p>
          {rule.holds && <Sign mark="failed" label="holds the rollout" />} {rule.finding}
        </p>
      )}
      {lines.some((l) => l.values.filter((v) => v !== null).length > 1) ? (
        <Plot about={`${p.name}: ${lines.map((l) => l.label).join("; ")}`} seconds={p.seconds} lines={lines} height={130} />
      ) : (
        <p class="empty">Not enough values yet.</p>
      )}
    </div>
  );
}
