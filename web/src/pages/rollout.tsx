// One rollout: the path of its steps, the verdicts with their evidence, what
// happens next, and the buttons that steer it.

import { useState } from "preact/hooks";
import { may } from "../access";
import { promoteStep, rollBack, startRollout, steerRollout } from "../actions";
import type { History, Rollout, RolloutReport, TrafficList, Verdict } from "../api";
import { Act, Pending, Progress } from "../components/act";
import { axisOf, Chart, Marks, middleOf, useMarks } from "../components/charts";
import { Fact, Facts, Gone } from "../components/facts";
import { Time } from "../components/marks";
import { type Line, Plot } from "../components/plot";
import { LeftOutDrafts } from "../components/revisionstate";
import { DraftsAtStake, RollbackEffects } from "../components/rollbackeffects";
import { isOpen, RolloutMark, StepPath, VerdictMark } from "../components/steps";
import { BeforeAndAfter, Comparisons, SaturationTable } from "../components/gatetables";
import { and, exact, NONE, parseTime, plural, rate, ratio, seconds, span } from "../format";
import { navigate } from "../navigate";
import type { Path } from "../need";
import { evidencePath, groupsPath, loaded, revisionsPath, rolloutPath, shownStep } from "../resources";
import { diffHref, groupHref, nodeHref, rolloutHref, withKey } from "../routes";
import { nextWords, promoteLabel, reach, revisionName, share, stepSize, touched, underWay } from "../rollouts";
import { managerNow, type Store, useData, useNow, useStore } from "../store";
import { shareOf, type Step, stepsOf } from "../traffic";

export function RolloutPage({ store, id }: { store: Store; id: string }) {
  const got = useData(store, rolloutPath(id));
  const nodes = useStore(store, (s) => s.overview?.nodes) ?? [];
  const query = useStore(store, (s) => s.route.query);
  useNow();
  const now = managerNow(store.state, Date.now());
  const r = got.body;
  if (!r) return got.state === "failed" && got.status !== 404 ? <Pending what="The rollout" state="failed" problem={got.problem} has={false}>{null}</Pending> : <Gone what="rollout" id={id} loading={got.state === "loading"} href="/config" all="All groups" />;
  const names = new Map(nodes.map((n) => [n.id, n.name || n.id]));
  const nameOf = (n: string): string => names.get(n) ?? n;
  const shown = shownStep(r, query);
  const step = r.steps?.[shown];
  const next = nextWords(r, now);
  const refused = Object.entries(r.refused ?? {});
  return (
    <>
      <section aria-labelledby="title" data-testid="rollout">
        <header class="bar">
          <h1 id="title">
            <span class="crumb"><a href="/config">Configuration</a> / <a href={groupHref(r.group)}>{r.group}</a> / </span>
            {r.strategy === "restart" ? "Restart" : `${r.from === 0 ? "own files" : r.from} → ${r.to === 0 ? "own files" : r.to}`}
          </h1>
          <span data-testid="rollout-state" data-value={r.state}><RolloutMark r={r} /></span>
          <RevisionMessage store={store} r={r} />
        </header>
        {r.phase === "averted" && <p class="cause" data-testid="averted"><strong>The gate caught this change at {plural(r.returned?.length ?? 0, "gateway")}, and it was rolled back.</strong></p>}
        {r.reason && <p class={r.phase === "averted" ? "note good" : r.state === "failed" || r.state === "rolling_back" ? "problem bad" : "note"} data-testid="rollout-reason">{sentenceOf(r.reason)}</p>}
        {r.untested && <p class="note" data-testid="untested">Changed, but not tested by any request: {and(r.untested)}.</p>}
        <LeftOutDrafts drafts={r.undoes} verb="is undone by this rollout" testid="undoes" />
        <LeftOutDrafts drafts={r.left_out} verb="was left out, and waits on the group's page" />
        <Facts>
          <Fact name="Started"><Time at={parseTime(r.started)} now={now} exact /></Fact>
          {parseTime(r.ended) !== undefined && <Fact name="Ended"><Time at={parseTime(r.ended)} now={now} exact /></Fact>}
          <Fact name={parseTime(r.ended) === undefined ? "Running for" : "Duration"}>{span((parseTime(r.ended) ?? now) - (parseTime(r.started) ?? now))}</Fact>
          <Fact name="By">{r.author || NONE}</Fact>
          {r.expect && <Fact name="Expected effects">{r.expect.join(", ")}</Fact>}
          <Fact name="Confirmed" testid="confirmed">{exact(r.confirmed?.length ?? 0)}</Fact>
          {(r.returned?.length ?? 0) > 0 && <Fact name="Rolled back">{exact(r.returned?.length ?? 0)} of {exact(Math.max(touched(r), r.returned?.length ?? 0))}</Fact>}
          {r.from > 0 && r.to > 0 && r.strategy !== "restart" && <Fact name="Difference"><a href={diffHref(r.group, r.from, r.to)}>Compare {r.from} and {r.to}</a></Fact>}
        </Facts>
      </section>
      <section class="panel" aria-label="Steps">
        <StepPath r={r} now={now} nameOf={nameOf} shown={shown} hrefOf={(i) => withKey(query, "step", String(i))} />
        {next && <p class="next" data-testid="next"><strong>Next:</strong> {next}</p>}
        <Steer store={store} r={r} />
        {refused.length > 0 && (
          <ul class="refusals">
            {refused.slice(0, 20).map(([node, why]) => <li key={node}><a href={nodeHref(node)}>{nameOf(node)}</a>: <span class="tone-bad">{why}</span></li>)}
            {refused.length > 20 && <li class="aside">and {exact(refused.length - 20)} more</li>}
          </ul>
        )}
      </section>
      {step?.verdict && <Evidence store={store} r={r} v={step.verdict} open={isOpen(step)} name={shown === (r.steps?.length ?? 0) - 1 ? "all gateways" : stepSize(step)} now={now} nameOf={nameOf} />}
      {r.report && <Report report={r.report} now={now} />}
    </>
  );
}

