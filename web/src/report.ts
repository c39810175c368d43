// What the report of availability and objectives says about its counts.

import type { Caveats, Outage } from "./api";
import { figure, type Figure, type Unit, write } from "./figure";
import { exact, NONE, parseTime, plural, span, when } from "./format";

/** The latencies in ms by which the manager can judge. They are the bounds of a stock KrakenD's buckets. */
export const LATENCIES = [
  10, 20, 50, 75, 100, 125, 150, 175, 200, 250, 300, 350, 500, 750, 1000, 1500, 2000, 3500, 5000, 10_000,
];

const isMidnight = (d: Date): boolean => d.getHours() + d.getMinutes() + d.getSeconds() === 0;
const dateOf = (d: Date): string => d.toLocaleDateString("en", { dateStyle: "medium" });

/** States a range with its year, so that a reader sees whether the last day is in it. */
export function rangeText(since: string, until: string): string {
  const [from, to] = [new Date(since), new Date(until)];
  const moment = (d: Date): string => `${dateOf(d)} ${d.toTimeString().slice(0, 5)}`;
  const start = isMidnight(from) ? dateOf(from) : moment(from);
  return isMidnight(to)
    ? `${start} up to and including ${dateOf(new Date(to.getTime() - 1))}`
    : `${start} to ${moment(to)}`;
}

/** Writes a time in outage to the second, because a report must not round it away. */
export function outageTime(seconds = 0): string {
  const units = [
    [Math.floor(seconds / 3600), "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ];
  return units.flatMap(([n, unit]) => (n ? `${n}\u00a0${unit}` : [])).join(" ") || "0";
}

/** Writes an outage with its planned and its doubtful part. Its ends are those of export intervals. */
export function outageText(o: Outage | undefined): string {
  const part = (seconds: number | undefined, words: string): string[] =>
    seconds ? [seconds === o?.seconds ? words : `${outageTime(seconds)} ${words}`] : [];
  const parts = [
    ...part(o?.planned_seconds, "planned"),
    ...part(o?.silent_seconds, "perhaps only telemetry"),
    ...part(o?.optional_seconds, "at optional endpoints"),
  ];
  return about(Boolean(o?.seconds)) + outageTime(o?.seconds) + (parts.length > 0 ? ` (${parts.join(", ")})` : "");
}

export const unplanned = (o: Outage | undefined): number => (o ? o.seconds - o.planned_seconds : 0);

/** Rounded down, so that a missed target never looks met. */
export const goodShare = (requests: number, bad: number): string =>
  requests > 0 ? `${Math.floor((1e5 * (requests - bad)) / requests) / 1000} %` : NONE;

const about = (isEstimate: boolean | undefined): string => (isEstimate ? "about " : "");

const UNREPORTED: Unit = { name: "s", write: (s) => (s > 0 ? span(s * 1000) : "0") };

export const unreportedOf = (seconds: number, caveats: Caveats = {}): Figure =>
  figure(UNREPORTED, seconds, seconds > 0 && Boolean(caveats.unreported_estimated) && "about");

export const unreportedTime = (seconds: number, caveats?: Caveats): string => write(unreportedOf(seconds, caveats));

/** Returns sentences about some counts. bad is the number of failed and slow requests. */
export function caveatNotes(c: Caveats = {}, requests: number, bad: number, now: number): string[] {
  const at = (time: string | undefined): string => when(parseTime(time) ?? 0, now);
  const notes: string[] = [];
  if (c.lacks) notes.push(`It does not cover ${c.lacks}. Set an objective there.`);
  if (c.data_since) notes.push(`The counts begin at ${at(c.data_since)}.`);
  if (c.utc_days)
    notes.push("Only whole UTC days are kept of the start of this range, so its ends have moved to the nearest ones.");
  if (c.manager_absent_seconds) {
    notes.push(
      `The manager was absent for ${span(c.manager_absent_seconds * 1000)}, and no later export has made up for that.`,
    );
  }
  if (c.lost_seconds) notes.push(`A restore or damage has lost the counts of ${span(c.lost_seconds * 1000)}.`);
  if (c.unstored_seconds) {
    notes.push(
      `The manager's disk was full for ${span(c.unstored_seconds * 1000)}, and no later export has made up for that.`,
    );
  }
  if (c.spread_seconds && bad > 0) {
    notes.push(
      `The requests of ${span(c.spread_seconds * 1000)} without the manager are counted but spread evenly, so the time in outage can lack an outage among them.`,
    );
  }
  if (c.planned) notes.push(`It leaves out ${plural(c.planned, "bad request")} of planned harm.`);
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
