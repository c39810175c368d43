// One group: what it should run and what it runs, its revisions, its rollouts.

import { may } from "../access";
import { restartGroup, rollBack } from "../actions";
import type { Node, Revision, Rollout } from "../api";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { Course, useAnswer } from "../components/course";
import { Fact, Facts, Gone } from "../components/facts";
import { Time } from "../components/marks";
import { More } from "../components/more";
import { Commit, GitNote } from "../components/revision";
import { RevisionStateMark } from "../components/revisionstate";
import { RollbackEffects } from "../components/rollbackeffects";
import { RolloutForm } from "../components/rolloutform";
import { RolloutMark, RolloutProgress } from "../components/steps";
import { Table } from "../components/table";
import { WindowPicker } from "../components/window";
import { BYTES, COUNT, figure } from "../figure";
import { NONE, parseTime, plural, rate } from "../format";
import { navigate } from "../navigate";
import { groupsPath, revisionsPath, rolloutsPath } from "../resources";
import { diffHref, editHref, endpointsHref, groupHref, rolloutHref, uploadHref, withKey } from "../routes";
import { spread, underWay } from "../rollouts";
import { managerNow, type Store, useData, useStore } from "../store";
import { RolloutList } from "./config";
import { LaterPage } from "./later";

const NO_NODES: Node[] = [];

export function GroupPage({ store, id }: { store: Store; id: string }) {
  const groups = useData(store, groupsPath);
  const revisions = useData(store, revisionsPath(id));
  const rollouts = useData(store, rolloutsPath);
  const nodes = useStore(store, (s) => s.overview?.nodes) ?? NO_NODES;
  const query = useStore(store, (s) => s.route.query);
  const traffic = useAnswer(store);
  const g = groups.body?.items?.find((x) => x.name === id);
  if (!g) return groups.state === "failed" ? <Pending what="The groups" state="failed" problem={groups.problem} has={false}>{null}</Pending> : <Gone what="group" id={id} loading={groups.body === undefined} href="/config" all="All groups" />;
  const own = (rollouts.body?.items ?? []).filter((r) => r.group === id);
  const running = own.find((r) => underWay(r.state));
  const runs = spread(nodes, id);
  const wanted = Number(query.get("rollout"));
  const chosen = revisions.body?.items?.find((r) => r.number === wanted);
  const back = g.rollback_to;
  const alive = nodes.filter((n) => n.managed && n.group === id && n.state === "alive").length;
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/config">Configuration</a> / </span>{id}</h1>
          <WindowPicker store={store} />
        </header>
        <GitNote group={g} />
        <Facts>
          <Fact name="Desired" testid="group-desired">{g.desired === 0 ? "own files" : `revision ${g.desired}`}</Fact>
          <Fact name="Running">{runs.length === 0 ? NONE : runs.map((x) => <span key={x.text} class={x.revision !== g.desired ? "tone-warn" : undefined}>{x.text}{" "}</span>)}</Fact>
          <Fact name="Format">{g.format}</Fact>
          {g.require_preview && <Fact name="Preview">required</Fact>}
        </Facts>
        <div class="actions">
          <div class="row">
            {g.current !== undefined && g.format !== "opaque" && <a class="button button-primary" href={endpointsHref(id)} data-testid="endpoints">Endpoints</a>}
            <a class="button" href={`${groupHref(id)}/credentials`} data-testid="credentials">Credentials</a>
            <a class="button" href={editHref(id)} data-testid="edit">{g.git ? "View the file" : "Edit the file"}</a>
            {!g.git && <a class="button" href={uploadHref(id)} data-testid="upload">Upload a revision</a>}
            {may(store.state.me, "operator", "", id) && (
              <More label={back === undefined ? "Restart" : "Roll back or restart"} testid="actions">
                {back !== undefined && (
                  <Act
                    store={store} action={rollBack(id, g.desired)} pinned label={`Roll back to ${back}`} danger testid="rollback"
                    effect={
                      <>
                        <p><strong>{plural(alive, "gateway")}</strong> of {id} will roll back from revision {g.desired} to <strong>{back}</strong>, the last working revision. The group serves {rate(g.activity?.requests_per_second)}.</p>
                        {g.desired > 0 && <RollbackEffects group={id} from={g.desired} to={back} />}
                      </>
                    }
                    after={(d) => d.state === "done" && navigate(store, rolloutHref((d.body as Rollout).id))}
                  />
                )}
                <Act
                  store={store} action={restartGroup(id)} label={`Restart ${plural(alive, "gateway")}`} disabled={alive === 0 || running !== undefined} testid="restart-group"
                  effect={<p>The workers of <strong>{plural(alive, "gateway")}</strong> are restarted one at a time. Each drains, restarts and becomes ready before the next. The group serves {rate(g.activity?.requests_per_second)}.</p>}
                  after={(d) => d.state === "done" && (d.body as Rollout | undefined)?.id && navigate(store, rolloutHref((d.body as Rollout).id))}
                />
              </More>
            )}
          </div>
          <Progress store={store} of={rollBack(id, g.desired).key} />
          <Progress store={store} of={restartGroup(id).key} />
        </div>
        {running && (
          <p class="note" data-testid="running">
            <a href={rolloutHref(running.id)}>{running.strategy === "restart" ? "A restart" : `The rollout of revision ${running.to}`}</a> is in progress: <RolloutMark r={running} /> <RolloutProgress r={running} />{running.reason ? `. ${running.reason}` : ""}
          </p>
        )}
      </section>
      {chosen && <RolloutForm key={chosen.number} store={store} revision={chosen} group={g} size={alive} running={running} last={own.findLast((r) => r.to === g.target)} />}
      {revisions.body?.items?.some((r) => r.state === "draft" || r.left_out_by) && <LaterPage store={store} view="Drafts" />}
      <section aria-labelledby="revisions-title">
        <header class="bar"><h2 id="revisions-title">Revisions</h2></header>
        <Pending what="The revisions" state={revisions.state} problem={revisions.problem} has={revisions.body !== undefined}>
          <RevisionTable store={store} group={id} revisions={revisions.body?.items ?? []} desired={g.desired} current={g.current} nodes={runs} />
        </Pending>
      </section>
      <Course store={store} got={traffic} />
      <section aria-labelledby="rollouts-title">
        <header class="bar"><h2 id="rollouts-title">Rollouts</h2></header>
        <Pending what="The rollouts" state={rollouts.state} problem={rollouts.problem} has={rollouts.body !== undefined}>
          <RolloutList store={store} rollouts={own} withGroup={false} />
        </Pending>
      </section>
    </>
  );
}

