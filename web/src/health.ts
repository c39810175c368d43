// How well a thing is, as tables and views color it. What needs attention, and the
// sentence on top, are the manager's words. Pure functions.

import type { Activity, ActivityRow, Backend, Incident, Node, Severity, Trouble } from "./api";
import { and, parseTime, span, when } from "./format";

/** bad needs a person now, warn soon; info is going on. */
export type Tone = "bad" | "warn" | "info";

export const TONES: Record<Severity, Tone> = { critical: "bad", warning: "warn", info: "info" };

/** Fewer requests than this say nothing: thin traffic is not good health, nor bad. */
const MIN_REQUESTS = 20;
/** From these error ratios on, a person should look soon, or now. */
const WARN_RATIO = 0.01;
const BAD_RATIO = 0.1;
/** z of the one-sided 95 % bound. */
const Z = 1.645;

/**
 * The lower end of the Wilson score interval: the error ratio that errors of n
 * requests at least prove. 1 of 20 proves little, 100 of 2,000 proves 4 %.
 */
export function wilsonLower(errors: number, n: number): number {
  if (n <= 0) return 0;
  const p = errors / n;
  const z2 = Z * Z;
  const center = p + z2 / (2 * n);
  const margin = Z * Math.sqrt((p * (1 - p)) / n + z2 / (4 * n * n));
  return Math.max(0, (center - margin) / (1 + z2 / n));
}

/** Judges one activity; undefined is fine, or too thin to tell. */
export function level(a: Activity | null): "bad" | "warn" | undefined {
  if (!a) return undefined;
  const n = a.requests - a.limited;
  if (n < MIN_REQUESTS) return undefined;
  const proven = wilsonLower(a.errors, n);
  if (proven >= BAD_RATIO) return "bad";
  return proven >= WARN_RATIO ? "warn" : undefined;
}

/** A node whose lease ended has left the cluster, and serves on. */
export const leaseEnded = (n: Node): boolean => n.state === "left" && (n.conditions ?? []).some((c) => c.kind === "lease_ended");

/** Says from where a backend fails: "from all 3 nodes", "from gw-2", "from 5 of 12 nodes". */
export function failsFrom(b: Pick<Backend, "nodes" | "callers">, nameOf: (id: string) => string): string {
  const failing = failingCells(b);
  if (failing.length === 0) return "";
  if (failing.length === b.callers && b.callers > 1) return ` from all ${b.callers} nodes`;
  if (failing.length <= 3) return ` from ${and(failing.map((r) => nameOf(r.node ?? "")).sort())}`;
  return ` from ${failing.length} of ${b.callers} nodes`;
}

/** The nodes that saw errors of a backend; an overview brings no others. */
export const failingCells = (b: Pick<Backend, "nodes">): ActivityRow[] => (b.nodes ?? []).filter((r) => (r.activity?.errors ?? 0) > 0);

/** Whether an incident lists an endpoint. An empty method or group stands for any. */
export const affects = (i: Incident, e: { method?: string; route?: string; group?: string }): boolean =>
  (i.endpoints ?? []).some((x) => x.route === e.route && (!e.method || x.method === e.method) && (!e.group || x.group === e.group));

const SEVERITIES: readonly Severity[] = ["critical", "warning", "info"];

/** The most severe incident, and among equals the one that affected the most requests. */
export const worstOf = (all: readonly Incident[]): Incident | undefined =>
  [...all].sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) || (b.requests ?? 0) - (a.requests ?? 0))[0];

/** "since 02:41", or "for over 23 h" where the beginning is older than what is known. */
export function sinceWords(t: Pick<Trouble, "since" | "longer">, now: number): string {
  const since = parseTime(t.since);
  if (since === undefined) return "";
  return t.longer ? `for over ${span(now - since)}` : `since ${when(since, now)}`;
}
