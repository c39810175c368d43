// Reads durations and times as the command line does (package timerange). Times are Unix milliseconds.

const DAY = 86_400;
const SECONDS = { ns: 1e-9, us: 1e-6, µs: 1e-6, ms: 1e-3, s: 1, m: 60, h: 3600, d: DAY, w: 7 * DAY, y: 365 * DAY };
const DURATION_PART = /(\d+\.?\d*|\.\d+)([nuµm]?s|[mhdwy])/g;
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/;
const DATE = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d?):(\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d)?))?$/;
const MINUTE_MS = 60_000;

/** Returns the seconds of a duration such as 90s, 1.5h or 1d12h, or undefined. */
export function parseDuration(text: string): number | undefined {
  if (text === "0") return 0;
  if (text === "" || text.replace(DURATION_PART, "") !== "") return undefined;
  const parts = [...text.matchAll(DURATION_PART)];
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * SECONDS[unit as keyof typeof SECONDS], 0);
}

/** Returns the latest occurrence of a time of day that is not after limit. */
function timeOfDay(text: string, limit: number): number | undefined {
  const [, hours, minutes, seconds = 0] = TIME_OF_DAY.exec(text) ?? [];
  if (hours === undefined) return undefined;
  const on = (day: number): number => new Date(day).setHours(Number(hours), Number(minutes), Number(seconds), 0);
  return on(limit) <= limit ? on(limit) : on(daysAfter(limit, -1));
}

const daysAfter = (time: number, days: number): number => new Date(time).setDate(new Date(time).getDate() + days);

function dateOrWord(text: string, now: number): number | undefined {
  const today = new Date(now).setHours(0, 0, 0, 0);
  if (text === "now") return now;
  if (text === "today") return today;
  if (text === "yesterday") return daysAfter(today, -1);
  const [, date = "", hours = "0", rest = "00"] = DATE.exec(text) ?? [];
  const time = Date.parse(`${date}T${hours.padStart(2, "0")}:${rest}`);
  const exists = new Date(date).getUTCDate() === Number(date.slice(-2)); // Date.parse takes February 30.
  return exists && !Number.isNaN(time) ? time : undefined;
}

/** Reads a time. A duration counts back from now, and a time of day is its most recent occurrence. */
export function parsePast(text: string, now: number): number | undefined {
  const seconds = parseDuration(text);
  return seconds === undefined ? (timeOfDay(text, now) ?? dateOrWord(text, now)) : now - seconds * 1000;
}

/** Reads the end of a range. A time of day that would precede the start is its next occurrence. */
export function parseEnd(text: string, start: number, now: number): number | undefined {
  const end = parsePast(text, now);
  return end !== undefined && end < start ? (timeOfDay(text, daysAfter(now, 1)) ?? end) : end;
}

/** Reads a time. A duration counts from now, and a time of day is its next occurrence, or the current minute. */
export function parseAhead(text: string, now: number): number | undefined {
  const seconds = parseDuration(text);
  if (seconds !== undefined) return now + seconds * 1000;
  return timeOfDay(text, daysAfter(now - MINUTE_MS, 1)) ?? dateOrWord(text, now);
}

/** Writes a time in the local zone, such as 2026-01-31 10:20:00. */
export function localText(time: number): string {
  const shifted = new Date(time - new Date(time).getTimezoneOffset() * MINUTE_MS);
  return shifted.toISOString().slice(0, 19).replace("T", " ");
}
