// One consumer: its course, its endpoints, why its requests failed, and its quotas.

import { useMemo, useState } from "preact/hooks";
import { may, mayReadRequests } from "../access";
import { eraseConsumer, resetQuotas } from "../actions";
import type { ConsumerList, ConsumerUsage, QuotaWindow } from "../api";
import { Act, Pending, Progress } from "../components/act";
import { Chart, LATENCY_LINES } from "../components/charts";
import { Fact, Facts } from "../components/facts";
import { Concerns } from "../components/incidents";
import { Time } from "../components/marks";
import { type Line, Plot } from "../components/plot";
import { Share } from "../components/reasons";
import { type Column, Table } from "../components/table";
import { Exports, Range, UsageFacts, UsageTable } from "../components/usage";
import { WindowPicker } from "../components/window";
import { courseOf, keptHref, USAGE_WINDOWS, usageWindow } from "../consumers";
import { between, exact, parseTime, plural, seconds, short, span } from "../format";
import { navigate } from "../navigate";
import { consumerPaths, quotasPath } from "../resources";
import { type Window, withKey, withoutZoom, withWindow } from "../routes";
import { managerNow, type Store, useData, useStore, useWindow } from "../store";

export function ConsumerPage({ store, name }: { store: Store; name: string }) {
  const me = useStore(store, (s) => s.me);
  const query = useStore(store, (s) => s.route.query);
  const w = usageWindow(useWindow(store));
  const paths = consumerPaths(name, w);
  const endpoints = useData(store, paths.endpoints);
  const course = useData(store, paths.course);
  const ever = useData(store, paths.ever).body;
  if (name === "") return <section class="gone"><h1>The URL does not specify a consumer</h1><p><a href="/consumers">All consumers</a></p></section>;
  const now = managerNow(store.state, Date.now());
  const list = endpoints.body;
  const seen = list?.rows?.[0] ?? ever?.rows?.[0];
  const groups = [...new Set([...(ever?.rows ?? []), ...(list?.rows ?? [])].flatMap((r) => r.group ?? []))].sort();
  const erase = eraseConsumer(name);
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/consumers">Consumers</a> / </span><bdi>{name}</bdi></h1>
          <Range store={store} list={list} />
          <WindowPicker store={store} windows={USAGE_WINDOWS} shown={w} />
        </header>
        <Concerns store={store} keep={(i) => i.consumers?.some((c) => c.name === name) ?? false} />
        {list && seen && (
          <Facts>
            <UsageFacts total={list.total} />
            <Fact name="First seen"><Time at={parseTime(seen.first_seen)} now={now} /></Fact>
            <Fact name="Last seen"><Time at={parseTime(seen.last_seen)} now={now} /></Fact>
          </Facts>
        )}
        <div class="actions">
          <div class="row">
            {mayReadRequests(me) && <a class="button" href={keptHref({ consumer: name }, w)} data-testid="kept-requests">Kept requests</a>}
            <Act
              store={store} action={erase} label="Erase" title={`Erase ${name}?`} danger testid="erase"
              effect={`Its name is removed from all usage, and its ${ever ? plural(ever.total.requests, "request") : "requests"} will count as others. This cannot be undone. Its credentials stay valid, and if it calls again, it is a new consumer.`}
            />
          </div>
          <Progress store={store} of={erase.key} done={() => "erased"} />
        </div>
      </section>
      {list && list.total.failures > 0 && <Failures name={name} w={w} total={list.total} />}
      <Pending what="The history" state={course.state} problem={course.problem} has={course.body !== undefined}>
        {course.body && course.body.total.requests > 0 && <Course store={store} list={course.body} query={query} />}
      </Pending>
      <section aria-labelledby="endpoints-title">
        <header class="bar"><h2 id="endpoints-title">Endpoints it calls</h2></header>
        <UsageTable store={store} got={endpoints} by="endpoint" search={{ consumer: name }} brief empty={ever && !seen ? "No usage is stored under this name." : "No requests in this range."} />
        {list && list.total.requests > 0 && <Exports w={w} of={{ consumer: name, by: "consumer,endpoint" }} />}
      </section>
      {groups.length > 0 && <Quotas store={store} name={name} groups={groups} query={query} />}
    </>
  );
}

function Failures({ name, w, total }: { name: string; w: Window; total: ConsumerUsage }) {
  return (
    <section class="panel reasons" aria-labelledby="reasons-title" data-testid="reasons">
      <header class="bar"><h2 id="reasons-title">Why requests failed</h2></header>
      <ul class="shares">
        {(total.reasons ?? []).map((c) => (
          <li key={`${c.reason} ${c.status}`}>
            <span><a href={keptHref({ consumer: name, reason: c.reason }, w)}>{c.text}</a>{c.status > 0 && <span class="aside"> · {c.status}</span>}</span>
            <Share count={c.count} row={total} kind={c.kind === "failed" ? "error" : "client-error"} />
          </li>
        ))}
      </ul>
    </section>
  );
}

const COUNT_LINES: readonly Line[] = [{ label: "served", stroke: "ok", fill: "ok-fill" }, { label: "not served", stroke: "client-error", fill: "client-error-fill" }];
const QUANTILES = ["p99", "p95", "p50"] as const;

