// A number with its unit and its certainty. The screen, the order of a table and its export are all made from it.
// Pure functions.

import type { Certainty, Latency } from "./api";
import { bytes, countdown, exact, NONE, rate, ratio, seconds, sig3 } from "./format";

export interface Unit {
  /** Follows the name of an exported column. A count and a share have none. */
  name: string;
  write: (n: number) => string;
}

export const COUNT: Unit = { name: "", write: exact };
/** A number that names something, such as a status or a revision. */
export const NUMBER: Unit = { name: "", write: String };
/** A part of 1. */
export const SHARE: Unit = { name: "", write: ratio };
export const RATE: Unit = { name: "per second", write: rate };
export const LATENCY: Unit = { name: "seconds", write: seconds };
export const DURATION: Unit = { name: "seconds", write: (s) => countdown(s * 1000) };
export const BYTES: Unit = { name: "bytes", write: bytes };

export interface Figure {
  unit: Unit;
  /** It is undefined for what is unknown or does not exist. In a range, it is the best guess. */
  value: number | undefined;
  /** It is undefined for an exact value. */
  doubt?: Certainty | "range" | "unknown" | undefined;
  /** The bounds of a range. One of them can be open. */
  min?: number | undefined;
  max?: number | undefined;
}

/** A figure without a value does not exist, as the latency of no requests. */
export function figure(unit: Unit, value: number | null | undefined, doubt?: Certainty | false): Figure {
  const exists = typeof value === "number" && !Number.isNaN(value);
  return exists ? { unit, value, doubt: doubt || undefined } : { unit, value: undefined };
}

/** A figure that exists, and was not seen. */
export const unknown = (unit: Unit): Figure => ({ unit, value: undefined, doubt: "unknown" });

export function range(unit: Unit, value: number | undefined, min: number | undefined, max: number | undefined): Figure {
  if (min === max) return figure(unit, value);
  const within = value === undefined ? value : Math.min(Math.max(value, min ?? 0), max ?? Infinity);
  return { unit, value: within, doubt: "range", min, max };
}

export type Quantile = "p50" | "p95" | "p99";

/** A quantile of latency. A stock KrakenD has some buckets that are too wide for an exact one. */
export function latencyOf(latency: Partial<Latency> | null | undefined, name: Quantile): Figure {
  const { min, max } = latency?.[`${name}_range`] ?? {};
  if (!min && !max) return figure(LATENCY, latency?.[name], latency?.certainty);
  return range(LATENCY, latency?.[name], min || undefined, max || undefined);
}

/** Writes a figure for people: 34 ms, ≥ 1,200, about 40, under 10 ms, 5 to 10 s, unknown. */
export function write({ unit, value, doubt, min, max }: Figure): string {
  if (doubt === "unknown") return "unknown";
  if (min !== undefined && max !== undefined) return writeRange(unit.write(min), unit.write(max));
  if (max !== undefined) return `under ${unit.write(max)}`;
  if (min !== undefined) return `over ${unit.write(min)}`;
  if (value === undefined) return NONE;
  return (doubt === "at_least" ? "≥\u00a0" : doubt === "about" ? "about " : "") + unit.write(value);
}

/** Names a unit once if both ends have it. */
function writeRange(from: string, to: string): string {
  const [number, unit] = from.split("\u00a0");
  return `${to.endsWith(`\u00a0${unit}`) ? number : from} to ${to}`;
}

export const quantile = (latency: Partial<Latency> | null | undefined, name: Quantile): string =>
  write(latencyOf(latency, name));

/** The lowest and the highest value that a figure can have. */
function boundsOf(f: Figure, value: number): [number, number] {
  return f.doubt === "range" ? [f.min ?? 0, f.max ?? Infinity] : [value, value];
}

/** How much a figure has grown. Of ranges, it is an estimate, and there is none if they overlap. */
export function changeOf(now: Figure, before: Figure): Figure {
  const unit: Unit = { name: now.unit.name, write: (n) => signed(n, now.unit) };
  if (now.doubt === "unknown" || before.doubt === "unknown") return unknown(unit);
  if (now.value === undefined || before.value === undefined) return figure(unit, undefined);

  const difference = now.value - before.value;
  if (now.doubt !== "range" && before.doubt !== "range") {
    const base = before.value;
    const withShare: Unit = { name: unit.name, write: (n) => unit.write(n) + relative(n, base) };
    return figure(withShare, difference, Boolean(now.doubt ?? before.doubt) && "about");
  }
  const [nowMin, nowMax] = boundsOf(now, now.value);
  const [beforeMin, beforeMax] = boundsOf(before, before.value);
  const liesApart = nowMin > beforeMax || nowMax < beforeMin;
  return figure(unit, liesApart ? difference : undefined, "about");
}

function signed(n: number, unit: Unit): string {
  if (n === 0) return "±0";
  return (n > 0 ? "+" : "−") + unit.write(Math.abs(n));
}

/** A change as a part of what was before: " (+8 %)", or " (×12)" from ten times on. */
function relative(change: number, before: number): string {
  const size = Math.abs(change) / before;
  const roundsToZero = size < 0.005;
  if (before <= 0 || roundsToZero) return "";
  if (size >= 9) return ` (×${sig3(1 + size)})`;
  return ` (${change > 0 ? "+" : "−"}${Math.round(100 * size)}\u00a0%)`;
}
