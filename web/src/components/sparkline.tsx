// Lines as small as a word, as columns of a table.

import { useMemo, useRef } from "preact/hooks";
import type { TrafficRow } from "../api";
import { rate, seconds } from "../format";
import { questionOf } from "../question";
import { type Store, useData, useStore } from "../store";
import type { Dimension, Step } from "../traffic";
import { covering, selectorOf, trendNeed, type Trends, trendsOf } from "../trends";
import type { Column } from "./column";

/** The trends of a table by one dimension. The table tells onView which rows it draws. The last trends stay while the next are loading. */
export function useTrends(store: Store, by: Dimension | undefined) {
  const question = questionOf(useStore(store, (s) => s.route));
  const values = useStore(store, (s) => by && s.inView[by]);
  const got = useData(store, by && trendNeed(question, by, values)?.path);
  const last = useRef(got.body);
  if (got.state !== "loading") last.current = got.body;
  const trends = useMemo(() => by && last.current && trendsOf(last.current, by), [by, last.current]);
  const onView = (rows: readonly Partial<TrafficRow>[]): void => {
    if (!by) return;
    const { inView } = store.state;
    store.set({ inView: { ...inView, [by]: covering(inView[by] ?? [], rows.map((row) => selectorOf(row, by))) } });
  };
  return { trends, onView };
}

/** Width and height in pixels. */
const SIZE = { w: 88, h: 20 };

/** What a line draws of a step. undefined leaves a gap. */
type Figure = (s: Step) => number | undefined;

/** The range may cut a step, so counts are drawn as rates. A step that lacks telemetry would look like a fall. */
const rateOf = (s: Step, count: number): number | undefined => (s.lacking ? undefined : count / (s.to - s.from));

const highest = (steps: readonly Step[], figure: Figure): number => steps.reduce((most, s) => Math.max(most, figure(s) ?? 0), 0);

function pathOf(steps: readonly Step[], figure: Figure, top: number): string {
  const dx = (SIZE.w - 2) / Math.max(1, steps.length - 1);
  const points = steps.map(figure).map((v, i) => (v === undefined ? "" : `${(1 + i * dx).toFixed(1)},${(SIZE.h - 1 - Math.min(1, v / (top || 1)) * (SIZE.h - 2)).toFixed(1)}`));
  return points.map((point, i) => point && (points[i - 1] ? `L${point}` : `M${point}h0`)).join("");
}

/** Failures are drawn once they reach this part of the height. Fewer would not rise from the axis. */
const VISIBLE = 0.1;

interface Kind {
  key: string;
  title: string;
  figure: Figure;
  format: (n: number) => string;
  failed?: Figure;
}

/** One line. Without a top that it shares with others, its own peak is the top. */
export function Sparkline({ kind, steps, sharedTop = 0 }: { kind: Kind; steps: readonly Step[]; sharedTop?: number }) {
  if (steps.length === 0) return null;
  const { title, figure, format, failed } = kind;
  const peak = highest(steps, figure);
  return (
    <svg class="spark" width={SIZE.w} height={SIZE.h} role="img">
      <title>{`${title}: up to ${format(peak)}`}</title>
      <path class="spark-zero" d={`M1,${SIZE.h - 0.5}H${SIZE.w - 1}`} />
      <path d={pathOf(steps, figure, sharedTop || peak)} />
      {failed && highest(steps, failed) > VISIBLE * peak && <path class="spark-failed" d={pathOf(steps, failed, sharedTop || peak)} />}
    </svg>
  );
}

function column<T>(kind: Kind, trends: Trends | undefined, keyOf: (row: T) => Partial<TrafficRow>): Column<T> {
  const sharedTop = highest(trends?.peers ?? [], kind.figure);
  const cell = (row: T) => <Sparkline kind={kind} steps={trends?.of(keyOf(row)) ?? []} sharedTop={sharedTop} />;
  return { key: kind.key, label: "", title: kind.title, sort: () => 0, cell };
}

export const REQUESTS: Kind = {
  key: "trend", title: "Rate over time", format: rate, figure: (s) => rateOf(s, s.requests),
  failed: (s) => rateOf(s, s.failed),
};
export const LATENCY: Kind = { key: "p95-trend", title: "p95 over time", format: seconds, figure: (s) => s.latency?.p95 };

export const requestsTrend = <T,>(trends: Trends | undefined, keyOf: (row: T) => Partial<TrafficRow>): Column<T> => column(REQUESTS, trends, keyOf);
