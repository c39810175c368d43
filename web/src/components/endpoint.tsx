// One endpoint: its traffic, why requests failed, its backends, and the revisions that changed it.

import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { mayReadConsumers, mayReadRequests } from "../access";
import type { EndpointChange, Group } from "../api";
import { Pending } from "../components/act";
import { Charts } from "../components/charts";
import { Fact, Facts, Quantiles } from "../components/facts";
import { CallsTable } from "../components/fleet";
import { Concerns } from "../components/incidents";
import { Time } from "../components/marks";
import { Reasons, Statuses } from "../components/reasons";
import { NoRequests, RequestTable } from "../components/requests";
import { type Column, Table } from "../components/table";
import { NoConsumers, Range, UsageTable } from "../components/usage";
import { WindowName, WindowPicker } from "../components/window";
import { exact, NONE, parseTime, rate, ratio, seconds } from "../format";
import { affects } from "../health";
import { changesPath, type EndpointKey, endpointOf, endpointPaths, groupsOfEndpoint, REQUESTS_S, revisionsPath, takesForms } from "../resources";
import { diffHref, editEndpointHref, editHref, requestsHref, windowLabel, withKeys } from "../routes";
import { managerNow, type Store, useData, useStore, useWindow } from "../store";
import { failureShare } from "../traffic";

export function EndpointPage({ store }: { store: Store }) {
  const { route, me, data } = useStore(store, (s) => s);
  const e = endpointOf(route.query);
  const w = useWindow(store);
  const paths = endpointPaths(e, w);
  const traffic = useData(store, paths.traffic);
  const calls = useData(store, paths.calls);
  const failed = useData(store, paths.failed);
  const consumers = useData(store, paths.consumers);
  if (e.route === "") return <section class="gone"><h1>The URL does not specify an endpoint</h1><p><a href="/endpoints">All endpoints</a></p></section>;
  const now = managerNow(store.state, Date.now());
  const row = traffic.body?.rows?.[0];
  const groups = groupsOfEndpoint(e, w, me, data);
  const window = windowLabel(w, now);
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/endpoints">Endpoints</a> / </span>{e.method} {e.route}</h1>
          {e.group && <span class="aside">in group {e.group}</span>}
          {groups.map((g) => <EditLink key={g.name} store={store} group={g} e={e} named={groups.length > 1} />)}
          <WindowPicker store={store} />
        </header>
        <Concerns store={store} keep={(i) => affects(i, e)} />
        {traffic.body && (
          <Facts>
            <Fact name={`Requests, ${window}`}>{rate(row?.requests_per_second ?? 0)}</Fact>
            <Fact name="Total" testid="endpoint-total">{exact(row?.requests ?? 0)}</Fact>
            <Fact name="Not served in full">{row ? ratio(failureShare(row.failures, row)) : NONE}</Fact>
            <Quantiles latency={row?.latency} />
            <Fact name="Mean time in the gateway" testid="split-gateway">{seconds(row?.split?.gateway)}</Fact>
            <Fact name="Mean time in backends" testid="split-backends">{seconds(row?.split?.backends)}</Fact>
          </Facts>
        )}
      </section>
      <div class="whys">
        <Reasons traffic={traffic} search={e} window={window} />
        <Statuses row={row} search={e} window={window} />
      </div>
      <Charts store={store} />
      <section aria-labelledby="failed-title">
        <header class="bar">
          <h2 id="failed-title">Recent failed requests</h2>
          <span class="aside">{windowLabel(w, now, REQUESTS_S)}</span>
          <a href={requestsHref({ ...e, failed: "true" })}>All failed</a>
          <a href={requestsHref({ ...e, slow: "true" })}>Unusually slow</a>
        </header>
        {me && !mayReadRequests(me) ? <NoRequests me={me} /> : <RequestTable store={store} found={failed} empty="No failed requests were stored in this window." />}
      </section>
      <section aria-labelledby="consumers-title">
        <header class="bar">
          <h2 id="consumers-title">Consumers</h2>
          <Range store={store} list={consumers.body} />
          {mayReadConsumers(me, e.group) && <a href={`/consumers${withKeys(new URLSearchParams(), e)}`}>Search and export</a>}
        </header>
        {me && !mayReadConsumers(me, e.group) ? <NoConsumers me={me} /> : <UsageTable store={store} got={consumers} by="consumer" search={e} brief empty="No verified caller in this range." />}
      </section>
      <section aria-labelledby="calls-title">
        <header class="bar"><h2 id="calls-title">Backends it calls</h2><WindowName store={store} /></header>
        <CallsTable store={store} calls={calls} by="backend" search={e} />
      </section>
      {groups.map((g) => <Changes key={g.name} store={store} group={g.name} e={e} />)}
    </>
  );
}

function EditLink({ store, group, e, named }: { store: Store; group: Group; e: EndpointKey; named: boolean }) {
  const form = takesForms(useData(store, revisionsPath(group.name)).body, group.current);
  const href = form ? editEndpointHref(group.name, { method: e.method, path: e.route }) : editHref(group.name);
  return <a class="button" href={href} data-testid="edit-endpoint">{group.git ? "Configuration" : "Edit"}{named && ` in ${group.name}`}</a>;
}

/** Fields that a row names; the diff has the others. */
const MOST_FIELDS = 3;

function Fields({ change: { change, fields = [] } }: { change: EndpointChange }) {
  if (change !== "changed") return <>{change}</>;
  return (
    <>
      {fields.slice(0, MOST_FIELDS).map((f, i) => (
        <Fragment key={f.path}>
          {i > 0 && <br />}<code>{f.path}</code> {f.before && <del class="message">{f.before}</del>} {f.after && <ins class="message">{f.after}</ins>}
        </Fragment>
      ))}
      {fields.length > MOST_FIELDS && ` and ${fields.length - MOST_FIELDS} more`}
    </>
  );
}

function Changes({ store, group, e }: { store: Store; group: string; e: EndpointKey }) {
  const got = useData(store, changesPath(group, e));
  const revisions = useData(store, revisionsPath(group)).body?.items;
  const [sort, setSort] = useState("");
  const now = managerNow(store.state, Date.now());
  const href = ({ revision }: EndpointChange): string => {
    const parent = revisions?.find((r) => r.number === revision)?.parent;
    return parent ? diffHref(group, parent, revision) : `${editHref(group)}?revision=${revision}`;
  };
  const columns: Column<EndpointChange>[] = [
    { key: "revision", label: "Revision", sort: (c) => c.revision, cell: (c) => c.revision },
    { key: "created", label: "Created", sort: (c) => parseTime(c.created), cell: (c) => <Time at={parseTime(c.created)} now={now} /> },
    { key: "author", label: "By", sort: (c) => c.author, cell: (c) => c.author || NONE },
    { key: "message", label: "Message", sort: (c) => c.message, cell: (c) => <span class="message" title={c.message}>{c.message || NONE}</span> },
    { key: "change", label: "Change", wrap: true, sort: (c) => c.change, cell: (c) => <Fields change={c} /> },
  ];
  return (
    <section aria-label={`Revisions of ${group} that changed it`} data-testid="changes">
      <header class="bar">
        <h2>Revisions that changed it</h2>
        <span class="aside">in group {group}{got.body?.oldest ? `, back to revision ${got.body.oldest}` : ""}</span>
      </header>
      <Pending what="The revisions" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Revisions" columns={columns} rows={got.body?.items ?? []} id={(c) => String(c.revision)} testid={(c) => `change-row-${c.revision}`}
          href={href} sort={sort} onSort={setSort} empty="No revision has changed this endpoint."
        />
      </Pending>
    </section>
  );
}
