// One trace as a waterfall with its attributes.

import { Fragment } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { KeptRequest, Node } from "../api";
import type { JaegerSpan, JaegerTag } from "../jaeger";
import { Pending } from "../components/act";
import { CopyLink } from "../components/copylink";
import { Fact, Facts } from "../components/facts";
import { Shape, Time } from "../components/marks";
import { exact, plural, seconds } from "../format";
import { type LinkTime, timeOfTrace, requestsHref, SAME_TIME, traceHref, trafficHref } from "../links";
import { scopeOf, scopeOfGroups } from "../members";
import { navigate } from "../navigate";
import { tracePath, traceRequestsPath } from "../resources";
import { around, nodeHref, withKeys } from "../routes";
import type { Scope } from "../search";
import { managerNow, type Store, useData, useStore } from "../store";
import { causeOf, drawn, errorOf, type SpanRow, tagOf, type TraceView, viewTrace } from "../trace";
import { reasonOf } from "../traffic";

const NO_NODES: Node[] = [];

export function TracePage({ store, id }: { store: Store; id: string }) {
  const got = useData(store, tracePath(id));
  const nodes = useStore(store, (s) => s.overview?.nodes) ?? NO_NODES;
  const query = useStore(store, (s) => s.route.query);
  const requests = useData(store, traceRequestsPath(id)).body?.items ?? [];
  const trace = got.body?.data?.[0];
  const view = useMemo(() => (trace ? viewTrace(trace) : undefined), [trace]);
  const cause = useMemo(() => view && causeOf(view.rows), [view]);
  const now = managerNow(store.state, Date.now());
  if (!trace || !view) return got.state === "failed" && got.status !== 404 ? <Pending what="The trace" state="failed" problem={got.problem} has={false}>{null}</Pending> : <NotKept id={id} scope={scopeOf(query)} loading={got.state === "loading"} />;
  const chosen = query.get("span") ?? (cause ?? view.rows[0])?.span.spanID ?? "";
  const row = view.rows.find((r) => r.span.spanID === chosen);
  const process = row ? trace.processes[row.span.processID] : undefined;
  const instance = tagOf(process?.tags, "service.instance.id");
  const node = nodes.find((n) => n.id === instance);
  const request = requests.find((r) => r.span_id === chosen) ?? requests.find((r) => r.reason) ?? requests[0];
  const scope = request ? scopeOfGroups([request.group]) : scopeOf(query);
  const time = timeOfTrace(query, around(view.start / 1e6, (view.start + view.duration) / 1e6, now / 1000));
  // Only the calls of gateways are in the traffic.
  const ofGateway = view.rows.some((r) => r.service === row?.service && requests.some((q) => q.span_id === r.span.spanID));
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title"><span class="crumb"><a href={requestsHref(scopeOf(query), SAME_TIME)}>Requests</a> / </span>{view.name}</h1><CopyLink /></header>
        {trace.warnings?.map((w) => <p key={w} class="note concern" data-testid="trace-warning">Incomplete: {w}.</p>)}
        <Outcome r={request} cause={cause} scope={scope} time={time} />
        <Facts>
          <Fact name="Started"><Time at={view.start / 1000} now={now} exact /></Fact>
          <Fact name="Duration">{seconds(view.duration / 1e6)}</Fact>
          <Fact name="Spans" testid="trace-spans">{exact(view.rows.length)}</Fact>
          <Fact name="Failed spans">{exact(view.errors)}</Fact>
          <Fact name="Services">{view.services.join(", ")}</Fact>
          <Fact name="ID"><code>{view.id}</code></Fact>
          {request?.consumer && <Fact name="Consumer"><a href={trafficHref({ ...scope, consumer: request.consumer }, time)}><bdi>{request.consumer}</bdi></a></Fact>}
          {request?.client && <Fact name="Client"><a href={requestsHref({ ...scope, client: request.client }, time)}>{request.client}</a></Fact>}
          {request?.request_id && <Fact name="X-Request-Id"><code>{request.request_id}</code></Fact>}
        </Facts>
        {view.orphans > 0 && <p class="note">{plural(view.orphans, "span")} {view.orphans === 1 ? "has" : "have"} a missing parent: it may belong to the caller, may not have arrived yet, or may be outside your groups.</p>}
      </section>
      <div class="tracebox">
        <section aria-label="Waterfall"><Waterfall view={view} chosen={chosen} choose={(s) => navigate(store, withKeys(query, { span: s }), true)} /></section>
        {row && (
          <section class="panel spanbox" aria-labelledby="span-title" data-testid="span-details">
            <h2 id="span-title">{row.span.operationName}</h2>
            <p class="aside">{row.service}{row.calls && <> calls {ofGateway ? <a href={trafficHref({ ...scope, backend: row.calls }, time)}>{row.calls}</a> : row.calls}</>} · {seconds(row.span.duration / 1e6)}{row.span.startTime > view.start && `, starting after ${seconds((row.span.startTime - view.start) / 1e6)}`}</p>
            {(row.span.warnings ?? []).map((w) => <p key={w} class="note">{w}</p>)}
            <Links span={row.span} view={view} time={time} />
            <Tags name="Attributes" tags={row.span.tags} />
            {(row.span.logs ?? []).map((l, i) => <Tags key={i} name={`Event at ${seconds((l.timestamp - view.start) / 1e6)}`} tags={l.fields} />)}
            {node && <p>On gateway <a href={nodeHref(node.id)}>{node.name || node.id}</a></p>}
            <Tags name="Resource" tags={process?.tags ?? []} />
          </section>
        )}
      </div>
    </>
  );
}

