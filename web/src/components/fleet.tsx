// The tables of nodes and of backends.

import { useMemo, useState } from "preact/hooks";
import type { Activity, Backend, Incident, Node, NodeState, TrafficList, TrafficRow } from "../api";
import type { Ejections } from "../ejections";
import { buildOf, exact, NONE, parseTime, plural, rate, ratio, seconds, when } from "../format";
import { byTone, failingCells, namesBackend, namesNode, toneOf } from "../health";
import { navigate } from "../navigate";
import { backendHref, isNow, nodeHref, withKey } from "../routes";
import type { Search } from "../search";
import { managerNow, type Store, useData, useNodeNames, useStore, useWindow } from "../store";
import { type Loaded, SPARK, sparkSeedPath, trafficPath } from "../resources";
import { activityOf, backendsIn, failureShare, nodesIn, reasonsOf } from "../traffic";
import { Pending } from "./act";
import { Expiry } from "./certificates";
import { useEjections } from "./ejections";
import { useIncidents } from "./incidents";
import { Mark, StateMark } from "./marks";
import { TopReason } from "./reasons";
import { Sparkline } from "./sparkline";
import { type Column, FEW, Table } from "./table";

/** The columns that every thing with an activity has; crowded where they have others beside them. */
export function activityColumns<T>(activity: (row: T) => Activity | null, calls: boolean, crowded = false): Column<T>[] {
  const word = calls ? "calls" : "requests";
  return [
    { key: "requests_per_second", label: calls ? "Calls" : "Requests", title: `${word} per second`, num: true, sort: (r) => activity(r)?.requests_per_second, raw: (r) => activity(r)?.requests_per_second, cell: (r) => rate(activity(r)?.requests_per_second) },
    { key: "error_ratio", label: "Error ratio", title: "share of 5xx responses, timeouts and transport failures", num: true, sort: (r) => activity(r)?.error_ratio, raw: (r) => activity(r)?.error_ratio, cell: (r) => ratio(activity(r)?.error_ratio) },
    { key: "errors", label: "Errors", title: "in the window", num: true, least: crowded, sort: (r) => activity(r)?.errors, raw: (r) => activity(r)?.errors, cell: (r) => count(activity(r)?.errors) },
    { key: "client_errors", label: "4xx", title: "client errors in the window", num: true, minor: true, least: crowded, sort: (r) => activity(r)?.client_errors, raw: (r) => activity(r)?.client_errors, cell: (r) => count(activity(r)?.client_errors) },
    ...(["p50", "p95", "p99"] as const).map((q): Column<T> => ({ key: q, label: q, num: true, minor: q === "p50", least: crowded && q === "p50", sort: (r) => activity(r)?.latency?.[q], raw: (r) => activity(r)?.latency?.[q], cell: (r) => seconds(activity(r)?.latency?.[q]) })),
    { key: "requests_total", label: "Total", title: `${word} in the window, or since enrollment if the window is Now`, num: true, sort: (r) => activity(r)?.requests_total, raw: (r) => activity(r)?.requests_total, cell: (r) => count(activity(r)?.requests_total) },
  ];
}

const count = (n: number | undefined): string => (n === undefined ? NONE : exact(n));

/** "no data since 02:41" where there was some once. */
function Silence({ since, now }: { since: number | undefined; now: number }) {
  return <span class="silent">{since === undefined ? "no data yet" : `no data since ${when(since, now)}`}</span>;
}

const BADNESS: Record<NodeState, number> = { down: 0, unreachable: 1, suspect: 2, alive: 3, left: 4 };

/** What a node runs: its confirmed revision, and the one it should run where that differs. */
export function revisionOf(n: Node): { text: string; off: boolean } {
  const { applied, desired } = n.ledger ?? { applied: null, desired: null };
  if (!n.managed) return { text: NONE, off: false };
  const has = applied && applied.number > 0 ? String(applied.number) : "own file";
  return desired && desired.sha256 !== "" && desired.sha256 !== applied?.sha256 ? { text: `${has} → ${desired.number}`, off: true } : { text: has, off: false };
}

/** Telemetry younger than this is live: nodes export every 10 s. */
const LIVE_MS = 30_000;

