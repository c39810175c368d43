// The three charts on one time axis: requests by what became of them, the share that failed, and
// latency. Each legend has the step under the cursor, or else the whole range.

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { extent, needsLog } from "../axis";
import { markOf, marksScope } from "../deploys";
import type { Exemplar } from "../exemplars";
import { COUNT, figure, quantile, write } from "../figure";
import { between, clock, exact, ratio, seconds, short, span, when } from "../format";
import { SAME_TIME, traceHref } from "../links";
import type { Scope, Search } from "../search";
import { managerNow, type Store, useEvents, useStore } from "../store";
import { type Counts, KINDS, nameOfResult, shareOf, type Step } from "../traffic";
import { plain } from "../words";
import { useMedia, WALL } from "./media";
import { type Dot, type Line, type Mark, Plot, PLOT_INSET, type PlotProps } from "./plot";

const BEFORE: Line = { label: "before", stroke: "before", width: 1 };
const COUNT_LINES: readonly Line[] = [...KINDS.map((kind) => ({ label: nameOfResult(kind), stroke: kind, bar: true })), BEFORE];
const FAILED: Line = { label: "failed", stroke: "failed", bar: true };
const FAILED_LINES = [FAILED, BEFORE];
/** The legend has these only if they occur. */
const RARE = ["abandoned", "client_error"];
const QUANTILES = ["p99", "p95", "p50"] as const;
const LATENCY_LINES: readonly Line[] = QUANTILES.map((q) => ({ label: q, stroke: q, ...(q === "p50" ? { dash: [4, 3] } : {}) }));

/** What the charts of a total and those of a grouping share. */
export interface FrameProps extends Pick<PlotProps, "periods" | "selected" | "onSelect" | "onReset"> {
  store: Store;
  /** The filters of its traffic, with groups in place of services. */
  filters: Scope;
  /** Selects the services whose events are marked, if those are fewer than its filters allow. */
  marked?: Search;
  title: ComponentChildren;
  noun: string;
  choice?: ComponentChildren;
}

export interface ChartsProps extends FrameProps {
  steps: readonly Step[];
  total: Counts;
  /** The range that is compared. */
  before?: { steps: readonly Step[]; total: Counts } | undefined;
  exemplars?: readonly Exemplar[] | undefined;
}

/** The time axis of some steps. */
export const axisOf = (steps: readonly Step[]) => ({ steps, from: steps[0]?.from ?? 0, to: steps.at(-1)?.to ?? 0 });
export const middleOf = (s: Step): number => (s.from + s.to) / 2;
export const stepLength = (steps: readonly Step[]): string => span(1000 * Math.max(0, ...steps.map((s) => s.to - s.from)));
export const countTick = (n: number): string => (Number.isInteger(n) ? short(n) : "");

/** step is the one under the cursor. */
export function ChartsHeader({ title, choice, steps, step }: Pick<ChartsProps, "title" | "choice" | "steps"> & { step: Step | undefined }) {
  const { from, to } = step ?? axisOf(steps);
  return (
    <header class="bar">
      <h2 id="charts-title">{title}</h2>
      {choice}
      <span class="aside hint">Drag over a spike, or mark it with Shift and the arrow keys, to see what is different.{steps.some((s) => s.partial) && " Hatched steps are not complete."}</span>
      <span class="cursor-time" data-testid="cursor-time">{between(from * 1000, to * 1000, Date.now())}{step?.partial && ", not complete"}</span>
    </header>
  );
}

