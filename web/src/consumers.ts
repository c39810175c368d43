// The count by consumer in the shapes that its views draw. Pure functions.

import type { ConsumerList, ConsumerRow } from "./api";
import { parseTime } from "./format";
import { parseRoute, requestsHref, type Window, withWindow } from "./routes";
import type { Search } from "./search";

const DAY = 86_400;
const last = (seconds: number): Window => ({ kind: "live", seconds });

/** Usage is read over a day unless the address names a window. */
export const usageWindow = (w: Window): Window => (w.kind === "live" && w.now ? last(DAY) : w);

/** The kept requests behind a count. The link names the window, because theirs is shorter by default. */
export const keptHref = (search: Search, w: Window): string => `/requests${withWindow(parseRoute(requestsHref(search)).query, usageWindow(w))}`;

export const USAGE_WINDOWS: readonly { window: Window; label: string }[] = [
  { window: last(300), label: "5 min" },
  { window: last(3600), label: "1 h" },
  { window: last(DAY), label: "24 h" },
  { window: last(7 * DAY), label: "7 d" },
  { window: last(30 * DAY), label: "30 d" },
];

/** The choices of consumers, by the API's parameter show. */
export const SHOWS = { all: "All", failing: "Failing", new: "New", quiet: "Gone quiet" } as const;
export type Show = keyof typeof SHOWS;
export const showOf = (q: URLSearchParams): Show => (Object.keys(SHOWS) as Show[]).find((s) => s === q.get("show")) ?? "all";

/** A chart has at most so many steps. The manager rounds them up to those that it keeps. */
const MOST_STEPS = 120;
const STEPS = [10, 30, 60, 300, 900, 3600, 3 * 3600, 6 * 3600, DAY];

export function courseStep(w: Window): number {
  const least = (w.kind === "fixed" ? w.to - w.from : w.seconds) / MOST_STEPS;
  return STEPS.find((step) => step >= least) ?? Math.ceil(least / DAY) * DAY;
}

/**
 * The points of a list with steps: two for each step, at its start and its end, so that counts are
 * drawn as stairs. A step without requests has no row. Times are Unix seconds.
 */
export function courseOf(list: ConsumerList): { time: number; row: ConsumerRow | undefined }[] {
  const [from, to, step] = [(parseTime(list.since) ?? 0) / 1000, (parseTime(list.until) ?? 0) / 1000, list.step ?? 0];
  const rows = new Map((list.rows ?? []).map((r) => [(parseTime(r.time) ?? 0) / 1000, r]));
  if (step <= 0) return [];
  const first = from - (from % Math.min(step, DAY)); // The range may begin within its first step.
  return Array.from({ length: Math.ceil((to - first) / step) }, (_, i) => first + i * step).flatMap((whole) => {
    const start = Math.max(from, whole);
    return [start, Math.min(to, whole + step) - 0.001].map((time) => ({ time, row: rows.get(whole) }));
  });
}
