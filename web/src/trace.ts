// A trace as rows of a waterfall, and traces as points: pure functions over
// Jaeger's JSON. Times and durations are microseconds.

import type { JaegerSpan, JaegerTag, JaegerTrace } from "./jaeger";
import { joinBackend } from "./search";

export interface SpanRow {
  span: JaegerSpan;
  service: string;
  parent: SpanRow | undefined;
  depth: number;
  /** Its own children are drawn below. */
  children: number;
  failed: boolean;
  /** Whom a call goes to, "billing:8080"; empty for what is no call. */
  calls: string;
}

export interface TraceView {
  id: string;
  /** The name and service of the first span with a route, or else of the root. */
  name: string;
  service: string;
  start: number;
  duration: number;
  rows: SpanRow[];
  services: string[];
  errors: number;
  /** HTTP status of the root, empty without. */
  status: string;
  /** Spans whose parent is not in the trace. */
  orphans: number;
}

export const tagOf = (tags: readonly JaegerTag[] | null | undefined, ...keys: string[]): string => {
  for (const key of keys) {
    const t = tags?.find((x) => x.key === key);
    if (t) return String(t.value);
  }
  return "";
};

/** Whether a span says that it failed. */
export function failed(s: JaegerSpan): boolean {
  return tagOf(s.tags, "error") === "true" || tagOf(s.tags, "otel.status_code") === "ERROR" || Number(tagOf(s.tags, "http.response.status_code", "http.status_code")) >= 500;
}

/** Whom a client's span calls, by either generation of the conventions. */
export function calledBy(s: JaegerSpan): string {
  if (tagOf(s.tags, "span.kind") !== "client") return "";
  const address = tagOf(s.tags, "server.address", "net.peer.name", "peer.service");
  const port = tagOf(s.tags, "server.port", "net.peer.port");
  if (address !== "") return joinBackend(address, port);
  const url = tagOf(s.tags, "url.full", "http.url");
  return URL.canParse(url) ? new URL(url).host : "";
}

/** Puts the spans in the order of a waterfall: each below its parent, by their start. */
export function viewTrace(t: JaegerTrace): TraceView {
  const byID = new Map(t.spans.map((s) => [s.spanID, s]));
  const children = new Map<string, JaegerSpan[]>();
  const roots: JaegerSpan[] = [];
  let orphans = 0;
  for (const s of t.spans) {
    const parent = (s.references ?? []).find((r) => r.refType === "CHILD_OF" && r.traceID === t.traceID)?.spanID;
    if (parent !== undefined && byID.has(parent) && parent !== s.spanID) {
      if (!children.has(parent)) children.set(parent, []);
      children.get(parent)?.push(s);
    } else {
      if (parent !== undefined) orphans++;
      roots.push(s);
    }
  }
  const byStart = (a: JaegerSpan, b: JaegerSpan): number => a.startTime - b.startTime || b.duration - a.duration;
  const rows: SpanRow[] = [];
  const seen = new Set<string>();
  // A stack and not recursion: a trace may be deeper than a call stack.
  const stack: Pick<SpanRow, "span" | "parent" | "depth">[] = roots.sort(byStart).reverse().map((span) => ({ span, parent: undefined, depth: 0 }));
  for (let top = stack.pop(); top; top = stack.pop()) {
    const { span, depth } = top;
    if (seen.has(span.spanID)) continue; // two spans with one id
    seen.add(span.spanID);
    const own = (children.get(span.spanID) ?? []).sort(byStart);
    rows.push({ ...top, children: own.length, service: t.processes[span.processID]?.serviceName ?? "", failed: failed(span), calls: calledBy(span) });
    stack.push(...own.reverse().map((s) => ({ span: s, parent: rows.at(-1), depth: depth + 1 })));
  }
  const start = Math.min(...t.spans.map((s) => s.startTime));
  const end = Math.max(...t.spans.map((s) => s.startTime + s.duration));
  const first = rows[0];
  // Load balancers name their spans by the method alone.
  const named = rows.find((r) => tagOf(r.span.tags, "http.route") !== "") ?? first;
  return {
    id: t.traceID, name: named?.span.operationName ?? "", service: named?.service ?? "", start: Number.isFinite(start) ? start : 0, duration: Number.isFinite(end) ? end - start : 0, rows, orphans,
    services: [...new Set(rows.map((r) => r.service))].sort(), errors: rows.filter((r) => r.failed).length, status: tagOf(first?.span.tags, "http.response.status_code", "http.status_code"),
  };
}

/** What a failed span says about its error; empty if it says nothing. */
export function errorOf(s: JaegerSpan): string {
  const exception = (s.logs ?? []).map((l) => tagOf(l.fields, "exception.message", "exception.type")).filter(Boolean).at(-1);
  const status = tagOf(s.tags, "http.response.status_code", "http.status_code");
  return tagOf(s.tags, "otel.status_description") || exception || (Number(status) >= 400 ? `status ${status}` : tagOf(s.tags, "error.type"));
}

/**
 * The deepest failed span, and among equals the one that ended last. A failure
 * below a call that succeeded was handled, so it counts only if there is no other.
 */
export function causeOf(rows: readonly SpanRow[]): SpanRow | undefined {
  const handled = new Set<SpanRow>();
  for (const r of rows) if ((r.parent && handled.has(r.parent)) || (!r.failed && tagOf(r.span.tags, "span.kind") === "client")) handled.add(r);
  const end = (r: SpanRow): number => r.span.startTime + r.span.duration;
  return rows.filter((r) => r.failed).sort((a, b) => Number(handled.has(a)) - Number(handled.has(b)) || b.depth - a.depth || end(b) - end(a))[0];
}

/** The first `most` rows, and beyond them the failed ones and the chosen one, with their ancestors. */
export function drawn(rows: readonly SpanRow[], most: number, chosen: string): SpanRow[] {
  const kept = new Set(rows.slice(0, most));
  for (const wanted of rows.filter((r) => r.failed || r.span.spanID === chosen)) {
    for (let r: SpanRow | undefined = wanted; r && !kept.has(r); r = r.parent) kept.add(r);
  }
  return rows.filter((r) => kept.has(r));
}
