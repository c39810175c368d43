// Availability and objectives: the error budgets that are left, and what has spent one of them.

import { useMemo, useState } from "preact/hooks";
import { may, mayReadConsumers } from "../access";
import { deleteObjective } from "../actions";
import type { BudgetReport, ConsumerBudget, Objective, PeriodBudget } from "../api";
import { draftOfObjective, periodPath, rangeOf } from "../availability";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import { AvailabilitySection } from "../components/availability";
import { countColumn, Expenses, Notes, PERCENT, percent, SECONDS, shareColumn, timeColumn } from "../components/budget";
import { Chart } from "../components/charts";
import { type Column, exportOnly, rangeColumns } from "../components/column";
import { Fact, Facts, Gone } from "../components/facts";
import { Shape } from "../components/marks";
import { NamePicker } from "../components/names";
import { type Line, Plot } from "../components/plot";
import { ObjectiveForm } from "../components/objectiveform";
import { Table } from "../components/table";
import { NoAccess } from "../components/noaccess";
import { figure, type Figure, type Unit, write } from "../figure";
import { exact, NONE, parseTime, plural, seconds, short, sig3, span, when } from "../format";
import { objectiveHref, SAME_TIME, trafficHref, viewHref } from "../links";
import { lookup } from "../lookup";
import { scopeOfGroups } from "../members";
import { navigate } from "../navigate";
import { caveatNotes, goodShare, outageText, unreportedTime } from "../report";
import { allObjectivesPath, budgetPath, objectivesPath } from "../resources";
import { managerNow, type Store, useData, useStore } from "../store";

type Budget = Omit<ConsumerBudget, "consumer">;
type Judged = Objective | PeriodBudget;

const STATES = {
  burning: ["bad", "burning"], unreported: ["warn", "unreported"], missed: ["warn", "missed"], met: ["good", "met"], idle: ["gone", "no requests"],
} as const;

const bad = (b: { failed: number; slow: number }): number => b.failed + b.slow;
const nameOf = (o: Judged): string => ({ service: "The service", latency: "The latency" })[o.name] ?? o.name;
const targetOf = (o: Judged): string => `${o.target} %${o.latency_seconds ? ` within ${seconds(o.latency_seconds)}` : ""}${o.without_planned ? " without planned harm" : ""}`;
const termsOf = (o: Objective): string => `${targetOf(o)} over ${span(o.window_seconds * 1000)}`;
const FACTOR: Unit = { name: "", write: (n) => `${sig3(n)} ×` };
const burnOf = (o: Objective | undefined): Figure => figure(FACTOR, o?.last_hour.rate);
const rank = (o: Judged): number => Object.keys(STATES).indexOf(o.state);
const goodOf = (b: Budget): string => goodShare(b.requests, bad(b));
const ownerOf = (o: Judged): string => o.service ?? o.group;

function State({ o }: { o: Judged }) {
  const [tone, word] = STATES[o.state];
  return <span class={`state state-${tone}`}><Shape tone={tone} />{word}</span>;
}

function Left({ left }: Pick<Budget, "left">) {
  return left === null ? <>{NONE}</> : <span class="budget">{percent(left)}{left > 0 && <progress value={left} aria-hidden="true" />}</span>;
}

const BUDGET: Column<Budget>[] = [
  { key: "left", label: "Budget left", figure: (b) => figure(PERCENT, b.left && Math.floor(1e4 * b.left) / 100), dress: (_, b) => <Left left={b.left} /> },
  shareColumn("good", "Good", (b) => [b.requests, bad(b)]),
  countColumn("requests", "Requests", (b) => b.requests),
  countColumn("bad", "Failed or slow", bad),
];

