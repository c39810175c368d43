// What the manager's incidents say about nodes, backends and endpoints. The page
// judges no traffic itself. Pure functions.

import type { Alert, Incident, Node, Severity } from "./api";
import type { Search } from "./search";
import { admits, admitsEndpoint } from "./terms";

/** bad needs a person now, warn soon; info is going on. */
export type Tone = "bad" | "warn" | "info";

export const TONES: Record<Severity, Tone> = { critical: "bad", warning: "warn", info: "info" };

/** A node whose lease ended has left the cluster, and serves on. */
export const leaseEnded = (n: Node): boolean => n.state === "left" && (n.conditions ?? []).some((c) => c.kind === "lease_ended");

/** Whether an incident is about the traffic that some filters select. It must name the narrowest of them. */
export function concerns(i: Incident, f: Search): boolean {
  const names = (key: Parameters<typeof admits>[1], values: readonly string[] = []): boolean => values.some((value) => admits(f, key, value));
  const namesEndpoint = (): boolean => (i.endpoints ?? []).some((e) => admitsEndpoint(f, e) && admits(f, "group", e.group ?? ""));
  const isElsewhere = ((f.group || f.not_group) && !names("group", i.groups)) || (i.nodes?.length && !names("node", i.nodes));
  const isExcluded = (f.not_route || f.not_route_prefix) && i.endpoints && i.endpoints.length === i.endpoint_count && !namesEndpoint();
  if (isElsewhere || isExcluded) return false;
  if (f.route || f.route_prefix) return namesEndpoint();
  if (f.backend) return names("backend", [...(i.backend_address ? [i.backend_address] : []), ...(i.backends ?? []), ...(i.backend_names ?? [])]);
  if (f.consumer) return names("consumer", i.consumers?.map((c) => c.name));
  if (f.reason) return admits(f, "reason", i.reason ?? "");
  return f.node ? Boolean(i.nodes?.length) : admits(f, "revision", String(i.revision));
}

/** What the traces of incidents have shown about the failures that some filters select, if they all agree. */
export function tracedCauseOf(incidents: readonly Incident[], f: Search): string | undefined {
  const causes = new Set(incidents.flatMap((i) => (i.traced_cause && concerns(i, f) ? i.traced_cause : [])));
  return causes.size === 1 ? [...causes][0] : undefined;
}

/** For ten minutes after its end, an incident's alert fires on, and its cause reopens it. */
export const mayReturn = (i: Incident, now: number): boolean => !["alert", "other"].includes(i.kind) && now - Date.parse(i.until ?? "") < 600_000;

/** Whether an alert fires only because its incident, which has ended, may return. */
export function isHeld({ labels }: Alert, current: readonly Incident[] = []): boolean {
  const ofIncident = ["BinnacleIncident", "BinnacleIncidentWarning"].includes(labels.alertname ?? "");
  return ofIncident && !current.some((i) => i.key === `incident/${labels.incident}`);
}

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
