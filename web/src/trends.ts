// Trends: the small lines in the rows of a table. They are read only for the rows in view, in few
// steps, and at most once a step, so a wide fleet does not make them larger. Pure functions.

import type { TrafficList, TrafficRow } from "./api";
import type { Need } from "./need";
import { byOf, type Question, trafficPath } from "./question";
import { lengthOf } from "./routes";
import { joinEndpoint } from "./terms";
import { type Dimension, rowsBy, type Step, stepFor, stepsOf } from "./traffic";

/** The values that select the rows in view, by the dimension of their table. pointed has what the map wants read. */
export type InView = Partial<Record<Dimension | "pointed", readonly string[]>>;

export const TREND_STEPS = 30;
/** Bounds the values of one query. It is more than a table draws at once. */
const MOST_VALUES = 48;
/** The bounds of the pause between two readings, in seconds. */
const PAUSE = { least: 30, most: 600 };

/** The value that selects a row. It is empty if none does. */
export const selectorOf = (row: Partial<TrafficRow>, by: Dimension): string => (by === "endpoint" ? (row.route ? joinEndpoint(row) : "") : String(row[by] ?? ""));

/** Adds the values that are drawn to those that are read. Earlier ones stay while there is room, so rows that swap places cause no query. */
export function covering(read: readonly string[], drawn: readonly string[]): readonly string[] {
  const wanted = drawn.filter(Boolean).slice(0, MOST_VALUES);
  return wanted.every((value) => read.includes(value)) ? read : [...new Set([...wanted, ...read])].slice(0, MOST_VALUES);
}

export function trendNeed({ window, filters }: Question, by: Dimension, values: readonly string[] = []): Need<TrafficList> | undefined {
  if (values.length === 0) return undefined;
  const step = stepFor(lengthOf(window), TREND_STEPS);
  const path = trafficPath(window, { ...filters, by: byOf(filters, [by]), step: `${step}s`, [by === "endpoint" ? "route" : by]: values });
  return { path, every: 1000 * Math.min(PAUSE.most, Math.max(PAUSE.least, step)), costly: true, minor: true };
}

export interface Trends {
  /** The steps of a row, or none if the list lacks it. */
  of: (row: Partial<TrafficRow>) => readonly Step[];
  /** The steps of all rows, if they share a scale. Nodes should be alike, while endpoints and backends differ by orders of magnitude. */
  peers: readonly Step[];
}

export function trendsOf(list: TrafficList, by: Dimension): Trends {
  const keyOf = (row: Partial<TrafficRow>): string => `${by === "endpoint" ? row.group : ""} ${selectorOf(row, by)}`;
  // The gap of one node is no gap of the others.
  const listOf = (node: string | undefined): TrafficList => (node && list.gaps && !list.more_gaps ? { ...list, gaps: list.gaps.filter((g) => !g.node || g.node === node) } : list);
  const steps = new Map([...rowsBy(list, keyOf)].map(([key, rows]) => [key, stepsOf(listOf(rows[0]?.node), rows, by === "backend")]));
  return { of: (row) => steps.get(keyOf(row)) ?? [], peers: by === "node" ? [...steps.values()].flat() : [] };
}
