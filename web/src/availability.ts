// What the view of availability and objectives reads.

import type {
  AvailabilityList,
  Objective,
  ObjectiveSetting,
  ObjectiveTrial,
  PeriodBudgetList,
  TrafficPeaks,
} from "./api";
import { groupValue, scopeOf } from "./members";
import type { Path } from "./need";
import { formatLength, withParams } from "./routes";
import { parseDuration } from "./timetext";

/** The store keeps 400 days. */
const MONTHS_KEPT = 14;

/** Returns a month such as 2026-11. month counts from 0, and may lie outside the year. */
function monthName(year: number, month: number): string {
  const first = new Date(year, month, 1);
  return `${first.getFullYear()}-${String(first.getMonth() + 1).padStart(2, "0")}`;
}

/** Lists the months that can have counts, this one first. */
export function months(now: number): string[] {
  const today = new Date(now);
  return Array.from({ length: MONTHS_KEPT }, (_, back) => monthName(today.getFullYear(), today.getMonth() - back));
}

/** Returns the local midnight some days after a date such as 2026-11-30, or the first of a month such as 2026-11. */
function midnight(date: string | null, daysLater = 0, monthsLater = 0): string {
  const [, year, month, day = "1"] = /^(\d{4})-(\d\d)(?:-(\d\d))?$/.exec(date ?? "") ?? [];
  if (!year) return "";
  return new Date(Number(year), Number(month) - 1 + monthsLater, Number(day) + daysLater).toISOString();
}

/** Says why the last day of a query does not count, or returns undefined. */
export function lastDayProblem(query: URLSearchParams): string | undefined {
  const first = midnight(query.get("first"));
  const last = midnight(query.get("last"));
  if (last && !first) return "Choose the first day too.";
  return last && last < first ? "Choose a day that is not before the first." : undefined;
}

/** The range of a query: the local days from first up to and including last, or else a month. */
export function rangeOf(query: URLSearchParams, now: number): { since: string; until: string } {
  const since = midnight(query.get("first"));
  if (since) return { since, until: lastDayProblem(query) ? "" : midnight(query.get("last"), 1) };
  const month = midnight(query.get("month")) ? query.get("month") : (months(now)[0] ?? "");
  return { since: midnight(month), until: midnight(month, 0, 1) };
}

export const localZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone;

export const availabilityPath = (query: URLSearchParams, now: number): Path<AvailabilityList> =>
  withParams("/v1/availability", { ...rangeOf(query, now), ...scopeOf(query), days: "true", time_zone: localZone() });

export const periodPath = (query: URLSearchParams, now: number): Path<PeriodBudgetList> =>
  withParams("/v1/objectives/period", { ...rangeOf(query, now), ...scopeOf(query) });

export const peaksPath = (query: URLSearchParams, now: number): Path<TrafficPeaks> =>
  withParams("/v1/traffic/peaks", rangeOf(query, now));

/** The fields of the form that sets an objective. They are also keys of the view's query. */
export type Draft = Record<"of" | "name" | "target" | "ms" | "window" | "planned", string>;

export function draftOf(query: URLSearchParams): Draft {
  const get = (key: keyof Draft): string => query.get(key) ?? "";
  return {
    of: get("of"),
    name: get("name"),
    target: get("target"),
    ms: get("ms"),
    window: get("window") || `${query.get("days") || 30}d`, // Links of earlier versions have days.
    planned: get("planned"),
  };
}

export function draftOfObjective(o: Objective): Draft {
  return {
    of: o.group,
    name: o.name === "service" ? "" : o.name,
    target: String(o.target),
    ms: o.latency_seconds ? String(Math.round(o.latency_seconds * 1000)) : "",
    window: formatLength(o.window_seconds),
    planned: o.without_planned ? "out" : "",
  };
}

export function settingOf(draft: Draft): ObjectiveSetting {
  return {
    group: groupValue(draft.of),
    name: draft.name,
    target: Number(draft.target),
    latency_seconds: Number(draft.ms) / 1000,
    window_seconds: Math.round(parseDuration(draft.window.trim()) ?? 0),
    ...(draft.planned ? { without_planned: true } : {}),
  };
}

/** The trial that a query asks for, if it has a target. The manager would take a window of 0 for its default. */
export function trialPath(query: URLSearchParams): Path<ObjectiveTrial> | undefined {
  const setting = settingOf(draftOf(query));
  if (!query.get("target") || !setting.window_seconds) return undefined;
  const params = Object.entries(setting).map(([key, value]) => [key, String(value)]);
  return withParams("/v1/objectives/trial", { ...Object.fromEntries(params), time_zone: localZone() });
}