/** Returns what keeps an objective from counting at present. */
function faultsOf(o: Objective, now: number): string[] {
  const lastReport = parseTime(o.last_report);
  return [
    o.state === "unreported" && lastReport !== undefined && `The objectives of ${ownerOf(o)} have covered no traffic since ${when(lastReport, now)}.`,
    o.uncounted_nodes && `Group ${o.group} has ${plural(o.uncounted_nodes, "gateway")} with another program or another file, whose requests are not counted.`,
    o.overrides && `The configuration of group ${o.group} has the objective “${o.name}”, so the one in the manager has no effect.`,
  ].filter((text): text is string => Boolean(text));
}

/** Says what the counts of an objective's window lack. */
function Gaps({ o, now }: { o: Objective; now: number }) {
  const gaps = [
    o.unreported_seconds > 0 && `No gateway of ${ownerOf(o)} reported for ${unreportedTime(o.unreported_seconds, o.caveats)}. That time does not count as served.`,
    o.incomplete_since && `The counts of ${ownerOf(o)} since ${when(parseTime(o.incomplete_since) ?? 0, now)} are incomplete, because reports are late or lost.`,
  ].filter((text): text is string => Boolean(text));
  return <Notes texts={[...faultsOf(o, now), ...gaps, ...caveatNotes(o.caveats, o.requests, bad(o), now)]} />;
}

/** Lists the objectives with their counts in the chosen range. While that lasts, it adds how they stand now. */
function PeriodSection({ store, now }: { store: Store; now: number }) {
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, periodPath(query, Date.now()));
  const all = useData(store, objectivesPath(query)).body?.items ?? [];
  const { until } = rangeOf(query, Date.now());
  const present = !until || Date.parse(until) > now ? all : [];
  const presentOf = (b: PeriodBudget) => present.find((o) => o.group === b.group && o.name === b.name);
  const list = got.body?.items ?? [];
  const isOfSeveral = new Set(list.map((b) => b.group)).size > 1;
  const titleOf = (b: PeriodBudget): string => {
    if (b.name === "service" && b.in_manager) return ownerOf(b);
    return isOfSeveral || b.in_manager ? `${nameOf(b)} in ${ownerOf(b)}` : nameOf(b);
  };
  const standing = (b: PeriodBudget) => {
    const o = presentOf(b);
    return o ? <State o={o} /> : NONE;
  };
  const columns: Column<PeriodBudget>[] = [
    { key: "name", label: "Objective", wrap: true, sort: (b) => `${ownerOf(b)} ${b.name}`, cell: titleOf },
    { key: "terms", label: "Target", wrap: true, figure: (b) => figure(PERCENT, b.target), dress: (_, b) => targetOf(b) },
    { key: "standing", label: "State", sort: rank, cell: (b) => <State o={b} /> },
    { ...timeColumn("outage", "Outage", (b) => b.outage?.seconds ?? 0), wrap: true, dress: (_: string, b: PeriodBudget) => outageText(b.outage) },
    ...BUDGET,
    { ...timeColumn("planned", "Planned outage", (b) => b.outage?.planned_seconds ?? 0), hidden: true },
    { key: "latency", label: "Latency", hidden: true, figure: (b) => figure(SECONDS, b.latency_seconds || undefined) },
    ...rangeColumns<PeriodBudget>((b) => b),
    { ...exportOnly<PeriodBudget>("planned-harm", "Planned harm", (b) => (b.without_planned ? "left out" : "counted")), isFurther: true },
  ];
  if (present.length > 0) {
    columns.push(
      { key: "now", label: "Now", title: "in its own window", screenOnly: true, sort: (b) => rank(presentOf(b) ?? b), cell: standing },
      { key: "burn", label: "Burn rate", title: "in the last hour", screenOnly: true, figure: (b) => burnOf(presentOf(b)) },
    );
  }
  const notes = list.flatMap((b) => caveatNotes({ ...b.caveats, data_since: "", utc_days: false }, b.requests, bad(b), now).map((note) => `${titleOf(b)}: ${note}`));
  const gaps = list.flatMap((b) => (b.incomplete_since ? `The counts of ${ownerOf(b)} from ${when(parseTime(b.incomplete_since) ?? 0, now)} on have gaps.` : []));
  return (
    <section class={list.length > 0 ? "report" : "report screen-only"} aria-labelledby="objectives-title">
      <header class="bar"><h2 id="objectives-title">Objectives</h2></header>
      <Pending what="The objectives" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Objectives" columns={columns} rows={list} brief whole order={(a, b) => rank(presentOf(a) ?? a) - rank(presentOf(b) ?? b)}
          id={objectiveHref} href={objectiveHref} testid={(b) => `objective-${b.name}`} empty={all.length > 0 ? "No objective has counts of this range." : "No objective is set."}
        />
      </Pending>
      <Notes texts={present.flatMap((o) => faultsOf(o, now))} />
      <Notes texts={[...notes, ...gaps]} isPlain />
      <p class="aside below screen-only">
        The budget is the requests that may fail or be slow. At a burn rate of 1 it lasts exactly for its window. Managed gateways can also
        have <code>{'"@objective": {"target": 99.9, "latency": "800ms", "window": "30d"}'}</code> in the <code>extra_config</code> of the service or an endpoint.
      </p>
    </section>
  );
}