/** The sparklines of the nodes: what the store knew before the page began to watch, then what it saw. */
function useSparks(store: Store): { values: (id: string) => readonly number[]; top: number } {
  const sparks = useStore(store, (s) => s.sparks);
  const seed = useData(store, sparkSeedPath(store.state.opened)).body;
  return useMemo(() => {
    const before = new Map((seed?.data?.result ?? []).map((m): [string, number[]] => [m.metric.instance ?? "", (m.values ?? []).map(([, v]) => Number(v)).filter(Number.isFinite)]));
    const values = (id: string): readonly number[] => {
      const seen = sparks.get(id) ?? [];
      return seen.length >= SPARK.points ? seen : [...(before.get(id) ?? []).slice(-(SPARK.points - seen.length)), ...seen];
    };
    let top = 0;
    for (const id of sparks.keys()) for (const v of values(id)) if (v > top) top = v;
    return { values, top };
  }, [sparks, seed]);
}

function nodeColumns(now: number, incidents: readonly Incident[], sparks?: { values: (id: string) => readonly number[]; top: number }): Column<Node>[] {
  return [
    { key: "name", label: "Node", sort: (n) => n.name || n.id, cell: (n) => <span title={n.id}><Mark tone={toneOf(incidents, namesNode(n.id))} />{n.name || n.id}</span> },
    {
      key: "state", label: "State", sort: (n) => BADNESS[n.state],
      cell: (n) => (
        <>
          <StateMark state={n.state} title={[n.state_cause, parseTime(n.state_since) === undefined ? "" : `since ${when(parseTime(n.state_since) ?? 0, now)}`].filter(Boolean).join(", ") || undefined} />
          {!n.managed && <span class="tag" title="sends telemetry but is not enrolled">unmanaged</span>}
          {(n.conditions ?? []).map((c) => <span key={c.kind} class="tag" title={c.cause}>{c.kind.replaceAll("_", " ")}</span>)}
        </>
      ),
    },
    { key: "group", label: "Group", sort: (n) => n.group, cell: (n) => n.group || NONE },
    { key: "revision", label: "Revision", sort: (n) => n.ledger?.applied?.number, raw: (n) => n.ledger?.applied?.number, cell: (n) => <span class={revisionOf(n).off ? "tone-warn" : undefined}>{revisionOf(n).text}</span> },
    { key: "address", label: "Address", minor: true, sort: (n) => n.address, cell: (n) => n.address || NONE },
    ...(sparks
      ? [{ key: "spark", label: "5 min", title: "requests per second; all rows share one scale", minor: true, sort: (n: Node) => n.activity?.requests_per_second, cell: (n: Node) => <Sparkline values={sparks.values(n.id)} top={sparks.top} points={SPARK.points} label={`up to ${rate(Math.max(0, ...sparks.values(n.id)))}`} /> }]
      : []),
    ...activityColumns<Node>((n) => n.activity, false, sparks !== undefined),
    {
      key: "last_seen", label: "Data", title: "newest telemetry", num: true, sort: (n) => parseTime(n.activity?.last_seen), minor: true,
      cell: (n) => {
        const seen = parseTime(n.activity?.last_seen);
        return seen !== undefined && now - seen < LIVE_MS ? <span title={when(seen, now)}>live</span> : <Silence since={seen} now={now} />;
      },
    },
  ];
}

/** Adds what each node runs and, if any has one, its certificate that expires first. */
function withInventory(columns: Column<Node>[], nodes: readonly Node[], now: number): Column<Node>[] {
  const version: Column<Node> = { key: "version", label: "Version", minor: true, sort: (n) => n.version, cell: (n) => <span title={buildOf(n)}>{n.version || NONE}</span> };
  if (!nodes.some((n) => n.certificates?.length)) return [...columns, version];
  return [...columns.map((c) => (c.key === "address" ? { ...c, least: true } : c)), version, {
    key: "certificate", label: "Certificate", title: "time until the first certificate expires", sort: (n) => parseTime(n.certificates?.[0]?.expires),
    cell: ({ certificates: all = [] }) => (all[0] ? <><Expiry certificate={all[0]} now={now} />{all.some((c) => c.problem) && <span class="tag" title="the node could not reload its certificate files">ignored</span>}</> : NONE),
  }];
}