export function Charts({ store, filters, marked = filters, title, noun, choice, steps, total, before, exemplars, ...selection }: ChartsProps) {
  const [hover, setHover] = useState<number>();
  const axis = axisOf(steps);
  const columns = useMemo(() => {
    const [time, shift] = [steps.map(middleOf), axis.from - (before?.steps[0]?.from ?? 0)];
    const earlier = time.map((t) => before?.steps.find((b) => b.to > t - shift));
    // An earlier step can have another length.
    const requestsThen = steps.map((s, i) => (earlier[i] ? (earlier[i].requests * (s.to - s.from)) / (earlier[i].to - earlier[i].from) : null));
    const stacked = KINDS.map((_, k) => steps.map((s) => KINDS.slice(0, k + 1).reduce((sum, kind) => sum + Math.max(0, s[kind]), 0)));
    return {
      earlier,
      counts: [time, ...stacked, requestsThen],
      failed: [time, steps.map((s) => shareOf(s, "failed")), earlier.map((b) => (b ? shareOf(b, "failed") : null))],
      latency: [time, ...QUANTILES.map((q) => steps.map((s) => s.latency?.[q] ?? null))],
    };
  }, [steps, before]);
  const dots = useMemo(() => (exemplars ?? []).map(dotOf), [exemplars]);
  const marks = useMarks(store, axis, marked);
  const scale = useMedia(WALL) ? 1.75 : 1;
  const step = steps[hover ?? -1];
  const [at, earlier] = step ? [step, columns.earlier[hover ?? -1]] : [total, before?.total];
  const length = stepLength(steps);
  const shared = { ...axis, ...selection, marks, onHover: setHover };
  const kinds = KINDS.filter((kind) => !RARE.includes(kind) || total[kind] > 0).map((kind) => ({ line: { label: nameOfResult(kind), stroke: kind }, value: write(figure(COUNT, Math.max(0, at[kind]), at.certainty)) }));
  const quantiles = QUANTILES.map((q) => ({ line: { label: q, stroke: q }, value: quantile(at.latency, q) }));
  const compared = (value: (c: Counts) => string) => (earlier ? [{ line: BEFORE, value: value(earlier) }] : []);
  return (
    <section class="charts" aria-labelledby="charts-title">
      <ChartsHeader title={title} choice={choice} steps={steps} step={step} />
      <Chart title={`${noun}, in steps of ${length}`} above={<Marks marks={marks} {...axis} />} legend={[...kinds.reverse(), ...compared((c) => write(figure(COUNT, c.requests, c.certainty)))]}>
        <Plot
          {...shared} testid="chart-requests" label={`${noun} in steps of ${length}: ${exact(total.requests)} in all`} lines={COUNT_LINES} columns={columns.counts}
          atLeast={4} format={countTick} height={120 * scale}
        />
      </Chart>
      <Chart title="Share" legend={[{ line: FAILED, value: ratio(shareOf(at, "failed")) }, ...compared((c) => ratio(shareOf(c, "failed")))]}>
        <Plot {...shared} testid="chart-failed" label={`The share that failed: ${ratio(shareOf(total, "failed"))}`} lines={FAILED_LINES} columns={columns.failed} atLeast={0.01} format={ratio} height={72 * scale} />
      </Chart>
      <Chart title="Latency" legend={[...quantiles, ...(dots.length > 0 ? [{ line: { label: "one request", stroke: "exemplar" }, value: "" }] : [])]}>
        <Plot
          {...shared} testid="chart-latency" label={`Latency: p95 ${quantile(total.latency, "p95")}`} lines={LATENCY_LINES} columns={columns.latency} dots={dots} withTimes
          log={needsLog(extent([...columns.latency.slice(1), dots.map((d) => d.value)]))} atLeast={0.001} format={seconds} height={120 * scale}
        />
      </Chart>
    </section>
  );
}

/** An exemplar as a point that leads to its trace. */
function dotOf(e: Exemplar): Dot {
  return { time: e.time, value: e.value, href: traceHref({ trace_id: e.trace }, SAME_TIME), failed: e.failed, label: `${e.name}, ${seconds(e.value)} at ${clock(e.time * 1000, true)}${e.failed ? ", failed" : ""}: open its trace` };
}

export function Chart({ title, legend, above, children }: { title: string; legend: readonly { line: Line; value: string }[]; above?: ComponentChildren; children: ComponentChildren }) {
  return (
    <figure class="chart">
      <div class="plotbox">
        {above}
        {children}
      </div>
      <figcaption>
        <table>
          <caption>{title}</caption>
          <tbody>
            {legend.map(({ line, value }) => (
              <tr key={line.label}>
                <th scope="row"><span class={`swatch swatch-${line.stroke}`} aria-hidden="true" />{line.label}</th>
                <td data-line={line.label}>{value}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </figcaption>
    </figure>
  );
}

/** Events drawn as lines: what changes the fleet. At most MOST_MARKS, the newest. */
const MARKED = /^(rollout|node|license|revision|group)\.|^deploy\.(started|restarted|failed)$|^backend\.deployed$/;
const MOST_MARKS = 60;

/** A chart of one service has only its own marks. In any other, a label names its service if there are several. */
export function useMarks(store: Store, { from, to }: { from: number; to: number }, filters: Search): Mark[] {
  const events = useEvents(store, { from, to });
  const nodes = useStore(store, (s) => s.overview?.nodes);
  return useMemo(() => {
    const [names, now] = [new Map((nodes ?? []).map((n) => [n.id, n.name || n.id])), managerNow(store.state, Date.now())];
    const { isOwn, hasSeveral } = marksScope(nodes ?? [], filters);
    const marked = events.filter((e) => MARKED.test(e.kind) && isOwn(e)).slice(0, MOST_MARKS);
    return marked.map((e) => ({ id: e.id, time: Date.parse(e.time) / 1000, words: `${when(Date.parse(e.time), now)} ${plain(e.message, names)}`, ...markOf(e, hasSeveral) }));
  }, [events, nodes?.length, JSON.stringify(filters)]);
}

/** Of two labels within this part of a chart, only the later one is drawn. */
const LABEL_ROOM = 0.15;

/** Small flags over the charts, one for each marked event, that say and link to it. */
export function Marks({ marks, from, to }: { marks: readonly Mark[]; from: number; to: number }) {
  const hasRoom = (m: Mark): boolean => !marks.some((later) => later.label && later.time > m.time && later.time - m.time < LABEL_ROOM * (to - from));
  return (
    <div class="marks" style={{ marginLeft: `${PLOT_INSET.left}px`, marginRight: `${PLOT_INSET.right}px` }}>
      {marks.map((m) => (
        <a key={m.id} class={m.time > (from + to) / 2 ? "mark mark-late" : "mark"} href={m.href ?? `/events?id=${m.id}`} aria-label={m.words} style={{ left: `${(100 * (m.time - from)) / (to - from)}%` }}>
          {m.label && hasRoom(m) && <span class="mark-label" data-testid="mark-label">{m.label}</span>}
          <span class="tip" role="tooltip">{m.words}</span>
        </a>
      ))}
    </div>
  );
}