function RevisionTable({ store, group, revisions, desired, current, nodes }: { store: Store; group: string; revisions: readonly Revision[]; desired: number; current: number | undefined; nodes: ReturnType<typeof spread> }) {
  const query = useStore(store, (s) => s.route.query);
  const now = managerNow(store.state, Date.now());
  const on = (n: number): number => nodes.find((x) => x.revision === n)?.count ?? 0;
  const columns: Column<Revision>[] = [
    { key: "number", label: "Revision", sort: (r) => r.number, raw: (r) => String(r.number), cell: (r) => <>{r.number}{r.number === current && current !== desired && <span class="tag" title="the next edit is based on it">current</span>}</> },
    { key: "message", label: "Message", sort: (r) => r.message, cell: (r) => <span class="message" title={r.message}>{r.message || NONE}</span> },
    ...(revisions.some((r) => r.commit) ? [{ key: "commit", label: "Commit", sort: (r: Revision) => r.commit, cell: (r: Revision) => (r.commit ? <Commit revision={r} /> : NONE) }] : []),
    { key: "nodes", label: "Gateways", title: "gateways that confirmed it", figure: (r) => figure(COUNT, on(r.number)) },
    { key: "author", label: "By", sort: (r) => r.author, cell: (r) => r.author || NONE },
    { key: "created", label: "Created", sort: (r) => parseTime(r.created), cell: (r) => <Time at={parseTime(r.created)} now={now} /> },
    { key: "bytes", label: "Size", minor: true, figure: (r) => figure(BYTES, r.bytes) },
    { key: "sha256", label: "SHA-256", minor: true, least: true, sort: (r) => r.sha256, cell: (r) => <code title={r.sha256}>{r.sha256.slice(0, 12)}</code> },
    { key: "warnings", label: "Warnings", minor: true, figure: (r) => figure(COUNT, r.warnings?.length ?? 0), dress: (text, r) => <span title={r.warnings?.map((w) => w.message).join("\n")}>{text}</span> },
    { key: "standing", label: "State", sort: (r) => r.state, cell: (r) => <RevisionStateMark state={r.state} /> },
    {
      key: "do", label: "", sort: () => undefined,
      cell: (r) => (
        <span class="links">
          <a href={`${editHref(group)}?revision=${r.number}`}>{r.source === "template" ? "Sources" : "Text"}</a>
          {r.number !== desired ? <a href={diffHref(group, desired || r.parent, r.number)}>{desired > 0 ? `Compare with ${desired}` : r.parent > 0 ? `Compare with ${r.parent}` : ""}</a> : r.parent > 0 && <a href={diffHref(group, r.parent, r.number)}>Compare with {r.parent}</a>}
          {r.number !== desired && <a href={groupHref(group) + withKey(query, "rollout", String(r.number))} data-testid={`roll-out-${r.number}`}>Roll out…</a>}
        </span>
      ),
    },
  ];
  const newest = [...revisions].sort((a, b) => b.number - a.number);
  return <Table caption="Revisions" columns={columns} rows={newest} id={(r) => String(r.number)} testid={(r) => `revision-row-${r.number}`} brief empty="No revisions have been uploaded yet. The gateways run their own files." />;
}
