// The traffic of an incident, with the time from its start to its end shaded.

import { useMemo, useState } from "preact/hooks";
import type { Incident, IncidentChart, IncidentPoint } from "../api";
import { rate, seconds, when } from "../format";
import { periodOf } from "../health";
import { navigate } from "../navigate";
import { withWindow } from "../routes";
import type { Store } from "../store";
import { Chart, LATENCY_LINES } from "./charts";
import { type Line, Plot } from "./plot";

const RATES: readonly Line[] = [{ label: "served", stroke: "ok", fill: "ok-fill" }, { label: "not served", stroke: "error", fill: "error-fill" }];
const LATENCIES = LATENCY_LINES.slice(1);

/** The columns of both charts. A step without a point is a gap. */
function columnsOf({ points, step }: IncidentChart) {
  const byTime = new Map((points ?? []).map((p) => [Date.parse(p.time) / 1000, p]));
  const [from, to] = [Math.min(...byTime.keys()), Math.max(...byTime.keys())];
  const time = Array.from({ length: (to - from) / step + 1 }, (_, n) => from + n * step);
  const at = time.map((t) => byTime.get(t));
  const column = (value: (p: IncidentPoint) => number | undefined) => at.map((p) => (p && value(p)) ?? null);
  return { from, to, at, rates: [time, column(served), column((p) => p.requests)], latencies: [time, column((p) => p.p95), column((p) => p.p50)] };
}

const served = (p: IncidentPoint): number => p.requests - (p.failures ?? 0);
const legend = (lines: readonly Line[], ...values: string[]) => lines.map((line, n) => ({ line, value: values[n] ?? "" }));

export function IncidentCharts({ store, incident, chart }: { store: Store; incident: Incident; chart: IncidentChart }) {
  const [hover, setHover] = useState<number>();
  const { from, to, at, rates, latencies } = useMemo(() => columnsOf(chart), [chart]);
  const p = at.at(hover ?? -1);
  const shared = {
    from, to: to + chart.step, marks: [], periods: [periodOf(incident)], withTimes: true, onHover: setHover, onReset: () => {},
    onZoom: (start: number, end: number) => navigate(store, `/${withWindow(new URLSearchParams(), { kind: "fixed", from: start, to: end })}`),
  };
  return (
    <section class="charts" aria-labelledby="charts-title">
      <header class="bar">
        <h2 id="charts-title">Traffic of {chart.scope}</h2>
        <span class="cursor-time">{p && `values of ${when(Date.parse(p.time), Date.now(), true)}`}</span>
      </header>
      <Chart title="Requests" legend={legend(RATES, rate(p && served(p)), rate(p && (p.failures ?? 0)))}>
        <Plot {...shared} testid="chart-rps" label="Requests per second, served and not served" lines={RATES} columns={rates} stacked atLeast={1} format={rate} height={160} />
      </Chart>
      <Chart title="Latency" legend={legend(LATENCIES, seconds(p?.p95), seconds(p?.p50))}>
        <Plot {...shared} testid="chart-latency" label="Latency" lines={LATENCIES} columns={latencies} atLeast={0.001} format={seconds} height={120} />
      </Chart>
    </section>
  );
}