/** The headline has this much of an error. The span's details have all of it. */
const MOST_ERROR = 200;

/** The headline: the error of the cause, and what became of the request. */
function Outcome({ r, cause, ...links }: { r: KeptRequest | undefined; cause: SpanRow | undefined; scope: Scope; time: LinkTime }) {
  if (!r && !cause) return null;
  // The gateway's reason says more than the errors of its own span and its calls.
  const isOwn = r?.reason && [cause, cause?.parent].some((s) => s?.span.spanID === r.span_id);
  const behind = isOwn || r?.result === "client_error" ? undefined : cause;
  const error = behind ? errorOf(behind.span) : "";
  return (
    <div class={!r || r.result === "failed" ? "note concern concern-bad" : r.reason || r.slow || cause ? "note concern" : "note concern good"} data-testid="outcome">
      {behind && (
        <p class="sentence" data-testid="cause">
          In <bdi>{behind.service}</bdi>, <bdi>{behind.span.operationName}</bdi>{behind.calls && <> to <bdi>{behind.calls}</bdi></>} failed
          {error ? <>: <strong><bdi>{error.slice(0, MOST_ERROR)}</bdi>{error.length > MOST_ERROR && "…"}</strong></> : "."}
        </p>
      )}
      {r && <RequestOutcome r={r} leads={!behind} {...links} />}
    </div>
  );
}

/** A request's status, its reason and its error text. */
function RequestOutcome({ r, leads, scope, time }: { r: KeptRequest; leads: boolean; scope: Scope; time: LinkTime }) {
  const endpoint = { ...scope, method: r.method, route: r.route ?? "" };
  return (
    <>
      <p class={leads ? "sentence" : undefined}>
        {r.method} {r.path} got {r.status || "no response"}
        {r.reason ? <>: <strong>{reasonOf(r)}</strong></> : r.slow && `, but took an unusually long ${seconds(r.duration)}`}
        {r.backend && <> at <a href={trafficHref({ ...scope, backend: r.backend }, time)}>{r.backend}</a></>}.
      </p>
      {r.error && <p><code>{r.error}</code></p>}
      {r.derived && <p class="aside">The reason is derived from the status code, because this gateway reports none.</p>}
      <p class="example">
        {r.route && <a href={trafficHref(endpoint, time)}>Endpoint {r.method} {r.route}</a>}
        {r.reason && <a href={requestsHref({ ...endpoint, reason: r.reason }, time)}>Requests with the same reason</a>}
      </p>
    </>
  );
}

/** The spans that a span links to, such as the producers of the messages that it handles. */
function Links({ span, view, time }: { span: JaegerSpan; view: TraceView; time: LinkTime }) {
  const links = (span.references ?? []).filter((l) => l.refType !== "CHILD_OF" || l.traceID !== view.id);
  if (links.length === 0) return null;
  const nameOf = (id: string): string => view.rows.find((r) => r.span.spanID === id)?.span.operationName ?? `Span ${id}`;
  return (
    <>
      <h3>Links</h3>
      {links.map((l, i) => (
        <p key={i}><a href={traceHref({ trace_id: l.traceID, span_id: l.spanID }, time)}>{l.traceID === view.id ? `${nameOf(l.spanID)} in this trace` : `Trace ${l.traceID}`}</a></p>
      ))}
    </>
  );
}

function NotKept({ id, scope, loading }: { id: string; scope: Scope; loading: boolean }) {
  if (loading) return <p class="waiting">Loading the trace…</p>;
  return (
    <section class="gone">
      <h1>There is no trace {id}</h1>
      <p>
        Gateways keep failed and unusually slow requests, and only a sample of the others. A trace takes a few seconds to arrive, and old ones expire.{" "}
        <a href={requestsHref(scope, SAME_TIME)}>Find requests</a>
      </p>
    </section>
  );
}

/** A name with dots may break after each of them, and nowhere else. */
const breakable = (key: string) => key.split(/(?<=[._])/).map((part, i) => <Fragment key={i}>{i > 0 && <wbr />}{part}</Fragment>);

