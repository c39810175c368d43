// Exemplars: single requests that a histogram remembers with their traces. They
// are the points on the latency chart.

import type { Node } from "./api";
import type { Need } from "./need";
import { countsCalls, type Question } from "./question";
import { pinned, withParams } from "./routes";
import { type Search, splitBackend } from "./search";
import { admits, plurals, singles } from "./terms";

/** Answer of query_exemplars. */
export interface ExemplarSeries {
  seriesLabels: Record<string, string>;
  exemplars: { labels: Record<string, string>; value: string; timestamp: number }[] | null;
}

export interface Exemplar {
  /** Unix seconds. */
  time: number;
  /** Seconds. */
  value: number;
  trace: string;
  /** The route, or the backend's address. */
  name: string;
  failed: boolean;
}

/** Of larger fleets only the slowest so many nodes are asked for: the answer brings all that a series remembers. */
const MOST_NODES = 20;
/** One point for each of so many pieces of the window, the slowest there. */
const SLOTS = 36;

/** The series whose exemplars belong on a latency chart; undefined where there are none. */
export function exemplarQuery(filters: Search, calls: boolean, nodes: readonly Node[]): string | undefined {
  const p99 = (n: Node): number => n.activity?.latency?.p99 ?? 0;
  // Only the fleet's own series count: the manager and instrumented backends use the same names.
  const slowest = nodes.filter((n) => admits(filters, "node", n.id) && admits(filters, "group", n.group)).sort((a, b) => p99(b) - p99(a)).slice(0, MOST_NODES);
  const f = singles(filters);
  const lacksLabels = f.consumer || f.reason || f.revision || plurals(filters).some((key) => !/node|group/.test(key));
  if (slowest.length === 0 || lacksLabels) return undefined;
  const { address, port } = splitBackend(f.backend ?? "");
  const labels = { http_route: f.route, http_request_method: f.method, http_response_status_code: f.status, server_address: address, server_port: port };
  const matchers = Object.entries(labels).flatMap(([label, value]) => (value ? `${label}=${JSON.stringify(value)},` : []));
  const instances = slowest.map((n) => n.id.replaceAll(/[\\^$.|?*+()[\]{}]/g, "\\$&")).join("|");
  return `http_${calls ? "client" : "server"}_request_duration_seconds{${matchers.join("")}instance=~${JSON.stringify(instances)}}`;
}

/** Reads the exemplars of a question's window, and from then on the new ones. */
export function exemplarsNeed(q: Question, nodes: () => readonly Node[]): Need<{ points: Exemplar[]; to: number }> {
  return {
    path: `exemplars ${JSON.stringify([q.filters, q.window, countsCalls(q)])}`, every: q.window.kind === "live" ? 15_000 : 0,
    async read(get, now, last) {
      const [{ from, to }, query] = [pinned(q.window, now), exemplarQuery(q.filters, countsCalls(q), nodes())];
      let points = last?.points ?? [];
      if (!query) return { points, to: 0 };
      for (const [start, end] of spansToRead(from, to, last?.to ?? 0)) {
        const answer = await get<{ data?: ExemplarSeries[] }>(withParams("/prometheus/api/v1/query_exemplars", { query, start: String(start), end: String(end) }));
        points = pickExemplars(answer.data ?? [], from, to, points);
      }
      return { points, to };
    },
  };
}

/** A window up to so long is read whole; of a longer one pieces. In seconds. */
const WHOLE_S = 900;
const PIECES = { count: 12, length: 20 };
/** Nodes send what happened up to so long ago. */
const LATE_S = 30;

/**
 * The spans of time to ask for, each from and to in Unix seconds: what came since
 * the last reading (0 for none), else the window, or pieces of it where the
 * answer would be more than a chart can hold.
 */
export function spansToRead(from: number, to: number, read: number): [number, number][] {
  if (read > from) return [[Math.max(from, read - LATE_S), to]];
  if (to - from <= WHOLE_S) return [[from, to]];
  return Array.from({ length: PIECES.count }, (_, i): [number, number] => {
    const end = from + ((i + 1) * (to - from)) / PIECES.count;
    return [Math.floor(end - PIECES.length), Math.ceil(end)];
  });
}

/** Chooses what is drawn of an answer and of what is drawn already: the slowest request of each piece of the window, oldest first. */
export function pickExemplars(answer: readonly ExemplarSeries[], from: number, to: number, have: readonly Exemplar[] = []): Exemplar[] {
  const width = Math.max(1, (to - from) / SLOTS);
  const slots = new Map<number, Exemplar>();
  const offer = (e: Exemplar): void => {
    if (e.trace === "" || !(e.value > 0) || e.time < from || e.time > to) return;
    const slot = Math.floor(e.time / width); // on a grid that stays while the window moves
    if (e.value > (slots.get(slot)?.value ?? 0)) slots.set(slot, e);
  };
  for (const e of have) offer(e);
  for (const { seriesLabels: l, exemplars } of answer) {
    const status = Number(l.http_response_status_code ?? 0);
    const name = [l.http_request_method, l.http_route ?? l.server_address].filter(Boolean).join(" ");
    const failed = status >= 500 || (l.error_type ?? "") !== "";
    for (const e of exemplars ?? []) offer({ time: e.timestamp, value: Number(e.value), trace: e.labels.trace_id ?? "", name, failed });
  }
  return [...slots.values()].sort((a, b) => a.time - b.time);
}
