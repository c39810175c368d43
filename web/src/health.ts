// What the manager's incidents say about nodes, backends and endpoints. The page
// judges no traffic itself. Pure functions.

import type { ActivityRow, Backend, Incident, Node, Severity } from "./api";

/** bad needs a person now, warn soon; info is going on. */
export type Tone = "bad" | "warn" | "info";

export const TONES: Record<Severity, Tone> = { critical: "bad", warning: "warn", info: "info" };

/** A node whose lease ended has left the cluster, and serves on. */
export const leaseEnded = (n: Node): boolean => n.state === "left" && (n.conditions ?? []).some((c) => c.kind === "lease_ended");

/** The nodes that saw errors of a backend; an overview brings no others. */
export const failingCells = (b: Pick<Backend, "nodes">): ActivityRow[] => (b.nodes ?? []).filter((r) => (r.activity?.errors ?? 0) > 0);

export const namesNode = (id: string) => (i: Incident): boolean => i.nodes?.includes(id) ?? false;
export const namesBackend = (id: string) => (i: Incident): boolean => i.backends?.includes(id) ?? false;

/** Whether an incident lists an endpoint. An empty method or group stands for any. */
export const affects = (i: Incident, e: { method?: string; route?: string; group?: string }): boolean =>
  (i.endpoints ?? []).some((x) => x.route === e.route && (!e.method || x.method === e.method) && (!e.group || x.group === e.group));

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