function RevisionMessage({ store, r }: { store: Store; r: Rollout }) {
  const message = useStore(store, (s) => loaded(s.data, revisionsPath(r.group)).body?.items?.find((x) => x.number === r.to)?.message);
  return message && r.strategy !== "restart" ? <span class="aside">{message}</span> : null;
}

/** A reason as a sentence of its own. */
const sentenceOf = (text: string): string => `${(text[0] ?? "").toUpperCase()}${text.slice(1)}${/[.!?]$/.test(text) ? "" : "."}`;

/** Buttons that say what they do, for a rollout under way; and the way back, or another try, for one that ended. */
function Steer({ store, r }: { store: Store; r: Rollout }) {
  const me = useStore(store, (s) => s.me);
  const { group } = useGroup(store, r);
  if (!may(me, "operator", "", r.group)) return null;
  const count = touched(r);
  const verdict = r.steps?.[r.step ?? 0]?.verdict;
  const after = r.steps?.[(r.step ?? 0) + 1];
  const more = after ? Math.max(0, reach(after, group.length) - count) : 0;
  const steered = r.strategy === "steps" && (r.state === "running" || r.state === "paused");
  return (
    <div class="actions" data-testid="steer">
      <div class="row">
        {steered && (
          <Act
            store={store} action={promoteStep(r)} pinned label={promoteLabel(r)} primary={r.phase === "asking"} testid="promote"
            effect={
              <>
                <p>This skips the step's gate and is recorded under your name. {after ? <><strong>{plural(more, "more gateway")}</strong> {more === 1 ? "gets" : "get"} revision {r.to}: {exact(Math.min(group.length, count + more))} of {exact(group.length)} will then have it.</> : <>All {exact(group.length)} gateways keep revision {r.to}.</>}</p>
                {verdict && <p>Gate result: <VerdictMark result={verdict.result} />: {verdict.reason}</p>}
              </>
            }
          />
        )}
        {steered && r.state === "running" && <Act store={store} action={steerRollout(r, "pause")} label="Pause" testid="pause" />}
        {steered && r.state === "paused" && <Act store={store} action={steerRollout(r, "resume")} label="Resume" testid="resume" effect={<p>The rollout continues from step {exact((r.step ?? 0) + 1)}.</p>} />}
        <TakeBack store={store} r={r} follow />
        {r.state === "completed" && <a class="button button-plain" href={groupHref(r.group)}>Go to group {r.group}</a>}
        {(r.state === "failed" || r.state === "aborted" || r.state === "superseded") && r.strategy !== "restart" && <a class="button button-plain" href={`${groupHref(r.group)}?rollout=${r.to}`}>Try revision {r.to} again…</a>}
      </div>
      <TakeBackProgress store={store} r={r} />
      {underWay(r.state) && <Progress store={store} of={startRollout(r.group, { revision: r.to, strategy: "" }).key} done={() => "Started."} />}
    </div>
  );
}

