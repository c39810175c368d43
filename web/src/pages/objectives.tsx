// Availability and objectives: the error budgets that are left, and what has spent one of them.

import { useMemo, useState } from "preact/hooks";
import { may, mayReadConsumers } from "../access";
import { deleteObjective } from "../actions";
import type { BudgetReport, ConsumerBudget, Objective } from "../api";
import { caveatNotes, goodShare, unreportedTime } from "../availability";
import { Act, Pending, Progress } from "../components/act";
import { AvailabilitySection } from "../components/availability";
import { Expenses, Notes, percent } from "../components/budget";
import { Chart } from "../components/charts";
import { Fact, Facts, Gone } from "../components/facts";
import { Shape } from "../components/marks";
import { NamePicker } from "../components/names";
import { type Line, Plot } from "../components/plot";
import { ObjectiveForm } from "../components/objectiveform";
import { type Column, Table } from "../components/table";
import { NoAccess } from "../components/noaccess";
import { exact, NONE, parseTime, plural, seconds, short, sig3, span, when } from "../format";
import { navigate } from "../navigate";
import { budgetPath, objectivesPath } from "../resources";
import { consumerHref, objectiveHref, withParams } from "../routes";
import { managerNow, type Store, useData, useStore } from "../store";

type Budget = Omit<ConsumerBudget, "consumer">;

const STATES = {
  burning: ["bad", "burning"], unreported: ["warn", "no reports"], missed: ["warn", "missed"], met: ["good", "met"], idle: ["gone", "no requests"],
} as const;

const bad = (b: { failed: number; slow: number }): number => b.failed + b.slow;
const nameOf = (o: Objective): string => (o.name === "service" ? "The service" : o.name);
const termsOf = (o: Objective): string => `${o.target} %${o.latency_seconds ? ` within ${seconds(o.latency_seconds)}` : ""} over ${span(o.window_seconds * 1000)}`;
const burnOf = (o: Objective): string => (o.last_hour.rate === null ? NONE : `${sig3(o.last_hour.rate)} ×`);
const rank = (o: Objective): number => Object.keys(STATES).indexOf(o.state);
const goodOf = (b: Budget): string => goodShare(b.requests, bad(b));
const ownerOf = (o: Objective): string => o.service ?? o.group;

function State({ o }: { o: Objective }) {
  const [tone, word] = STATES[o.state];
  return <span class={`state state-${tone}`}><Shape tone={tone} />{word}</span>;
}

function Left({ left }: Pick<Budget, "left">) {
  return left === null ? <>{NONE}</> : <span class="budget">{percent(left)}{left > 0 && <progress value={left} aria-hidden="true" />}</span>;
}

const BUDGET: Column<Budget>[] = [
  { key: "left", label: "Budget left", num: true, sort: (b) => b.left, cell: (b) => <Left left={b.left} /> },
  { key: "good", label: "Good", num: true, sort: (b) => -bad(b) / (b.requests || 1), cell: goodOf },
  { key: "requests", label: "Requests", num: true, sort: (b) => b.requests, cell: (b) => exact(b.requests) },
  { key: "bad", label: "Failed or slow", num: true, sort: bad, cell: (b) => exact(bad(b)) },
];

/** Says what the counts lack. The objectives of a group mostly lack the same. */
function Gaps({ list, now }: { list: readonly Objective[]; now: number }) {
  const gaps = list.flatMap((o) => [
    o.state === "unreported" && parseTime(o.last_report) !== undefined && `The objectives of ${ownerOf(o)} have covered no traffic since ${when(parseTime(o.last_report) ?? 0, now)}.`,
    o.unreported_seconds > 0 && `No gateway of ${ownerOf(o)} reported for ${unreportedTime(o.unreported_seconds, o.caveats)}. That time does not count as served.`,
    o.incomplete_since && `The counts of ${ownerOf(o)} since ${when(parseTime(o.incomplete_since) ?? 0, now)} are incomplete, because reports are late or lost.`,
    o.uncounted_nodes && `Group ${o.group} has ${plural(o.uncounted_nodes, "gateway")} with an older version or manager, another program or another file, whose requests are not counted.`,
    o.overrides && `The configuration of group ${o.group} has the objective “${o.name}”, so the one in the manager has no effect.`,
    ...caveatNotes(o.caveats, o.requests, bad(o), now).map((note) => (list.length > 1 ? `${nameOf(o)} in ${o.service}: ${note}` : note)),
  ]);
  return <Notes texts={gaps.filter((text): text is string => Boolean(text))} />;
}