/** The legends have the step under the cursor, or else the whole range. */
function Course({ store, list, query }: { store: Store; list: ConsumerList; query: URLSearchParams }) {
  const [hover, setHover] = useState<number>();
  const { points, counts, latency } = useMemo(() => {
    const points = courseOf(list);
    const time = points.map((p) => p.time);
    return {
      points,
      counts: [time, points.map(({ row }) => (row ? row.requests - row.failures : 0)), points.map(({ row }) => row?.requests ?? 0)],
      latency: [time, ...QUANTILES.map((q) => points.map(({ row }) => row?.latency?.[q] ?? null))],
    };
  }, [list]);
  const step = (list.step ?? 0) * 1000;
  const start = hover === undefined ? undefined : points[hover - (hover % 2)];
  const at = start ? start.row : list.total;
  const values = [(at?.requests ?? 0) - (at?.failures ?? 0), at?.failures ?? 0];
  const shared = {
    from: points[0]?.time ?? 0, to: points.at(-1)?.time ?? 0, marks: NO_MARKS, onHover: setHover,
    onZoom: (from: number, to: number) => navigate(store, withWindow(query, { kind: "fixed", from, to })), onReset: () => navigate(store, withoutZoom(query)),
  };
  return (
    <section class="charts" aria-labelledby="course-title">
      <header class="bar">
        <h2 id="course-title">Traffic</h2>
        <span class="cursor-time">{start ? between(start.time * 1000, start.time * 1000 + step, Date.now()) : `in steps of ${span(step)}`}</span>
      </header>
      <Chart title="Requests" legend={COUNT_LINES.map((line, i) => ({ line, value: exact(values[i] ?? 0) }))}>
        <Plot {...shared} testid="chart-usage" label={`Requests in steps of ${span(step)}`} lines={COUNT_LINES} columns={counts} stacked atLeast={4} format={(n) => (Number.isInteger(n) ? short(n) : "")} height={132} withTimes={false} />
      </Chart>
      <Chart title="Latency" legend={QUANTILES.map((q, i) => ({ line: LATENCY_LINES[i] as Line, value: seconds(at?.latency?.[q]) }))}>
        <Plot {...shared} testid="chart-latency" label="Latency" lines={LATENCY_LINES} columns={latency} atLeast={0.001} format={seconds} height={132} withTimes />
      </Chart>
    </section>
  );
}

const NO_MARKS: [] = [];

/** Quotas are read on request: only a node can tell whether its group has any, and the manager waits for one. */
function Quotas({ store, name, groups, query }: { store: Store; name: string; groups: string[]; query: URLSearchParams }) {
  const [sort, setSort] = useState("");
  const group = query.get("quotas") ?? "";
  const got = useData(store, quotasPath(group, name));
  const now = managerNow(store.state, Date.now());
  const items = got.body?.items ?? [];
  const reset = resetQuotas(group, name);
  const columns: Column<QuotaWindow>[] = [
    { key: "quota", label: "Quota", sort: (q) => q.quota, cell: (q) => <>{q.quota}{q.key && <span class="aside"> key {q.key}</span>}</> },
    { key: "tier", label: "Tier", sort: (q) => q.tier, cell: (q) => q.tier },
    { key: "amount", label: "Limit", num: true, sort: (q) => q.amount, cell: (q) => `${exact(q.amount)} per ${q.unit}` },
    { key: "used", label: "Used", num: true, sort: (q) => q.used, cell: (q) => exact(q.used) },
    { key: "remaining", label: "Remaining", num: true, sort: (q) => q.remaining, raw: (q) => q.remaining, cell: (q) => (q.remaining > 0 ? exact(q.remaining) : <span class="tone-warn">used up</span>) },
    { key: "refill", label: "Refills", num: true, sort: (q) => parseTime(q.refill), cell: (q) => <Time at={parseTime(q.refill)} now={now} /> },
  ];
  return (
    <section aria-labelledby="quotas-title" data-testid="quotas">
      <header class="bar">
        <h2 id="quotas-title">Quotas</h2>
        {group && <span class="aside">in group {group}</span>}
        {groups.filter((g) => g !== group).map((g) => <a key={g} href={withKey(query, "quotas", g)} data-testid={`quotas-${g}`}>Show what remains in group {g}</a>)}
      </header>
      {group && (got.status === 409 ? <p class="calm">No running node of this group has quotas. They are set with <code>governance/quota</code>.</p> : (
        <Pending what="The quotas" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <Table
            caption="Quotas" columns={columns} rows={items} id={(q) => JSON.stringify([q.quota, q.tier, q.key, q.unit])} testid={(q) => `quota-row-${q.quota}`}
            sort={sort} onSort={setSort} empty="Nothing was charged to this consumer in the current periods."
          />
          {may(store.state.me, "operator", "", group) && (
            <div class="actions">
              <Act
                store={store} action={reset} label="Reset quotas" title={`Reset the quotas of ${name}?`} testid="reset-quotas" disabled={!items.some((q) => q.used > 0)}
                effect={`${plural(items.length, "count")} in group ${group} will start again at 0. The recorded usage stays as it is.`}
              />
              <Progress store={store} of={reset.key} />
            </div>
          )}
        </Pending>
      ))}
    </section>
  );
}