/** The nodes of a rollout's group, and what they serve. */
function useGroup(store: Store, r: Rollout) {
  const overview = useStore(store, (s) => s.overview);
  const group = (overview?.nodes ?? []).filter((n) => n.managed && n.group === r.group && n.state !== "left");
  const traffic = rate(group.reduce((sum, n) => sum + (n.activity?.requests_per_second ?? 0), 0));
  return { group, traffic };
}

/** The button that undoes a rollout, while that is possible. With follow, it opens the rollback. */
export function TakeBack({ store, r, follow = false }: { store: Store; r: Rollout; follow?: boolean }) {
  const { group, traffic } = useGroup(store, r);
  const now = useData(store, groupsPath).body?.items?.find((g) => g.name === r.group);
  const back = now?.desired === r.to ? now.rollback_to : undefined;
  // The manager plans a rollback only where there is a way back.
  const isPlanned = r.state !== "queued" && (r.strategy === "steps" || r.from > 0);
  const count = touched(r);
  return (
    <>
      {underWay(r.state) && r.state !== "rolling_back" && (
        <Act
          store={store} action={steerRollout(r, "abort")} danger testid="abort"
          label={r.strategy === "restart" ? "Stop restarting" : count === 0 ? "Abort" : `Roll back ${plural(count, "gateway")} to ${r.from === 0 ? "own files" : r.from}`}
          effect={r.strategy === "restart" ? <p>The remaining gateways will not be restarted.</p> : <><p>The rollout ends, and <strong>{plural(count, "gateway")}</strong> will roll back to {revisionName(r.from)}. The group serves {traffic}.</p>{isPlanned && <DraftsAtStake group={r.group} />}</>}
        />
      )}
      {r.state === "completed" && r.strategy !== "restart" && back !== undefined && (
        <Act
          store={store} action={rollBack(r.group, r.to)} label={`Roll back ${plural(group.length, "gateway")} from ${r.to} to ${back}`} danger testid="rollback"
          effect={
            <>
              <p><strong>{plural(group.length, "gateway")}</strong> will roll back to revision {back}, the previous working revision. The group serves {traffic}.</p>
              <RollbackEffects group={r.group} from={r.to} to={back} />
            </>
          }
          after={(d) => follow && d.state === "done" && navigate(store, rolloutHref((d.body as Rollout).id))}
        />
      )}
    </>
  );
}

export function TakeBackProgress({ store, r }: { store: Store; r: Rollout }) {
  return <><Progress store={store} of={steerRollout(r, "abort").key} /><Progress store={store} of={rollBack(r.group, r.to).key} /></>;
}

const SIDES: readonly Line[] = [{ label: "canary", stroke: "canary", width: 1.75 }, { label: "control", stroke: "control", dash: [4, 3] }];

/** A verdict with what it rests on: two small charts and the numbers of the test. */
function Evidence({ store, r, v, open, name, now, nameOf }: { store: Store; r: Rollout; v: Verdict; open: boolean; name: string; now: number; nameOf: (id: string) => string }) {
  const path = evidencePath(r.group, v);
  const list = (ids: readonly string[] | undefined): string => {
    const all = (ids ?? []).map(nameOf);
    return all.length === 0 ? NONE : all.length <= 5 ? all.join(", ") : `${all.slice(0, 4).join(", ")} and ${exact(all.length - 4)} more`;
  };
  const from = parseTime(v.from);
  const at = parseTime(v.at);
  return (
    <section aria-labelledby="evidence-title" data-testid="evidence">
      <header class="bar">
        <h2 id="evidence-title">Gate for {name}</h2>
        <VerdictMark result={v.result} open={open} />
        <span class="aside">{plural(v.looks, "evaluation")}, the latest <Time at={at} now={now} exact /></span>
      </header>
      <p class={v.result === "fail" ? "problem bad" : open || v.result === "pass" ? "note good" : "note"}>{sentenceOf(v.reason)}</p>
      <Facts>
        <Fact name={`Canary, ${plural(v.canaries?.length ?? 0, "gateway")}`}>{list(v.canaries)}</Fact>
        {v.lockout?.names && <Fact name={`Locked out, ${plural(v.lockout.consumers, "consumer")}`}>{v.lockout.names.join(", ")}</Fact>}
        <Fact name="Control">{v.control === "before" ? "the same gateways, before the step" : list(v.controls)}</Fact>
        {from !== undefined && at !== undefined && <Fact name="Window">{span(at - from)}</Fact>}
      </Facts>
      {path && <EvidenceCharts store={store} path={path} group={r.group} revisions={v.control === "before" ? [r.to] : [r.to, r.from]} />}
      <details class="statistics" data-testid="statistics">
        <summary>Statistical details</summary>
        {(v.comparisons?.length ?? 0) > 0 && <Comparisons list={v.comparisons ?? []} at={v.at} open={open} />}
        {(v.saturation?.length ?? 0) > 0 && <SaturationTable list={v.saturation ?? []} at={v.at} open={open} />}
        {v.history && <HistoryLine h={v.history} />}
        {v.left_out ? <p class="aside">{plural(v.left_out, "comparison")} with weaker evidence {v.left_out === 1 ? "is" : "are"} not shown.</p> : null}
        {v.test && <p class="aside">Test: {v.test}. A canary as good as its control fails with a probability of at most {ratio(v.budget)}, across all comparisons and evaluations{v.history?.used && ". This assumes failure rates like those before the rollout; if failures rise on both sides, the probability can be up to five times higher"}.</p>}
      </details>
    </section>
  );
}

