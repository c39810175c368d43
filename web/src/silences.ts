// What the form of a silence holds, and the requests that follow from it. Pure functions.

import type { Silence, SilenceRepeat, SilenceRequest } from "./api";
import { isSame } from "./form/merge";
import { lineOf, parseMatchers } from "./matchers";
import { localText, parseAhead } from "./timetext";

export const WEEKDAYS = { mon: "Mon", tue: "Tue", wed: "Wed", thu: "Thu", fri: "Fri", sat: "Sat", sun: "Sun" };
const YEAR_MS = 365 * 86_400_000;

export interface Draft {
  matchers: string;
  reason: string;
  /** It is empty for now, and for a silence that has begun. */
  start: string;
  /** It is empty while an edit keeps the end. */
  duration: string;
  repeats: boolean;
  weekdays: string[];
  from: string;
  until: string;
  zone: string;
  /** It declares a silence of over a day as planned work. */
  planned: boolean;
}

export function newDraft(matchers: readonly string[], zone: string): Draft {
  const window = { weekdays: [], from: "02:00", until: "04:00", zone };
  return {
    matchers: matchers.join("\n"),
    reason: "",
    start: "",
    duration: "2h",
    repeats: false,
    planned: false,
    ...window,
  };
}

/** The draft of a stored silence. Nothing in it depends on the clock. */
export function draftOf(s: Silence, ownZone: string): Draft {
  const lines = s.matchers.map((m) => lineOf(m.name, m.op ?? "=", m.value));
  const draft = { ...newDraft(lines, ownZone), reason: s.reason };
  if (!s.repeat)
    return { ...draft, duration: "", start: s.state === "pending" ? localText(Date.parse(s.starts_at)) : "" };
  const { weekdays, from, until, time_zone } = s.repeat;
  return { ...draft, repeats: true, weekdays: weekdays ?? [], from, until, zone: time_zone };
}

export function repeatOf(d: Draft): SilenceRepeat | undefined {
  const weekdays = Object.keys(WEEKDAYS).filter((day) => d.weekdays.includes(day));
  if (!d.repeats || weekdays.length === 0) return undefined;
  return { weekdays, from: d.from, until: d.until, time_zone: d.zone.trim() };
}

export const startOf = (d: Draft, now: number): number => parseAhead(d.start.trim(), now) ?? now;

type Whole = SilenceRequest & Required<Pick<SilenceRequest, "matchers" | "reason">>;

/** The whole request for a draft. */
export function requestOf(d: Draft, now: number): Whole {
  const request = { matchers: parseMatchers(d.matchers), reason: d.reason.trim() };
  const repeat = repeatOf(d);
  if (repeat) return { ...request, repeat };
  const start = d.start.trim() === "" ? {} : { starts_at: new Date(startOf(d, now)).toISOString() };
  return { ...request, ...start, duration: d.duration.trim(), ...(d.planned && { planned: true }) };
}

const DAY_MS = 86_400_000;
const LONGEST_DECLARED_MS = 7 * DAY_MS;

/** Says whether a silence of some length counts as planned work, by the manager's rule. */
export function planningOf(ms: number): "always" | "if declared" | "never" {
  if (ms <= DAY_MS) return "always";
  return ms <= LONGEST_DECLARED_MS ? "if declared" : "never";
}

/** The end of a silence whose duration is left empty. One that is postponed keeps its length. */
export function keptEnd(old: Silence, d: Draft, now: number): number {
  const delay = old.state === "pending" ? startOf(d, now) - startOf(draftOf(old, d.zone), now) : 0;
  return Date.parse(old.ends_at) + Math.max(0, delay);
}

/** The request for an edit. It has only what differs from the stored draft, so that the rest stays. */
export function changeOf(old: Silence, stored: Draft, d: Draft, now: number): SilenceRequest {
  const whole = requestOf(d, now);
  if (stored.repeats && !d.repeats) return whole; // Only a whole request ends a repetition.
  const change: SilenceRequest = {};
  if (d.matchers !== stored.matchers) change.matchers = whole.matchers;
  if (d.reason !== stored.reason) change.reason = whole.reason;
  if (whole.repeat && !isSame(whole.repeat, repeatOf(stored))) change.repeat = whole.repeat;
  if (d.repeats && !stored.repeats) change.ends_at = new Date(now + YEAR_MS).toISOString();
  if (!d.repeats && d.start !== stored.start) change.starts_at = new Date(startOf(d, now)).toISOString();
  if (whole.duration) change.duration = whole.duration;
  if (whole.planned) change.planned = true;
  const end = keptEnd(old, d, now);
  if (change.starts_at && !whole.duration && end > Date.parse(old.ends_at))
    change.ends_at = new Date(end).toISOString();
  return change;
}

/** Reports whether a silence has the matchers, the reason and the repetition of a draft. */
export function isStoredAs(d: Draft, s: Silence): boolean {
  const terms = (of: Draft) => [parseMatchers(of.matchers), of.reason.trim(), repeatOf(of)];
  return isSame(terms(d), terms(draftOf(s, d.zone)));
}
