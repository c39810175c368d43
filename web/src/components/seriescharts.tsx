// The charts with a line for each of the first rows of the table, and one for the rest.

import { useMemo, useState } from "preact/hooks";
import type { TrafficList } from "../api";
import { extent, needsLog } from "../axis";
import { COUNT, figure, quantile, write } from "../figure";
import { and, seconds } from "../format";
import { SAME_TIME, trafficHref } from "../links";
import { type Answer, countsCalls, questionOf, RANKS } from "../question";
import { REST, restDwarfs, type Series, seriesOf } from "../series";
import { type Store, useNaming, useStore } from "../store";
import { narrowed } from "../terms";
import { type Counts, DIMENSIONS, stepsOf } from "../traffic";
import { axisOf, ChartsHeader, countTick, type FrameProps, Marks, middleOf, stepLength, useMarks } from "./charts";
import { Choice, Select } from "./choices";
import { useMedia, WALL } from "./media";
import { type Line, Plot, type PlotProps } from "./plot";

/** Chooses between the total and the grouping, and which rows get a line if not all can. */
export function ChartChoice({ store, hasRest }: { store: Store; hasRest: boolean }) {
  const { rank, tables: [by = []] } = questionOf(useStore(store, (s) => s.route));
  return (
    <>
      <Choice store={store} label="The charts show" name="chart" testid="lines" chosen={rank ?? ""} options={{ "": "Total", [rank ?? "requests"]: `By ${and(by).replace("group", "service")}` }} />
      {rank && (hasRest || rank !== "requests") && <Select store={store} label="Lines for the" name="chart" chosen={rank} options={RANKS} />}
    </>
  );
}

const lineOf = (s: Series, index: number): Line => (s.id === REST ? { label: s.id, stroke: "abandoned", dash: [4, 3] } : { label: s.id, stroke: `series-${index}`, width: 1.5 });

type Figure = (c: Counts) => number | null;

const requests: Figure = (c) => c.requests;
const p95: Figure = (c) => c.latency?.p95 ?? null;
const FAILED = { label: "Failed", of: (c: Counts) => c.failed };
/** The rank by failures counts these. */
const UNSERVED = { label: "Not served", of: (c: Counts) => c.requests - c.served };

export function SeriesCharts({ store, filters, marked = filters, title, noun, choice, answer, ranked, ...selection }: FrameProps & { answer: Answer; ranked: TrafficList }) {
  const [hover, setHover] = useState<number>();
  const naming = useNaming(store);
  const { question } = answer;
  const by = question.tables[0] ?? [];
  const { steps, all, beside, apart } = useMemo(() => {
    const series = seriesOf(ranked, answer.tables[0], by, naming, countsCalls(question));
    const together = restDwarfs(series) ? series.length - 1 : series.length;
    return { steps: stepsOf(ranked, []), all: series, beside: series.slice(0, together), apart: series.slice(together) };
  }, [answer, naming]);
  const axis = axisOf(steps);
  const marks = useMarks(store, axis, marked);
  const scale = useMedia(WALL) ? 1.75 : 1;
  const failures = question.rank === "failures" ? UNSERVED : FAILED;
  const shared = { ...axis, ...selection, marks, onHover: setHover, atLeast: 4, format: countTick };
  return (
    <section class="charts" aria-labelledby="charts-title">
      <ChartsHeader title={title} choice={choice} steps={steps} step={steps[hover ?? -1]} />
      <div class="series">
        <div class="plotbox">
          <Lines {...shared} testid="chart-requests" label={`${noun}, in steps of ${stepLength(steps)}`} series={beside} figure={requests} height={120 * scale} flags />
          {apart[0] && <Lines {...shared} testid="rest-requests" label={`${noun} of the ${apart[0].name}`} series={apart} figure={requests} height={64 * scale} />}
          <Lines {...shared} testid="chart-failed" label={failures.label} series={all} figure={failures.of} height={72 * scale} />
          <Lines {...shared} testid="chart-latency" label="Latency, p95" series={all} figure={p95} atLeast={0.001} format={seconds} height={120 * scale} withTimes />
        </div>
        <div>
          <table data-testid="legend">
            <caption class="sr">The lines of the charts</caption>
            <thead><tr>{[by.map((d) => DIMENSIONS[d]).join(", "), noun, failures.label, "p95"].map((name) => <th key={name} scope="col">{name}</th>)}</tr></thead>
            <tbody>
              {all.map((s, i) => {
                const at = s.steps[hover ?? -1] ?? s.total;
                return (
                  <tr key={s.id}>
                    <th scope="row">
                      <span class={`swatch swatch-${lineOf(s, i).stroke}`} aria-hidden="true" />
                      {s.filter ? <a href={trafficHref(narrowed(question.filters, s.filter), SAME_TIME)}><bdi>{s.name}</bdi></a> : s.name}
                    </th>
                    <td>{write(figure(COUNT, at.requests, at.certainty))}</td>
                    <td>{write(figure(COUNT, failures.of(at), at.certainty))}</td>
                    <td data-value={p95(at)}>{quantile(at.latency, "p95")}</td>
                  </tr>
                );
              })}
            </tbody>
          </table>
          {ranked.unsplit?.map((u) => u.what === "consumer" && <p key={u.text} class="aside below">{u.text}</p>)}
        </div>
      </div>
    </section>
  );
}

function Lines({ series, figure, flags, ...plot }: Omit<PlotProps, "lines" | "columns"> & { series: readonly Series[]; figure: Figure; flags?: boolean }) {
  const lines = useMemo(() => series.map(lineOf), [series.map((s) => s.id).join()]);
  const columns = useMemo(() => [(plot.steps ?? []).map(middleOf), ...series.map((s) => s.steps.map(figure))], [series, figure]);
  return (
    <>
      <h3>{plot.label}</h3>
      {flags && <Marks marks={plot.marks} from={plot.from} to={plot.to} />}
      <Plot {...plot} lines={lines} columns={columns} log={figure === p95 && needsLog(extent(columns.slice(1)))} />
    </>
  );
}