function Tags({ name, tags }: { name: string; tags: readonly JaegerTag[] | null | undefined }) {
  if (!tags || tags.length === 0) return null;
  return (
    <>
      <h3>{name}</h3>
      <dl class="tags">
        {tags.map((t, i) => (
          <div key={`${t.key}${i}`}><dt>{breakable(t.key)}</dt><dd>{String(t.value)}</dd></div>
        ))}
      </dl>
    </>
  );
}

/** How many spans are drawn at first, and added by each click. Failed ones are always drawn. */
const MOST_SPANS = 1000;

function Waterfall({ view, chosen, choose }: { view: TraceView; chosen: string; choose: (spanID: string) => void }) {
  const [folded, setFolded] = useState<ReadonlySet<string>>(new Set());
  const rows = useMemo(() => visible(view.rows, folded), [view, folded]);
  const [most, setMost] = useState(MOST_SPANS);
  const shown = useMemo(() => drawn(rows, most, chosen), [rows, most, chosen]);
  const list = useRef<HTMLUListElement>(null);
  useEffect(() => {
    // Only the list scrolls, so the headline stays in view.
    const [ul, li] = [list.current, list.current?.querySelector<HTMLElement>(".chosen")];
    if (ul && li && (li.offsetTop < ul.scrollTop || li.offsetTop + li.offsetHeight > ul.scrollTop + ul.clientHeight)) ul.scrollTop = li.offsetTop - ul.clientHeight / 3;
  }, [chosen]);
  const toggle = (id: string): void => setFolded(folded.has(id) ? new Set([...folded].filter((x) => x !== id)) : new Set([...folded, id]));
  const at = (us: number): string => `${((100 * us) / Math.max(1, view.duration)).toFixed(3)}%`;
  const ticks = [0, 0.25, 0.5, 0.75, 1];
  return (
    <div class="waterfall" data-testid="waterfall">
      <div class="ticks" aria-hidden="true">
        {ticks.map((t) => <span key={t} style={{ left: `${t * 100}%` }}>{seconds((t * view.duration) / 1e6)}</span>)}
      </div>
      <ul ref={list}>
        {shown.map((r) => (
          <li key={r.span.spanID} class={r.span.spanID === chosen ? "span chosen" : "span"} data-testid={`span-${r.span.spanID}`}>
            <div class="spanname" style={{ paddingLeft: `${Math.min(r.depth, 12) * 10}px` }}>
              {r.children > 0 ? <button type="button" class="fold" aria-expanded={!folded.has(r.span.spanID)} aria-label={`Children of ${r.span.operationName}`} onClick={() => toggle(r.span.spanID)}><span aria-hidden="true">{folded.has(r.span.spanID) ? "▸" : "▾"}</span></button> : <span class="fold" />}
              <button type="button" class="spanbutton" onClick={() => choose(r.span.spanID)} aria-pressed={r.span.spanID === chosen} title={`${r.service}: ${r.span.operationName}${r.calls && `, calls ${r.calls}`}`}>
                {r.failed && <><Shape tone="bad" /><span class="sr">failed: </span></>}
                {r.span.operationName} {r.calls ? <span class="calls">to {r.calls}</span> : <span class="aside">{r.service}</span>}
              </button>
            </div>
            <div class="spanline" onClick={() => choose(r.span.spanID)}>
              <span class={`bar-of ${r.failed ? "bar-failed" : barClass(r)}`} style={{ left: at(r.span.startTime - view.start), width: at(r.span.duration) }} />
              <span class={r.span.startTime - view.start > view.duration * 0.6 ? "took took-left" : "took"} style={r.span.startTime - view.start > view.duration * 0.6 ? { right: at(view.duration - (r.span.startTime - view.start)) } : { left: at(Math.min(view.duration, r.span.startTime - view.start + r.span.duration)) }}>{seconds(r.span.duration / 1e6)}</span>
            </div>
          </li>
        ))}
      </ul>
      {rows.length > shown.length && (
        <p class="aside">Not shown: {plural(rows.length - shown.length, "span")} without an error. <button type="button" class="button" onClick={() => setMost(most + MOST_SPANS)}>Show more</button></p>
      )}
    </div>
  );
}

const barClass = (r: SpanRow): string => (tagOf(r.span.tags, "span.kind") === "client" ? "bar-client" : "bar-server");

/** The rows that no folded span hides. */
function visible(rows: readonly SpanRow[], folded: ReadonlySet<string>): SpanRow[] {
  const out: SpanRow[] = [];
  let hiddenBelow = Infinity;
  for (const r of rows) {
    if (r.depth > hiddenBelow) continue;
    hiddenBelow = folded.has(r.span.spanID) ? r.depth : Infinity;
    out.push(r);
  }
  return out;
}