export function ObjectivesPage({ store }: { store: Store }) {
  const now = managerNow(store.state, Date.now());
  return (
    <>
      <div class="screen-only"><NamePicker store={store} /></div>
      <AvailabilitySection store={store} now={now} />
      <PeriodSection store={store} now={now} />
      <ObjectiveForm store={store} now={now} />
    </>
  );
}

/** Changes or deletes an objective that is set in the manager. */
function Changes({ store, o }: { store: Store; o: Objective }) {
  const me = useStore(store, (s) => s.me);
  const isGone = lookup(allObjectivesPath, (list) => !list.items?.some((x) => x.group === o.group && x.name === o.name));
  const action = { ...deleteObjective(o), version: versionOf(o), lookup: isGone };
  const draft = { ...draftOfObjective(o), version: action.version };
  return !may(me, action.role, "", action.group) ? null : (
    <div class="actions">
      <a class="button button-plain" href={viewHref("objectives", { ...scopeOfGroups([o.group]), ...draft }, SAME_TIME)} data-testid="change-objective">Change</a>{" "}
      <Act
        store={store} action={action} label="Delete" title="Delete the objective?" danger testid="delete-objective"
        effect="Its burns open no more incidents. The counts stay, so it can be set again." after={(d) => d.state === "done" && navigate(store, "/objectives")}
      />
      <Progress store={store} of={action.key} done={() => ""} />
    </div>
  );
}