function backendColumns(ejections: Ejections, incidents: readonly Incident[]): Column<Backend>[] {
  return [
    { key: "id", label: "Backend", sort: (b) => b.id, cell: (b) => <><Mark tone={toneOf(incidents, namesBackend(b.id))} />{b.id}{ejections.has(b.id) && <span class="tag" title={`by ${plural(ejections.get(b.id)?.size ?? 0, "node")}`}>ejected</span>}</> },
    ...activityColumns<Backend>((b) => b.activity, true),
    {
      key: "nodes", label: "Errors from", title: "nodes with errors, out of the nodes that call it", num: true, sort: (b) => failingCells(b).length, raw: (b) => failingCells(b).length,
      cell: (b) => (b.callers > 0 ? `${failingCells(b).length} of ${b.callers}` : NONE),
    },
  ];
}

/** The most frequent reason of each node or backend, from a list by the same. */
function reasonColumn<T extends { id: string }>(list: TrafficList | undefined, by: "node" | "backend"): Column<T> {
  const rows = new Map((list?.rows ?? []).map((r) => [r[by], r]));
  return {
    key: "reason", label: "Main reason", sort: ({ id }) => reasonsOf(rows.get(id))[0]?.text,
    cell: ({ id }) => <TopReason row={rows.get(id)} search={{ [by]: id }} />,
  };
}

/** Filter and sorting, kept in the URL where the table is the view, else in the component. */
export function useChoices(store: Store, inURL: boolean) {
  const query = useStore(store, (s) => s.route.query);
  const [own, setOwn] = useState({ filter: "", sort: "" });
  if (!inURL) {
    return { ...own, onFilter: (filter: string) => setOwn({ ...own, filter }), onSort: (sort: string) => setOwn({ ...own, sort }) };
  }
  return {
    filter: query.get("q") ?? "",
    sort: query.get("sort") ?? "",
    onFilter: (text: string) => navigate(store, withKey(query, "q", text), true),
    onSort: (sort: string) => navigate(store, withKey(query, "sort", sort), true),
  };
}

const NO_NODES: Node[] = [];
const NO_BACKENDS: Backend[] = [];

export function NodesTable({ store, whole }: { store: Store; whole: boolean }) {
  const w = useWindow(store);
  const live = useStore(store, (s) => s.overview?.nodes) ?? NO_NODES;
  const got = useData(store, trafficPath(w, { by: "node" }));
  const nodes = useMemo(() => (isNow(w) ? live : nodesIn(live, got.body)), [w, live, got]);
  const choices = useChoices(store, whole);
  const now = managerNow(store.state, Date.now());
  const sparks = useSparks(store);
  const incidents = useIncidents(store);
  const tone = (n: Node) => toneOf(incidents, namesNode(n.id));
  const columns = useMemo(() => {
    if (isNow(w)) return whole ? withInventory(nodeColumns(now, incidents, sparks), nodes, now) : nodeColumns(now, incidents);
    const kept = nodeColumns(now, incidents).filter((c) => !["revision", "address", "last_seen"].includes(c.key)); // they are of the present
    return [...kept.map((c) => (c.key === "state" ? { ...c, label: "State now" } : c)), reasonColumn<Node>(got.body, "node")];
  }, [nodes, sparks, whole, incidents]);
  const table = (
    <Table
      caption="Nodes" columns={columns} rows={nodes} brief={!whole} {...choices}
      id={(n) => n.id} testid={(n) => `node-row-${n.id}`} href={(n) => nodeHref(n.id)}
      order={(a, b) => BADNESS[a.state] - BADNESS[b.state] || byTone(tone(a), tone(b)) || (a.name || a.id).localeCompare(b.name || b.id, "en", { numeric: true })}
      {...(whole || nodes.length > FEW ? { fields: nodeFields, fieldNames: NODE_FIELDS, hint: "state:down group:eu" } : {})}
      empty="No nodes have enrolled or sent telemetry yet."
    />
  );
  return isNow(w) ? table : <Pending what="The traffic" state={got.state} problem={got.problem} has={got.body !== undefined}>{table}</Pending>;
}

const NODE_FIELDS = ["state", "group", "name", "id", "address", "version", "revision", "is", "label"] as const;