const EVIDENCE = [
  { title: "Failed share", testid: "evidence-failed", of: (s: Step) => shareOf(s, "failed"), atLeast: 0.01, format: ratio },
  { title: "p99", testid: "evidence-p99", of: (s: Step) => s.latency?.p99 ?? null, atLeast: 0.001, format: seconds },
];

/** The traffic of the canary's revision, and of the control's if there is one. */
function EvidenceCharts({ store, path, group, revisions }: { store: Store; path: Path<TrafficList>; group: string; revisions: number[] }) {
  const { body: list, state, problem } = useData(store, path);
  const [hover, setHover] = useState<number>();
  const sides = [0, 1].map((side) => (list ? stepsOf(list, (list.rows ?? []).filter((row) => (row.revision ?? 0) === revisions[side])) : []));
  const axis = axisOf(sides[0] ?? []);
  const marks = useMarks(store, axis, { group });
  return (
    <Pending what="The traffic" state={state} problem={problem} has={list !== undefined}>
      <div class="twocharts">
        {EVIDENCE.map(({ title, of, ...plot }) => {
          const columns = sides.map((steps) => steps.map(of));
          const legend = SIDES.slice(0, revisions.length).map((line, side) => ({ line, value: plot.format(columns[side]?.at(hover ?? -1)) }));
          return (
            <Chart key={title} title={title} legend={legend} above={<Marks marks={marks} {...axis} />}>
              <Plot {...axis} {...plot} label={`${title} of canary and control`} lines={SIDES} columns={[axis.steps.map(middleOf), ...columns]} height={120} withTimes marks={marks} onHover={setHover} />
            </Chart>
          );
        })}
      </div>
    </Pending>
  );
}

/** What the hours before the rollout told, and whether it counted. */
function HistoryLine({ h }: { h: History }) {
  const from = parseTime(h.from);
  const to = parseTime(h.to);
  const hours = from !== undefined && to !== undefined ? span(to - from) : "hours";
  const query = { query: h.query, start: String((from ?? 0) / 1000 + h.spell_seconds), end: String((to ?? 0) / 1000), step: String(h.spell_seconds) };
  return (
    <p class="aside" data-testid="history">
      {h.used
        ? <>Baseline from the {hours} before the rollout: {share(h.sum)} failed, and {ratio(h.worst)} in the worst of {plural(h.spells, "window")} of {seconds(h.spell_seconds)}. The gate uses it to choose its test. </>
        : <>The {hours} before the rollout were not used as a baseline: {h.note}. </>}
      <a href={`/prometheus/api/v1/query_range?${new URLSearchParams(query)}`} target="_blank" rel="noopener" title={h.query}>query</a>
    </p>
  );
}

function Report({ report, now }: { report: RolloutReport; now: number }) {
  return (
    <section aria-labelledby="report-title" data-testid="report">
      <header class="bar">
        <h2 id="report-title">Before and after</h2>
        <span class="aside"><Time at={parseTime(report.before_from)} now={now} /> – <Time at={parseTime(report.before_to)} now={now} /> against <Time at={parseTime(report.after_from)} now={now} /> – <Time at={parseTime(report.after_to)} now={now} /></span>
      </header>
      {report.note && <p class="note">{report.note}</p>}
      <BeforeAndAfter report={report} />
    </section>
  );
}
