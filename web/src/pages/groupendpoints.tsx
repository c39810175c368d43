// The endpoints of a group's current revision, with their live numbers.

import { useMemo } from "preact/hooks";
import type { Endpoint } from "../api";
import { Pending } from "../components/act";
import type { Column } from "../components/column";
import { GitNote } from "../components/revision";
import { Table } from "../components/table";
import { figure, latencyOf, RATE, SHARE } from "../figure";
import { NONE, plural } from "../format";
import { trafficHref } from "../links";
import { scopeOfGroups } from "../members";
import { navigate } from "../navigate";
import { endpointsPath, groupsPath, lastMinutePath, revisionsPath, takesForms } from "../resources";
import { revisionName } from "../rollouts";
import { editEndpointHref, editHref, groupHref, withKey } from "../routes";
import { type Store, useData, useStore } from "../store";
import { failedShares } from "../traffic";
import { Shares } from "./shares";

const hosts = (e: Endpoint): string[] => [...new Set((e.backends ?? []).flatMap((b) => b.hosts ?? []).map((h) => h.replace(/^https?:\/\//, "")))];
const nameOf = (e: Endpoint): string => `${e.method} ${e.path}`;
const cut = (text: string) => <span class="message" title={text}>{text || NONE}</span>;

const columnsWith = (failed: ReadonlyMap<string, number | null>): Column<Endpoint>[] => [
  { key: "path", label: "Path", sort: (e) => e.path, cell: (e) => e.path },
  { key: "method", label: "Method", sort: (e) => e.method, cell: (e) => e.method },
  { key: "rate", label: "Requests", figure: (e) => figure({ ...RATE, name: "" }, e.activity?.requests_per_second) },
  { key: "ratio", label: "Failed", figure: (e) => figure(SHARE, failed.get(nameOf(e))) },
  { key: "p99", label: "p99", figure: (e) => latencyOf(e.activity?.latency, "p99") },
  { key: "backends", label: "Backends", sort: (e) => e.backends?.[0]?.hosts?.[0], cell: (e) => cut(hosts(e).join(", ")) },
  { key: "limit", label: "Rate limit", title: "per gateway, unless stated otherwise", sort: (e) => e.rate_limit, cell: (e) => cut(e.rate_limit ?? "") },
  { key: "access", label: "Access", title: "based on the endpoint's authentication settings", sort: (e) => e.access, cell: (e) => cut(e.access) },
];

const FIELD_NAMES = ["path", "method", "backend", "limit", "access"];
const fields = (e: Endpoint) => ({ path: e.path, method: e.method, backend: hosts(e), limit: e.rate_limit ?? "none", access: e.access });

export function GroupEndpointsPage({ store, id }: { store: Store; id: string }) {
  const query = useStore(store, (s) => s.route.query);
  const list = useData(store, endpointsPath(id));
  const group = useData(store, groupsPath).body?.items?.find((g) => g.name === id);
  const textOnly = !takesForms(useData(store, revisionsPath(id)).body, list.body?.revision);
  const rows = list.body?.items ?? [];
  const traffic = useData(store, lastMinutePath(id)).body;
  const columns = useMemo(() => columnsWith(failedShares(traffic, (row) => `${row.method} ${row.route}`)), [traffic]);
  const change = (key: string) => (value: string) => navigate(store, withKey(query, key, value), true);
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/config">Configuration</a> / <a href={groupHref(id)}>{id}</a> / </span>Endpoints</h1>
          {list.body && <span class="aside">{plural(rows.length, "endpoint")} in revision {list.body.revision} · last minute</span>}
          <a href={trafficHref({ ...scopeOfGroups([id]), show: "quiet" }, { kind: "live", seconds: 30 * 86_400 })}>Unused in 30 days</a>
          {group && (
            <span class="apart">
              {!group.git && list.body && !textOnly && <a class="button button-primary" href={editEndpointHref(id)} data-testid="add-endpoint">Add an endpoint</a>}
              <a class="button" href={editHref(id)}>{group.git ? "View the file" : "Edit the file"}</a>
            </span>
          )}
        </header>
        <GitNote group={group} />
        {group?.current && group.current !== group.desired ? (
          <p class="note" data-testid="not-rolled-out">The group is still on {revisionName(group.desired)}. <a href={`${groupHref(id)}?rollout=${group.current}`}>Roll out revision {group.current}…</a></p>
        ) : null}
        <Pending what="The endpoints" state={list.state} problem={list.problem} has={list.body !== undefined}>
          <Table
            caption="Endpoints" columns={columns} rows={rows} id={nameOf} testid={(e) => `endpoint-row-${nameOf(e)}`} href={(e) => (textOnly ? editHref(id) : editEndpointHref(id, e))}
            fields={fields} fieldNames={FIELD_NAMES} hint="method:post access:anyone limit:none" empty="This revision has no endpoints."
            filter={query.get("q") ?? ""} onFilter={change("q")} sort={query.get("sort") ?? ""} onSort={change("sort")}
          />
        </Pending>
      </section>
      <Shares store={store} group={id} />
    </>
  );
}
