// Quantiles of latency as people read them. A stock KrakenD has some buckets that are too wide for a figure.

import type { Latency } from "./api";
import { seconds } from "./format";

export type Quantile = "p50" | "p95" | "p99";

/** A quantile, or the range in which it lies: 34 ms, under 10 ms, 5 to 10 s. */
export function quantile(latency: Partial<Latency> | null | undefined, name: Quantile): string {
  const { min, max } = latency?.[`${name}_range`] ?? {};
  if (min && max) return `${seconds(min).replace(/\s.*/, "")} to ${seconds(max)}`;
  if (max) return `under ${seconds(max)}`;
  if (min) return `over ${seconds(min)}`;
  return seconds(latency?.[name]);
}

/** Whether a quantile is known only as a range, so that its change would be a guess. */
export const isRange = (latency: Partial<Latency> | null | undefined, name: Quantile): boolean =>
  latency?.[`${name}_range`] !== undefined;
