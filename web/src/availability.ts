// What the view of availability and objectives reads, and what it says about the counts.

import type { AvailabilityList, Caveats, ObjectiveSetting, ObjectiveTrial, TrafficPeaks } from "./api";
import { exact, NONE, parseTime, plural, span, when } from "./format";
import { groupValue, scopeOf } from "./members";
import type { Path } from "./need";
import { withParams } from "./routes";

const DAY_SECONDS = 86_400;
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

/** The range of a query: the local days from since up to and including until, or else a month. */
export function rangeOf(query: URLSearchParams, now: number): { since: string; until: string } {
  const since = midnight(query.get("since"));
  if (since) return { since, until: midnight(query.get("until"), 1) };
  const month = midnight(query.get("month")) ? query.get("month") : (months(now)[0] ?? "");
  return { since: midnight(month), until: midnight(month, 0, 1) };
}

export const availabilityPath = (query: URLSearchParams, now: number): Path<AvailabilityList> =>
  withParams("/v1/availability", { ...rangeOf(query, now), ...scopeOf(query) });

export const peaksPath = (query: URLSearchParams, now: number): Path<TrafficPeaks> =>
  withParams("/v1/traffic/peaks", rangeOf(query, now));

/** The fields of the form that sets an objective. They are also keys of the view's query. */
export type Draft = Record<"of" | "name" | "target" | "ms" | "days", string>;

export function draftOf(query: URLSearchParams): Draft {
  const get = (key: keyof Draft): string => query.get(key) ?? "";
  return { of: get("of"), name: get("name"), target: get("target"), ms: get("ms"), days: get("days") || "30" };
}

export function settingOf(draft: Draft): ObjectiveSetting {
  return {
    group: groupValue(draft.of),
    name: draft.name,
    target: Number(draft.target),
    latency_seconds: Number(draft.ms) / 1000,
    window_seconds: Math.round(Number(draft.days) * DAY_SECONDS),
  };
}

/** The trial that a query asks for, if it has a target. */
export function trialPath(query: URLSearchParams): Path<ObjectiveTrial> | undefined {
  if (!query.get("target")) return undefined;
  const params = Object.entries(settingOf(draftOf(query))).map(([key, value]) => [key, String(value)]);
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return withParams("/v1/objectives/trial", { ...Object.fromEntries(params), time_zone: zone });
}

/** Rounded down, so that a missed target never looks met. */
export const goodShare = (requests: number, bad: number): string =>
  requests > 0 ? `${Math.floor((1e5 * (requests - bad)) / requests) / 1000} %` : NONE;

const about = (isEstimate: boolean | undefined): string => (isEstimate ? "about " : "");

export const unreportedTime = (seconds: number, caveats: Caveats = {}): string =>
  seconds > 0 ? about(caveats.unreported_estimated) + span(seconds * 1000) : "0";

/** Returns sentences about some counts. bad is the number of failed and slow requests. */
export function caveatNotes(c: Caveats = {}, requests: number, bad: number, now: number): string[] {
  const at = (time: string | undefined): string => when(parseTime(time) ?? 0, now);
  const notes: string[] = [];
  if (c.lacks) notes.push(`It does not cover ${c.lacks}. Set an objective there.`);
  if (c.data_since) notes.push(`The counts begin at ${at(c.data_since)}.`);
  if (c.utc_days) notes.push("Only whole UTC days are kept of the start of this range.");
  if (c.backend_4xx) {
    const count = about(c.backend_4xx_estimated) + exact(c.backend_4xx);
    const without = goodShare(requests, bad - c.backend_4xx);
    notes.push(
      `Of the failed requests, ${count} had a backend's 4xx that the gateway turned into 500. If those counted as good, ${without} would be.`,
    );
  }
  if (c.untimed) {
    const served = plural(c.untimed, "request");
    notes.push(
      `The latency can be judged only from ${at(c.timed_since)} on. Before that, other gateways than a stock KrakenD served ${served}, which count as quick.`,
    );
  }
  if (c.maybe_slow) {
    notes.push(
      `Up to ${exact(c.maybe_slow)} more can have been slow, because KrakenD does not time incomplete responses apart from others.`,
    );
  }
  return notes;
}
