// What the manager's incidents say about nodes, backends and endpoints. The page
// judges no traffic itself. Pure functions.

import type { Alert, Incident, Node, Severity } from "./api";
import type { Search } from "./search";

/** bad needs a person now, warn soon; info is going on. */
export type Tone = "bad" | "warn" | "info";

export const TONES: Record<Severity, Tone> = { critical: "bad", warning: "warn", info: "info" };

/** A node whose lease ended has left the cluster, and serves on. */
export const leaseEnded = (n: Node): boolean => n.state === "left" && (n.conditions ?? []).some((c) => c.kind === "lease_ended");

/** Whether an incident is about the traffic that some filters select. It must name the narrowest of them. */
export function concerns(i: Incident, f: Search): boolean {
  if ((f.group && !i.groups?.includes(f.group)) || (f.node && i.nodes?.length && !i.nodes.includes(f.node))) return false;
  if (f.route) return (i.endpoints ?? []).some((e) => e.route === f.route && (!f.method || e.method === f.method) && (!f.group || e.group === f.group));
  if (f.backend) return i.backends?.includes(f.backend) ?? false;
  if (f.consumer) return i.consumers?.some((c) => c.name === f.consumer) ?? false;
  if (f.reason) return i.reason === f.reason;
  return f.node ? Boolean(i.nodes?.length) : !f.revision || String(i.revision) === f.revision;
}

/** For ten minutes after its end, an incident's alert fires on, and its cause reopens it. */
export const mayReturn = (i: Incident, now: number): boolean => !["alert", "other"].includes(i.kind) && now - Date.parse(i.until ?? "") < 600_000;

/** An alert's severity, as the manager reads its label. */
export function severityOf({ labels }: Alert): Severity {
  const word = (labels.severity ?? "").trim().toLowerCase();
  return ["critical", "crit", "error", "page", "fatal", "emergency", "high"].includes(word) ? "critical" : word === "info" ? "info" : "warning";
}

/** The start and end of an incident in Unix seconds. One that lasts has no end. */
export const periodOf = (i: Incident): [number, number] => [Date.parse(i.since) / 1000, i.until ? Date.parse(i.until) / 1000 : Infinity];

const SEVERITIES: readonly Severity[] = ["critical", "warning", "info"];

/** The most severe incident, and among equals the one that affected the most requests. */
export const worstOf = (all: readonly Incident[]): Incident | undefined =>
  [...all].sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) || (b.requests ?? 0) - (a.requests ?? 0))[0];

/** The tone of the worst incident that names a thing. One that is usual colors nothing. */
export function toneOf(all: readonly Incident[], names: (i: Incident) => boolean): Tone | undefined {
  const worst = worstOf(all.filter(names));
  return worst && worst.severity !== "info" ? TONES[worst.severity] : undefined;
}

/** Orders things by their tone, the worst first. */
export const byTone = (a: Tone | undefined, b: Tone | undefined): number => RANKS[a ?? "info"] - RANKS[b ?? "info"];

const RANKS: Record<Tone, number> = { bad: 0, warn: 1, info: 2 };
