// The table of nodes, and the card of one.

import { useMemo } from "preact/hooks";
import type { Incident, Node, NodePhase, TrafficList } from "../api";
import { buildOf, NONE, parseTime, when } from "../format";
import { byTone, concerns, toneOf } from "../health";
import { nodeHref } from "../routes";
import { managerNow, type Store, useStore } from "../store";
import { countsOf } from "../traffic";
import { trendsOf } from "../trends";
import { countColumns } from "./breakdown";
import { Expiry } from "./certificates";
import { useChoices } from "./choices";
import type { Column } from "./column";
import { useIncidents } from "./incidents";
import { conditionsOf, Mark, phaseOf, StateMark } from "./marks";
import { useChosenGroups } from "./names";
import { requestsTrend } from "./sparkline";
import { Table } from "./table";

/** "no data since 02:41" where there was some once. */
function Silence({ since, now }: { since: number | undefined; now: number }) {
  return <span class="silent">{since === undefined ? "no data yet" : `no data since ${when(since, now)}`}</span>;
}

/** Marks a gateway that has joined the cluster. The others only send telemetry. */
export function ManagedBadge({ node }: { node: Node }) {
  return node.managed ? <span class="tag" title="has joined the cluster, and gets its configuration from the manager">managed</span> : null;
}

const WORST_FIRST: readonly NodePhase[] = ["down", "unreachable", "unavailable", "not_ready", "suspect", "unknown", "drain_pending", "draining", "resuming", "alive", "left"];
const badness = (n: Node): number => WORST_FIRST.indexOf(phaseOf(n));

/** What a node runs: its confirmed revision, and the one it should run where that differs. */
export function revisionOf(n: Node): { text: string; off: boolean } {
  const { applied, desired } = n.ledger ?? { applied: null, desired: null };
  if (!n.managed) return { text: NONE, off: false };
  const has = n.runs === "revision" ? String(applied?.number) : (n.runs ?? "unknown").replace("_", " ");
  return desired && desired.sha256 !== "" && desired.sha256 !== applied?.sha256 ? { text: `${has} → ${desired.number}`, off: true } : { text: has, off: false };
}

/** Telemetry younger than this is live: nodes export every 10 s. */
const LIVE_MS = 30_000;

const toneOfNode = (incidents: readonly Incident[], n: Node) => toneOf(incidents, (i) => concerns(i, { node: n.id }));

function nodeColumns(now: number, incidents: readonly Incident[], traffic: Column<Node>[]): Column<Node>[] {
  return [
    { key: "name", label: "Gateway", sort: (n) => n.name || n.id, raw: (n) => n.name || n.id, cell: (n) => <span title={n.id}><Mark tone={toneOfNode(incidents, n)} />{n.name || n.id}<ManagedBadge node={n} /></span> },
    {
      key: "state", label: "State", sort: (n) => badness(n), raw: (n) => [phaseOf(n), ...(n.managed ? [] : ["unmanaged"]), ...conditionsOf(n).map((c) => c.kind)].join(" ").replaceAll("_", " "),
      cell: (n) => (
        <>
          <StateMark node={n} title={[n.phase_cause, n.phase_since && `since ${when(Date.parse(n.phase_since), now)}`].filter(Boolean).join(", ") || undefined} />
          {conditionsOf(n).map((c) => <span key={c.kind} class="tag" title={c.cause}>{c.kind.replaceAll("_", " ")}</span>)}
        </>
      ),
    },
    { key: "group", label: "Service", sort: (n) => n.service || n.group, cell: (n) => <span class="name short">{n.service || n.group || NONE}</span> },
    { key: "revision", label: "Revision", sort: (n) => n.ledger?.applied?.number, raw: (n) => (n.runs === "nothing" || n.runs === "unknown" ? "" : String(n.ledger?.applied?.number ?? "")), cell: (n) => <span class={revisionOf(n).off ? "tone-warn" : undefined}>{revisionOf(n).text}</span> },
    { key: "address", label: "Address", minor: true, least: true, sort: (n) => n.address, cell: (n) => n.address || NONE },
    ...traffic,
    {
      key: "last_seen", label: "Data", title: "newest telemetry", sort: (n) => parseTime(n.activity?.last_seen), raw: (n) => n.activity?.last_seen ?? "", minor: true,
      cell: (n) => {
        const seen = parseTime(n.activity?.last_seen);
        return seen !== undefined && now - seen < LIVE_MS ? <span title={when(seen, now)}>live</span> : <Silence since={seen} now={now} />;
      },
    },
  ];
}

