// The deploys of unmanaged gateways and of backends, and the rollouts of nodes, in one list.

import type { ComponentChildren } from "preact";
import { may } from "../access";
import type { Deploy, Rollout } from "../api";
import { Pending } from "../components/act";
import { useChoices } from "../components/choices";
import type { Column } from "../components/column";
import { DeployVerdict } from "../components/deploys";
import { Time } from "../components/marks";
import { RolloutMark } from "../components/steps";
import { NamePicker, useScope } from "../components/names";
import { Table } from "../components/table";
import { WindowPicker } from "../components/window";
import { changeOf, deployHref, deploysPath, MAX_DEPLOYS, stateOfBackend } from "../deploys";
import { NONE, plural } from "../format";
import { rolloutsPath, scoped } from "../resources";
import { revisionName } from "../rollouts";
import { pinned, rolloutHref } from "../routes";
import { managerNow, type Store, useData, useStore, useWindow } from "../store";

interface Row {
  href: string;
  testid: string;
  started: number;
  of: string;
  change: string;
  state: string;
  verdict: ComponentChildren;
  reason: string;
}

function rowOfDeploy(d: Deploy): Row {
  const notices = d.notices ? `; the 401s and 403s of ${plural(d.notices.length, "endpoint")} have stopped` : "";
  const followUp = d.follow_up ? `; at the other endpoints: ${d.follow_up.reason}` : "";
  const aftermath = d.aftermath ? `. ${d.aftermath.text}` : "";
  return {
    href: deployHref(d.id),
    testid: `deploy-row-${d.id}`,
    started: Date.parse(d.started),
    of: d.display_name ?? d.service,
    change: changeOf(d),
    state: d.of_backend ? stateOfBackend(d.of_backend) : (d.result ?? "pending"),
    verdict: <DeployVerdict d={d} />,
    reason: (d.of_backend?.traffic?.text ?? d.reason ?? "") + followUp + notices + aftermath,
  };
}

function rowOfRollout(r: Rollout): Row {
  return {
    href: rolloutHref(r.id),
    testid: `rollout-row-${r.id}`,
    started: Date.parse(r.started),
    of: r.group,
    change: r.strategy === "restart" ? "Restart" : `${revisionName(r.from)} → ${revisionName(r.to)}`,
    state: r.state,
    verdict: <RolloutMark r={r} />,
    reason: r.reason ?? "",
  };
}

export function DeploysPage({ store }: { store: Store }) {
  const w = useWindow(store);
  const scope = useScope(store);
  const deploys = useData(store, deploysPath(w, scope));
  const rollouts = useData(store, scoped(rolloutsPath, scope));
  const me = useStore(store, (s) => s.me);
  const hasNodes = useStore(store, (s) => s.overview?.nodes?.some((n) => n.managed));
  const choices = useChoices(store, true);
  const now = managerNow(store.state, Date.now());
  const { from, to } = pinned(w, now / 1000);
  const isWithin = (r: Row): boolean => r.started >= from * 1000 && (w.kind === "live" || r.started <= to * 1000);
  const rows = [
    ...(deploys.body?.items ?? []).map(rowOfDeploy),
    ...(rollouts.body?.items ?? []).map(rowOfRollout).filter(isWithin),
  ];
  const columns: Column<Row>[] = [
    { key: "change", label: "Change", sort: (r) => r.change, cell: (r) => <bdi>{r.change}</bdi> },
    { key: "state", label: "Verdict", sort: (r) => r.state, cell: (r) => r.verdict },
    { key: "of", label: "Service", sort: (r) => r.of, cell: (r) => <bdi>{r.of}</bdi> },
    { key: "started", label: "Started", sort: (r) => r.started, cell: (r) => <Time at={r.started} now={now} /> },
    { key: "reason", label: "Reason", wrap: true, sort: (r) => r.reason, cell: (r) => r.reason || NONE },
  ];
  return (
    <>
      <header class="bar">
        <h1>Deploys</h1>
        <WindowPicker store={store} />
      </header>
      <NamePicker store={store} />
      <Pending what="The deploys" state={deploys.state} problem={deploys.problem} has={deploys.body !== undefined}>
        <Table
          {...choices}
          caption="Deploys and rollouts"
          columns={columns}
          rows={rows}
          order={(a, b) => b.started - a.started}
          id={(r) => r.href}
          testid={(r) => r.testid}
          href={(r) => r.href}
          empty="No deploy in this time. One shows when a gateway reports a new service_version, or replaces another process. Those of backends come from their traces, or from binnacle deploys record."
        />
      </Pending>
      {deploys.body?.items.length === MAX_DEPLOYS && (
        <p class="aside">Only the newest {MAX_DEPLOYS} deploys are listed. Choose an earlier time for others.</p>
      )}
      {rollouts.state === "failed" && <p class="problem">The rollouts are missing: {rollouts.problem}</p>}
      {hasNodes && me && !may(me, "operator") && (
        <p class="aside">The rollouts of managed gateways need the role operator.</p>
      )}
    </>
  );
}
