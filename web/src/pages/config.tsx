// The configuration lines of the cluster: its groups, and what was rolled out
// last.

import { Pending } from "../components/act";
import type { Column } from "../components/column";
import { Time } from "../components/marks";
import { NeedsNode } from "../components/needsnode";
import { RolloutMark, RolloutProgress } from "../components/steps";
import { Table } from "../components/table";
import type { Group, Rollout } from "../api";
import { COUNT, DURATION, figure, RATE, SHARE } from "../figure";
import { NONE, parseTime } from "../format";
import { groupsPath, lastMinutePath, rolloutsPath } from "../resources";
import { groupHref, rolloutHref, uploadHref } from "../routes";
import { spread, underWay } from "../rollouts";
import { managerNow, type Store, useData, useManaged, useStore } from "../store";
import type { Node } from "../api";
import { failedShares } from "../traffic";

const NO_NODES: Node[] = [];

/** Groups with a button for uploads on top; the others have theirs on their pages. */
const MOST_BUTTONS = 3;

export function ConfigPage({ store }: { store: Store }) {
  const groups = useData(store, groupsPath);
  const rollouts = useData(store, rolloutsPath);
  const nodes = useStore(store, (s) => s.overview?.nodes) ?? NO_NODES;
  const isManaged = useManaged(store);
  const running = new Map((rollouts.body?.items ?? []).filter((r) => underWay(r.state)).map((r) => [r.group, r]));
  const failed = failedShares(useData(store, lastMinutePath()).body, (row) => row.group ?? "");
  const columns: Column<Group>[] = [
    { key: "name", label: "Group", sort: (g) => g.name, cell: (g) => g.name },
    { key: "desired", label: "Desired", sort: (g) => g.desired, raw: (g) => String(g.desired), cell: (g) => (g.desired === 0 ? "each gateway's own file" : `revision ${g.desired}`) },
    { key: "runs", label: "Running", sort: (g) => spread(nodes, g.name).length, cell: (g) => spread(nodes, g.name).map((x) => x.text).join(", ") || NONE },
    { key: "nodes", label: "Gateways", figure: (g) => figure(COUNT, g.nodes) },
    { key: "revisions", label: "Revisions", figure: (g) => figure(COUNT, g.revisions) },
    { key: "format", label: "Format", minor: true, sort: (g) => g.format, cell: (g) => g.format },
    { key: "rate", label: "Requests, last minute", figure: (g) => figure(RATE, g.activity?.requests_per_second) },
    { key: "ratio", label: "Failed, last minute", figure: (g) => figure(SHARE, failed.get(g.name)) },
    { key: "rollout", label: "In progress", sort: (g) => running.get(g.name)?.started, cell: (g) => { const r = running.get(g.name); return r ? <RolloutMark r={r} /> : NONE; } },
  ];
  if (store.state.overview && !isManaged) {
    return <NeedsNode title="Configuration">This view rolls out configurations to managed gateways. A stock KrakenD reads only its own file; <a href="/deploys">Deploys</a> checks its changes.</NeedsNode>;
  }
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">Configuration</h1>
          {(groups.body?.items ?? []).filter((g) => !g.git).slice(0, MOST_BUTTONS).map((g) => <a key={g.name} class="button button-plain" href={uploadHref(g.name)} data-testid={`upload-${g.name}`}>Upload for {g.name}</a>)}
        </header>
        <Pending what="The groups" state={groups.state} problem={groups.problem} has={groups.body !== undefined}>
          <Table caption="Groups" columns={columns} rows={groups.body?.items ?? []} id={(g) => g.name} testid={(g) => `group-row-${g.name}`} href={(g) => groupHref(g.name)} empty="No gateways have joined, and no configuration has been uploaded yet." />
        </Pending>
      </section>
      <section aria-labelledby="rollouts-title">
        <header class="bar"><h2 id="rollouts-title">Rollouts</h2></header>
        <Pending what="The rollouts" state={rollouts.state} problem={rollouts.problem} has={rollouts.body !== undefined}>
          <RolloutList store={store} rollouts={rollouts.body?.items ?? []} withGroup />
        </Pending>
      </section>
    </>
  );
}

/** Rollouts shown at once. */
const MOST = 30;

export function RolloutList({ store, rollouts, withGroup }: { store: Store; rollouts: readonly Rollout[]; withGroup: boolean }) {
  const now = managerNow(store.state, Date.now());
  const columns: Column<Rollout>[] = [
    { key: "what", label: "Rollout", sort: (r) => r.started, cell: (r) => (r.strategy === "restart" ? "Restart" : `${r.from === 0 ? "own files" : r.from} → ${r.to === 0 ? "own files" : r.to}`) },
    ...(withGroup ? [{ key: "group", label: "Group", sort: (r: Rollout) => r.group, cell: (r: Rollout) => r.group }] : []),
    { key: "state", label: "State", sort: (r) => r.state, cell: (r) => <RolloutMark r={r} /> },
    { key: "progress", label: "Gateways", sort: (r) => r.confirmed?.length, cell: (r) => <RolloutProgress r={r} /> },
    { key: "strategy", label: "Strategy", sort: (r) => r.strategy, minor: true, cell: (r) => (r.steps?.length ? `${r.steps.length} steps` : r.strategy) },
    { key: "author", label: "By", sort: (r) => r.author, minor: true, cell: (r) => r.author || NONE },
    { key: "started", label: "Started", sort: (r) => parseTime(r.started), cell: (r) => <Time at={parseTime(r.started)} now={now} /> },
    { key: "took", label: "Duration", figure: (r) => figure(DURATION, took(r, now) / 1000) },
  ];
  const newest = [...rollouts].sort((a, b) => (parseTime(b.started) ?? 0) - (parseTime(a.started) ?? 0)).slice(0, MOST);
  return <Table caption="Rollouts" columns={columns} rows={newest} id={(r) => r.id} testid={(r) => `rollout-row-${r.id}`} href={(r) => rolloutHref(r.id)} brief empty="No rollout yet: each gateway runs its own file." />;
}

const took = (r: Rollout, now: number): number => (parseTime(r.ended) ?? now) - (parseTime(r.started) ?? now);