export function ObjectivesPage({ store }: { store: Store }) {
  const [sort, setSort] = useState("");
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, objectivesPath(query));
  const list = got.body?.items ?? [];
  const now = managerNow(store.state, Date.now());
  const several = new Set(list.map((o) => o.group)).size > 1;
  const place = (o: Objective): string => ownerOf(o);
  const columns: Column<Objective>[] = [
    { key: "name", label: "Objective", wrap: true, sort: (o) => `${place(o)} ${o.name}`, cell: (o) => nameOf(o) + (several || o.in_manager ? `${o.name === "service" && o.in_manager ? "" : " in"} ${place(o)}` : "") },
    { key: "terms", label: "Target", wrap: true, sort: (o) => o.target, cell: termsOf },
    { key: "standing", label: "State", sort: rank, cell: (o) => <State o={o} /> },
    ...BUDGET,
    { key: "burn", label: "Burn rate", title: "in the last hour", num: true, sort: (o) => o.last_hour.rate, cell: burnOf },
  ];
  return (
    <>
      <NamePicker store={store} />
      <AvailabilitySection store={store} now={now} />
      <section aria-labelledby="objectives-title">
        <header class="bar"><h2 id="objectives-title">Objectives</h2></header>
        <Pending what="The objectives" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <Table
            caption="Objectives" columns={columns} rows={list} brief sort={sort} onSort={setSort} order={(a, b) => rank(a) - rank(b)}
            id={objectiveHref} href={objectiveHref} testid={(o) => `objective-${o.name}`} empty="No objective is set."
          />
        </Pending>
        <Gaps list={list} now={now} />
        <p class="aside below">
          The budget is the requests that may fail or be slow. At a burn rate of 1 it lasts exactly for its window. Managed gateways can also
          have <code>{'"@objective": {"target": 99.9, "latency": "800ms", "window": "30d"}'}</code> in the <code>extra_config</code> of the service or an endpoint.
        </p>
      </section>
      <ObjectiveForm store={store} now={now} />
    </>
  );
}

/** Changes or deletes an objective that is set in the manager. */
function Changes({ store, o }: { store: Store; o: Objective }) {
  const me = useStore(store, (s) => s.me);
  const action = deleteObjective(o);
  const draft = {
    of: o.group, name: o.name === "service" ? "" : o.name, target: String(o.target),
    ms: o.latency_seconds ? String(Math.round(o.latency_seconds * 1000)) : "", days: String(o.window_seconds / 86_400),
  };
  return !may(me, action.role, "", action.group) ? null : (
    <div class="actions">
      <a class="button button-plain" href={withParams("/objectives", draft)} data-testid="change-objective">Change</a>{" "}
      <Act
        store={store} action={action} label="Delete" title="Delete the objective?" danger testid="delete-objective"
        effect="Its burns open no more incidents. The counts stay, so it can be set again." after={(d) => d.state === "done" && navigate(store, "/objectives")}
      />
      <Progress store={store} of={action.key} done={() => ""} />
    </div>
  );
}

export function ObjectivePage({ store }: { store: Store }) {
  const [sort, setSort] = useState("");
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
          <Fact name="Burn rate, last hour">{burnOf(r)}</Fact>
          <Fact name={`Requests since ${when(parseTime(r.since) ?? 0, now)}`}>{exact(r.requests)}</Fact>
          <Fact name="Failed">{exact(r.failed)}</Fact>
          <Fact name="Slow">{exact(r.slow)}</Fact>
        </Facts>
        <Gaps list={[r]} now={now} />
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
              caption="Budgets by consumer" columns={[consumer, ...BUDGET]} rows={r.consumers ?? []} brief sort={sort} onSort={setSort} empty="None of these requests has a consumer."
              id={(c) => c.consumer} testid={(c) => `budget-of-${c.consumer}`} href={(c) => c.consumer && consumerHref(c.consumer)}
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
