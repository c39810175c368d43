// The rows of GET /v1/traffic in the shapes that tiles and tables draw. Pure functions.

import type { Activity, ActivityRow, Backend, Node, ReasonCount, TrafficList, TrafficRow } from "./api";
import { splitBackend } from "./series";

/** A row as an activity. Its total is that of the window. */
export function activityOf(r: TrafficRow | undefined): Activity | null {
  if (!r) return null;
  const { requests, requests_per_second, errors, client_errors, limited, latency } = r;
  return {
    window: requests_per_second > 0 ? requests / requests_per_second : 0, requests, requests_per_second, errors, client_errors, limited, latency,
    error_ratio: requests > limited ? errors / (requests - limited) : null, requests_total: requests,
  };
}

/** The share of requests that were not served in full. Both counts have their own rounding, so it is capped. */
export const failureShare = (count: number, r: Pick<TrafficRow, "requests">): number => (count > 0 ? Math.min(1, count / r.requests) : 0);

/** The reasons of a row, the most frequent first. One that is both reported and derived is listed once. */
export function reasonsOf(r: TrafficRow | undefined): ReasonCount[] {
  const by = new Map<string, ReasonCount>();
  for (const c of r?.reasons ?? []) {
    const have = by.get(c.reason);
    by.set(c.reason, have ? { ...have, count: have.count + c.count, node_count: have.node_count + c.node_count, derived: false } : c);
  }
  return [...by.values()].sort((a, b) => b.count - a.count);
}

/** The nodes with their traffic in a window, and those that served then and are forgotten now. */
export function nodesIn(nodes: readonly Node[], list: TrafficList | undefined): Node[] {
  const rows = new Map((list?.rows ?? []).map((r) => [r.node ?? "", r]));
  const known = new Set(nodes.map((n) => n.id));
  const forgotten = [...rows].filter(([id]) => !known.has(id)).map(([id, r]): Node => ({
    id, name: "", group: r.group ?? "", address: "", version: "", managed: true, state: "left", state_cause: "removed from the cluster",
    conditions: null, lease: null, ledger: null, activity: null,
  }));
  return [...nodes, ...forgotten].map((n) => ({ ...n, activity: activityOf(rows.get(n.id)) }));
}

/** The backends that were called in a window. cells, if given, are the rows by node and backend. */
export function backendsIn(list: TrafficList | undefined, cells: readonly ActivityRow[] = []): Backend[] {
  const callers = new Map<string, number>();
  for (const { backend = "" } of cells) callers.set(backend, (callers.get(backend) ?? 0) + 1);
  return (list?.rows ?? []).map((r) => {
    const id = r.backend ?? "";
    return { id, address: splitBackend(id).address, activity: activityOf(r), callers: callers.get(id) ?? 0 };
  });
}

/** The rows of a list by node, by backend or by both. */
export const cellsIn = (list: TrafficList | undefined): ActivityRow[] =>
  (list?.rows ?? []).map((r) => ({ node: r.node ?? "", backend: r.backend ?? "", activity: activityOf(r) }));