export function ObjectivePage({ store }: { store: Store }) {
  const query = useStore(store, (s) => s.route.query);
  const me = useStore(store, (s) => s.me);
  const got = useData(store, budgetPath(query));
  const [r, now] = [got.body, managerNow(store.state, Date.now())];
  if (got.status === 404) return <Gone what="objective" id={query.get("name") ?? ""} loading={false} href="/objectives" all="All objectives" />;
  if (!r) return <Pending what="The budget" state={got.state} problem={got.problem} has={false}>{null}</Pending>;
  const consumer: Column<ConsumerBudget> = { key: "consumer", label: "Consumer", sort: (c) => c.consumer, cell: (c) => (c.consumer ? <bdi>{c.consumer}</bdi> : <em>all other requests</em>) };
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">{nameOf(r)}</h1>
          <State o={r} />
          <span class="aside">{termsOf(r)}, in {ownerOf(r)}</span>
        </header>
        <Facts>
          <Fact name="Budget left" testid="budget-left"><Left left={r.left} /></Fact>
          <Fact name="Good">{goodOf(r)}</Fact>
          {r.outage?.seconds ? <Fact name="Outage">{outageText(r.outage)}</Fact> : null}
          <Fact name="Burn rate, last hour">{write(burnOf(r))}</Fact>
          <Fact name={`Requests since ${when(parseTime(r.since) ?? 0, now)}`}>{exact(r.requests)}</Fact>
          <Fact name="Failed">{exact(r.failed)}</Fact>
          <Fact name="Slow">{exact(r.slow)}</Fact>
        </Facts>
        <Gaps o={r} now={now} />
        {r.in_manager && <Changes store={store} o={r} />}
      </section>
      {r.requests > 0 && <Course r={r} now={now} />}
      {bad(r) > 0 && (
        <section aria-labelledby="spent-title">
          <header class="bar"><h2 id="spent-title">What spent it</h2></header>
          <Expenses kind="Incident" list={r.incidents ?? []} path="/incidents/" now={now} />
          <Expenses kind="Rollout" list={r.rollouts ?? []} path={may(me, "operator", "", r.group) ? "/rollouts/" : ""} now={now} />
          <p class="aside below">{plural(r.unexplained, "failed or slow request was", "failed or slow requests were")} outside all incidents{r.in_manager ? "" : " and rollouts"}. Each of those has all such requests of its time, so they can overlap.</p>
        </section>
      )}
      {!r.in_manager && (
        <section aria-labelledby="consumers-title">
          <header class="bar"><h2 id="consumers-title">By consumer</h2><span class="aside">each against the budget of its own requests</span></header>
          {me && !mayReadConsumers(me, r.group) ? <NoAccess to="consumers" me={me} /> : (
            <Table
              caption="Budgets by consumer" columns={[consumer, ...BUDGET]} rows={r.consumers ?? []} brief empty="None of these requests has a consumer."
              id={(c) => c.consumer} testid={(c) => `budget-of-${c.consumer}`} href={(c) => c.consumer && trafficHref({ ...scopeOfGroups([r.group]), consumer: c.consumer }, { kind: "live", seconds: r.window_seconds })}
            />
          )}
        </section>
      )}
    </>
  );
}

const LINES: Line[] = [{ label: "failed or slow", stroke: "failed", fill: "ratio-fill" }, { label: "allowed", stroke: "p50", dash: [5, 4] }];
const NO_MARKS: [] = [];

/** Times, with the running sums of bad and of allowed requests. They stay level where there were no requests. */
function runningSums(r: BudgetReport, now: number): [number[], number[], number[]] {
  let [at, spent, allowed] = [(parseTime(r.since) ?? 0) / 1000, 0, 0];
  const sums: [number[], number[], number[]] = [[at], [0], [0]];
  const upTo = (time: number): void => {
    if (time > at) [(at = time), spent, allowed].forEach((v, i) => sums[i]?.push(v));
  };
  for (const step of r.course ?? []) {
    const start = (parseTime(step.time) ?? 0) / 1000;
    upTo(start);
    spent += bad(step);
    allowed += (r.allowed * step.requests) / r.requests;
    upTo(Math.min(start + r.step_seconds, Math.max(now / 1000, at + 1)));
  }
  upTo(now / 1000);
  return sums;
}

function Course({ r, now }: { r: BudgetReport; now: number }) {
  const [hover, setHover] = useState<number>();
  const [zoom, setZoom] = useState<[number, number]>();
  const sums = useMemo(() => runningSums(r, now), [r, now]);
  const [from, to] = zoom ?? [sums[0][0] ?? 0, sums[0].at(-1) ?? 0];
  return (
    <section class="charts" aria-label="Course of the budget">
      <Chart title="Requests so far" legend={LINES.map((line, i) => ({ line, value: exact(Math.floor(sums[i + 1]?.at(hover ?? -1) ?? 0)) }))}>
        <Plot
          testid="chart-budget" label="Failed or slow requests, and those allowed, since the start of the window" lines={LINES} columns={sums} from={from} to={to} atLeast={4} height={160} withTimes
          format={(n) => (Number.isInteger(n) ? short(n) : "")} marks={NO_MARKS} onHover={setHover} onSelect={(...range) => setZoom(range)} onReset={() => setZoom(undefined)}
        />
      </Chart>
    </section>
  );
}
