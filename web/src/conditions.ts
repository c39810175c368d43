// The condition of a threshold, as it is typed and as it is shown. Pure functions.

import type { ThresholdCondition } from "./api";
import { exact, ratio, seconds } from "./format";

export const MEASURES = {
  requests: "Number of requests",
  share: "Share of requests",
  p50: "Latency p50",
  p90: "Latency p90",
  p95: "Latency p95",
  p99: "Latency p99",
};

export interface TypedCondition {
  measure: string;
  of: string;
  comparison: string;
  value: string;
  window: string;
}

export const isLatency = (measure: string): boolean => measure.startsWith("p");

/** Removes the error that a change of unit leaves in the last digits. */
const clean = (n: number): number => Number(n.toPrecision(12));

const SECONDS: Record<string, number> = { ms: 0.001, s: 1, m: 60, min: 60, h: 3600, d: 86_400 };

/** Returns the seconds of a text such as 1.5s or 5 min. It needs a unit, because a guess could be off a thousandfold. */
export function secondsOf(text: string): number | undefined {
  const [, amount = "", unit = ""] = /^(\d*[.,]?\d+) *([a-z]+)$/.exec(text.trim().toLowerCase()) ?? [];
  const factor = SECONDS[unit];
  return factor && clean(Number(amount.replace(",", ".")) * factor);
}

export function valueOf(measure: string, text: string): number | undefined {
  if (isLatency(measure)) return secondsOf(text);
  if (measure !== "share") return /^\d+$/.test(text.trim()) ? Number(text) : undefined;
  const [, percent] = /^(\d*[.,]?\d+) *%?$/.exec(text.trim()) ?? [];
  return percent === undefined ? undefined : clean(Number(percent.replace(",", ".")) / 100);
}

/** Returns undefined while the value or the window cannot be read. */
export function conditionOf(t: TypedCondition): ThresholdCondition | undefined {
  const value = valueOf(t.measure, t.value);
  const window = secondsOf(t.window);
  if (value === undefined || window === undefined) return undefined;
  const of = isLatency(t.measure) ? "" : t.of.trim().toLowerCase().replace(" ", "_");
  return { measure: t.measure, of, comparison: t.comparison, value, window };
}

export function typedOf(c: ThresholdCondition): TypedCondition {
  const unit = isLatency(c.measure) ? "s" : "";
  const value = c.measure === "share" ? `${clean(100 * c.value)}%` : `${c.value}${unit}`;
  const window = c.window % 3600 === 0 ? `${c.window / 3600}h` : `${c.window / 60}m`;
  return { measure: c.measure, of: c.of ?? "", comparison: c.comparison, value, window };
}

export const formatOf = ({ measure }: ThresholdCondition): ((value: number) => string) =>
  isLatency(measure) ? seconds : measure === "share" ? ratio : exact;