function nodeFields(n: Node) {
  return {
    state: n.state,
    group: n.group,
    name: n.name,
    id: n.id,
    address: n.address,
    version: n.version,
    revision: revisionOf(n).text,
    is: [n.managed ? "managed" : "unmanaged", ...(n.conditions ?? []).map((c) => c.kind)],
    label: Object.entries(n.labels ?? {}).map(([k, v]) => `${k}=${v}`),
  };
}

export function BackendsTable({ store, whole }: { store: Store; whole: boolean }) {
  const w = useWindow(store);
  const live = useStore(store, (s) => s.overview?.backends) ?? NO_BACKENDS;
  const got = useData(store, trafficPath(w, { by: "backend" }));
  const backends = useMemo(() => (isNow(w) ? live : backendsIn(got.body)), [w, live, got]);
  const choices = useChoices(store, whole);
  const ejections = useEjections(store);
  const incidents = useIncidents(store);
  const tone = (b: Backend) => toneOf(incidents, namesBackend(b.id));
  const columns = useMemo(() => [...backendColumns(ejections, incidents).filter((c) => isNow(w) || c.key !== "nodes"), reasonColumn<Backend>(got.body, "backend")], [w, got, ejections, incidents]);
  const table = (
    <Table
      caption="Backends" columns={columns} rows={backends} brief={!whole} {...choices}
      id={(b) => b.id} testid={(b) => `backend-row-${b.id}`} href={(b) => backendHref(b.id)}
      order={(a, b) => byTone(tone(a), tone(b)) || a.id.localeCompare(b.id, "en", { numeric: true })}
      {...(whole || backends.length > FEW ? { fields: (b: Backend) => ({ id: b.id, endpoint: b.endpoints ?? [] }), fieldNames: ["id", "endpoint"], hint: "billing endpoint:/v1" } : {})}
      empty={isNow(w) ? "No node has called a backend yet." : "No node called a backend in this window."}
    />
  );
  return isNow(w) ? table : <Pending what="The traffic" state={got.state} problem={got.problem} has={got.body !== undefined}>{table}</Pending>;
}

/** Calls to backends, one row for each backend or for each calling node. search selects the requests behind them. */
export function CallsTable({ store, calls, by, search }: { store: Store; calls: Loaded<TrafficList>; by: "node" | "backend"; search: Search }) {
  const choices = useChoices(store, false);
  const rows = calls.body?.rows ?? [];
  const nodeName = useNodeNames(store);
  const id = (r: TrafficRow): string => r[by] ?? "";
  const name = (r: TrafficRow): string => (by === "node" ? nodeName(id(r)) : id(r));
  const incidents = useIncidents(store);
  const tone = (r: TrafficRow) => toneOf(incidents, (by === "node" ? namesNode : namesBackend)(id(r)));
  const columns: Column<TrafficRow>[] = [
    { key: "name", label: by === "node" ? "Node" : "Backend", sort: name, cell: (r) => <><Mark tone={tone(r)} />{name(r)}</> },
    ...activityColumns(activityOf, true),
    { key: "reason", label: "Main reason", sort: (r) => reasonsOf(r)[0]?.text, cell: (r) => <TopReason row={r} search={{ ...search, [by]: id(r) }} /> },
  ];
  const tenths = (r: TrafficRow): number => Math.ceil(10 * failureShare(r.failures, r)); // coarse, so that rows keep their places
  return (
    <Pending what="The calls" state={calls.state} problem={calls.problem} has={calls.body !== undefined}>
      <Table
        caption={by === "node" ? "Nodes" : "Backends"} columns={columns} rows={rows} id={id} testid={(r) => `cell-row-${id(r)}`}
        href={(r) => (by === "node" ? nodeHref(id(r)) : backendHref(id(r)))} brief {...choices}
        {...(rows.length > FEW ? { fields: (r: TrafficRow) => ({ name: name(r), reason: reasonsOf(r).flatMap((c) => [c.reason, c.text]) }), fieldNames: ["name", "reason"], hint: "reason:connection" } : {})}
        order={(a, b) => byTone(tone(a), tone(b)) || tenths(b) - tenths(a) || name(a).localeCompare(name(b), "en", { numeric: true })} empty="No calls in this window."
      />
    </Pending>
  );
}