/** Adds what each node runs and, if any has one, its certificate that expires first. */
function withInventory(columns: Column<Node>[], nodes: readonly Node[], now: number): Column<Node>[] {
  const version: Column<Node> = { key: "version", label: "Version", minor: true, sort: (n) => n.version, cell: (n) => <span class="name short" title={buildOf(n)}>{n.version || NONE}</span> };
  if (!nodes.some((n) => n.certificates?.length)) return [...columns, version];
  return [...columns, version, {
    key: "certificate", label: "Certificate", title: "time until the first certificate expires", sort: (n) => parseTime(n.certificates?.[0]?.expires),
    cell: ({ certificates: all = [] }) => (all[0] ? <><Expiry certificate={all[0]} now={now} />{all.some((c) => c.problem) && <span class="tag" title="the gateway could not reload its certificate files">ignored</span>}</> : NONE),
  }];
}

/** The nodes as they are now, with their traffic in the window. */
export function NodesTable({ store, traffic, steps }: { store: Store; traffic: TrafficList | undefined; steps?: TrafficList | undefined }) {
  const live = useStore(store, (s) => s.overview?.nodes);
  const [choices, incidents, now] = [useChoices(store, true), useIncidents(store), managerNow(store.state, Date.now())];
  const isChosen = useChosenGroups(store);
  const counts = useMemo(() => {
    const rows = new Map((traffic?.rows ?? []).map((r) => [r.node, r]));
    const figures = traffic ? countColumns((n: Node) => countsOf(rows.get(n.id)), "Requests") : [];
    const columns: Column<Node>[] = figures.map((c) => ({ ...c, least: c.minor }));
    return steps ? [{ ...requestsTrend(trendsOf(steps, "node"), (n: Node) => ({ node: n.id })), minor: true }, ...columns] : columns;
  }, [traffic, steps]);
  const nodes = (live ?? []).filter((n) => isChosen([n.group]));
  const tone = (n: Node) => toneOfNode(incidents, n);
  const hasRevisions = !live?.length || live.some((n) => n.managed);
  const basic = nodeColumns(now, incidents, counts).filter((c) => hasRevisions || c.key !== "revision");
  return (
    <Table
      caption="Gateways" columns={withInventory(basic, nodes, now)} rows={nodes} {...choices}
      id={(n) => n.id} testid={(n) => `node-row-${n.id}`} href={(n) => nodeHref(n.id)}
      order={(a, b) => badness(a) - badness(b) || byTone(tone(a), tone(b)) || (a.name || a.id).localeCompare(b.name || b.id, "en", { numeric: true })}
      fields={nodeFields} fieldNames={NODE_FIELDS} hint="state:down group:eu"
      empty={live ? <>No gateway has sent telemetry yet. <a href="/senders">Add one</a></> : "Loading…"}
    />
  );
}

const NODE_FIELDS = ["state", "group", "name", "id", "address", "version", "revision", "is", "label"] as const;

function nodeFields(n: Node) {
  return {
    state: phaseOf(n),
    group: n.group,
    name: n.name,
    id: n.id,
    address: n.address,
    version: n.version,
    revision: revisionOf(n).text,
    is: [n.managed ? "managed" : "unmanaged", ...conditionsOf(n).map((c) => c.kind), phaseOf(n)],
    label: Object.entries(n.labels ?? {}).map(([k, v]) => `${k}=${v}`),
  };
}

export function NodeCard({ store, id }: { store: Store; id: string }) {
  const n = useStore(store, (s) => s.overview?.nodes?.find((x) => x.id === id));
  if (!n) return null;
  return (
    <div class="panel card">
      <strong>{n.name || n.id}<ManagedBadge node={n} /></strong>
      <StateMark node={n} />
      <span class="aside">{[n.managed ? `group ${n.group}` : n.service, n.managed && `revision: ${revisionOf(n).text}`, n.address].filter(Boolean).join(" · ")}</span>
      <span class="apart"><a class="button" href={nodeHref(id)}>Log, history and actions</a></span>
    </div>
  );
}
