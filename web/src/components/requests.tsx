// What a search has found, as points and as a table.

import type { ComponentChildren } from "preact";
import type { KeptRequest } from "../api";
import { COUNT, figure, LATENCY, NUMBER } from "../figure";
import { NONE, parseTime } from "../format";
import { SAME_TIME, traceHref } from "../links";
import { withKeys } from "../routes";
import type { Search } from "../search";
import { managerNow, type Store, useNodeNames } from "../store";
import type { TraceView } from "../trace";
import { nameOfResult, reasonOf } from "../traffic";
import { useChoices } from "./choices";
import { type Column, exportOnly } from "./column";
import { Shape, Time } from "./marks";
import { Scatter } from "./scatter";
import { Table } from "./table";

/** lacks says which requests of the search are not among these, if any. */
export function RequestTable({ store, requests, empty, lacks }: { store: Store; requests: readonly KeptRequest[]; empty: ComponentChildren; lacks: string }) {
  const [choices, nameOf, now] = [useChoices(store, true), useNodeNames(store), managerNow(store.state, Date.now())];
  const href = (r: KeptRequest): string => traceHref(r, SAME_TIME);
  const filter = (key: keyof Search, value: string | undefined, name = value) =>
    value ? <a href={withKeys(store.state.route.query, { trace_id: "", request_id: "", [key]: value })} title="Add this filter"><bdi>{name}</bdi></a> : NONE;
  const why = (r: KeptRequest) => (r.reason ? (
    <>{filter("reason", r.reason, reasonOf(r))}{r.backend_status && ` (status ${r.backend_status})`}{r.backend && <> at {filter("backend", r.backend_address ?? r.backend)}</>}{r.error && <> <code class="errortext">{r.error}</code></>}</>
  ) : <span class="aside">{r.slow ? "served, but unusually slow" : "served"}</span>);
  const columns: Column<KeptRequest>[] = [
    { key: "path", label: "Request", sort: (r) => r.path, cell: (r) => <span title={r.path}><span class={`swatch swatch-${r.result}`} title={nameOfResult(r.result ?? "")} />{r.method} {r.path}</span> },
    { key: "time", label: "Time", sort: (r) => parseTime(r.time), cell: (r) => <Time at={parseTime(r.time)} now={now} exact /> },
    { key: "status", label: "Status", figure: (r) => figure(NUMBER, r.status || undefined) },
    { key: "duration", label: "Duration", figure: (r) => figure(LATENCY, r.duration) },
    { key: "reason", label: "Reason", wrap: true, sort: reasonOf, cell: why },
    { key: "consumer", label: "Consumer", sort: (r) => r.consumer, cell: (r) => <span class="message">{filter("consumer", r.consumer)}{r.consumer_is_reported && <span class="aside"> reported</span>}</span> },
    { key: "client", label: "Client", sort: (r) => r.client, cell: (r) => filter("client", r.client) },
    { key: "node", label: "Gateway", sort: (r) => nameOf(r.node ?? ""), cell: (r) => filter("node", r.node, nameOf(r.node ?? "")) },
    exportOnly("program", "Program", (r) => r.program ?? ""),
    ...(lacks ? [exportOnly<KeptRequest>("lacks", "This export lacks", () => lacks)] : []),
  ];
  return (
    <div class="found">
      <Scatter points={requests.map((r) => ({ name: `${r.method} ${r.path}`, href: href(r), time: Date.parse(r.time), duration: r.duration, kind: r.result ?? "served" }))} />
      <Table
        {...choices} caption="Requests" columns={columns.filter((c) => c.key !== "consumer" || requests.some((r) => r.consumer))} rows={requests}
        id={(r) => r.trace_id + r.span_id} testid={(r) => `request-row-${r.span_id}`} href={href} empty={empty}
      />
    </div>
  );
}

const TRACE_TONES = { served: "good", client_error: "warn", failed: "bad" } as const;

/** The span of a call that got a 4xx is an error, also if the client of the trace only got that 4xx. */
function resultOfTrace(t: TraceView): keyof typeof TRACE_TONES {
  if (t.errors === 0) return "served";
  return t.status.startsWith("4") && !t.rows[0]?.failed ? "client_error" : "failed";
}

export function TraceTable({ store, traces, empty }: { store: Store; traces: readonly TraceView[]; empty: string }) {
  const href = (t: TraceView): string => traceHref({ trace_id: t.id }, SAME_TIME);
  return (
    <div>
      <Scatter points={traces.map((t) => ({ name: t.name, href: href(t), time: t.start / 1000, duration: t.duration / 1e6, kind: resultOfTrace(t) }))} />
      <Table
        {...useChoices(store, true)} caption="Traces" columns={traceColumns(managerNow(store.state, Date.now()))} rows={traces} order={(a, b) => b.start - a.start}
        id={(t) => t.id} testid={(t) => `trace-row-${t.id}`} href={href} empty={empty}
      />
    </div>
  );
}

function traceColumns(now: number): Column<TraceView>[] {
  return [
    { key: "name", label: "Trace", sort: (t) => t.name, cell: (t) => <><Shape tone={TRACE_TONES[resultOfTrace(t)]} /> {t.name}</> },
    { key: "service", label: "Service", sort: (t) => t.service, cell: (t) => t.service },
    { key: "status", label: "Status", figure: (t) => figure(NUMBER, Number(t.status) || undefined), dress: (text, t) => <span class={Number(t.status) >= 500 ? "tone-bad" : undefined}>{text}</span> },
    { key: "duration", label: "Duration", figure: (t) => figure(LATENCY, t.duration / 1e6) },
    { key: "spans", label: "Spans", figure: (t) => figure(COUNT, t.rows.length) },
    { key: "errors", label: "Failed spans", figure: (t) => figure(COUNT, t.errors), dress: (text, t) => <span class={t.errors > 0 ? "tone-bad" : undefined}>{text}</span> },
    { key: "id", label: "Id", minor: true, sort: (t) => t.id, raw: (t) => t.id, cell: (t) => <code>{t.id.slice(0, 16)}</code> },
    { key: "start", label: "Started", sort: (t) => t.start, cell: (t) => <Time at={t.start / 1000} now={now} exact /> },
  ];
}
