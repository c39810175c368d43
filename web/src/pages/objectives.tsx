// Objectives: the error budgets that are left, and what has spent one of them.

import { useMemo, useState } from "preact/hooks";
import { may, mayReadConsumers } from "../access";
import type { BudgetExpense, BudgetReport, ConsumerBudget, Objective } from "../api";
import { Pending } from "../components/act";
import { Chart } from "../components/charts";
import { Fact, Facts, Gone } from "../components/facts";
import { Shape, Time } from "../components/marks";
import { type Line, Plot } from "../components/plot";
import { NeedsNode } from "../components/needsnode";
import { type Column, Table } from "../components/table";
import { NoAccess } from "../components/noaccess";
import { exact, NONE, parseTime, plural, seconds, short, sig3, span, when } from "../format";
import { budgetPath, objectivesPath } from "../resources";
import { consumerHref, objectiveHref } from "../routes";
import { managerNow, type Store, useData, useManaged, useStore } from "../store";

type Budget = Omit<ConsumerBudget, "consumer">;

const STATES = {
  burning: ["bad", "burning"], unreported: ["warn", "no reports"], missed: ["warn", "missed"], met: ["good", "met"], idle: ["gone", "no requests"],
} as const;

const percent = (share: number): string => `${(100 * share).toLocaleString("en", { maximumFractionDigits: Math.abs(share) < 1 ? 1 : 0 })} %`;
const bad = (b: { failed: number; slow: number }): number => b.failed + b.slow;
const nameOf = (o: Objective): string => (o.name === "service" ? "The service" : o.name);
const termsOf = (o: Objective): string => `${o.target} %${o.latency_seconds ? ` within ${seconds(o.latency_seconds)}` : ""} over ${span(o.window_seconds * 1000)}`;
const burnOf = (o: Objective): string => (o.last_hour.rate === null ? NONE : `${sig3(o.last_hour.rate)} ×`);
const rank = (o: Objective): number => Object.keys(STATES).indexOf(o.state);
/** Rounded down, so that a missed target never looks met. */
const goodOf = (b: Budget): string => (b.requests > 0 ? `${Math.floor((1e5 * (b.requests - bad(b))) / b.requests) / 1000} %` : NONE);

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
    o.unreported_seconds > 0 && `No gateway of group ${o.group} reported for ${span(o.unreported_seconds * 1000)}. That time does not count as served.`,
    o.incomplete_since && `The counts of group ${o.group} since ${when(parseTime(o.incomplete_since) ?? 0, now)} are incomplete, because reports are late or lost.`,
    o.uncounted_nodes && `Group ${o.group} has ${plural(o.uncounted_nodes, "gateway")} with an older version or manager, another program or another file, whose requests are not counted.`,
  ]);
  return <>{[...new Set(gaps)].filter(Boolean).map((text) => <p key={text} class="below" data-testid="gap"><Shape tone="warn" /> {text}</p>)}</>;
}

export function ObjectivesPage({ store }: { store: Store }) {
  const [sort, setSort] = useState("");
  const got = useData(store, objectivesPath);
  const list = got.body?.items ?? [];
  const isManaged = useManaged(store);
  const several = new Set(list.map((o) => o.group)).size > 1;
  const columns: Column<Objective>[] = [
    { key: "name", label: "Objective", sort: (o) => `${o.group} ${o.name}`, cell: (o) => nameOf(o) + (several ? ` in ${o.group}` : "") },
    { key: "terms", label: "Target", wrap: true, sort: (o) => o.target, cell: termsOf },
    { key: "standing", label: "State", sort: rank, cell: (o) => <State o={o} /> },
    ...BUDGET,
    { key: "burn", label: "Burn rate", title: "in the last hour", num: true, sort: (o) => o.last_hour.rate, cell: burnOf },
  ];
  if (got.body && list.length === 0 && !isManaged) {
    return <NeedsNode title="Objectives">Managed gateways count their requests against the objectives in their configuration. A stock KrakenD ignores those.</NeedsNode>;
  }
  return (
    <section aria-labelledby="title">
      <header class="bar"><h1 id="title">Objectives</h1></header>
      <Pending what="The objectives" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Objectives" columns={columns} rows={list} sort={sort} onSort={setSort} order={(a, b) => rank(a) - rank(b)}
          id={objectiveHref} href={objectiveHref} testid={(o) => `objective-${o.name}`} empty="No managed gateway reports an objective."
        />
      </Pending>
      <Gaps list={list} now={managerNow(store.state, Date.now())} />
      <p class="aside below">
        The budget is the requests that may fail or be slow. At a burn rate of 1 it lasts exactly for its window. To set an objective,
        add <code>{'"@objective": {"target": 99.9, "latency": "800ms", "window": "30d"}'}</code> to the <code>extra_config</code> of the service or an endpoint.
      </p>
    </section>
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
          <span class="aside">{termsOf(r)}, in group {r.group}</span>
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
      </section>
      {r.requests > 0 && <Course r={r} now={now} />}
      {bad(r) > 0 && (
        <section aria-labelledby="spent-title">
          <header class="bar"><h2 id="spent-title">What spent it</h2></header>
          <Expenses kind="Incident" list={r.incidents ?? []} path="/incidents/" now={now} />
          <Expenses kind="Rollout" list={r.rollouts ?? []} path={may(me, "operator", "", r.group) ? "/rollouts/" : ""} now={now} />
          <p class="aside below">{plural(r.unexplained, "failed or slow request was", "failed or slow requests were")} outside all incidents and rollouts. Each of those has all such requests of its time, so they can overlap.</p>
        </section>
      )}
      <section aria-labelledby="consumers-title">
        <header class="bar"><h2 id="consumers-title">By consumer</h2><span class="aside">each against the budget of its own requests</span></header>
        {me && !mayReadConsumers(me, r.group) ? <NoAccess to="consumers" me={me} /> : (
          <Table
            caption="Budgets by consumer" columns={[consumer, ...BUDGET]} rows={r.consumers ?? []} brief sort={sort} onSort={setSort} empty="None of these requests has a consumer."
            id={(c) => c.consumer} testid={(c) => `budget-of-${c.consumer}`} href={(c) => c.consumer && consumerHref(c.consumer)}
          />
        )}
      </section>
    </>
  );
}

function Expenses({ kind, list, path, now }: { kind: string; list: readonly BudgetExpense[]; path: string; now: number }) {
  const [sort, setSort] = useState("");
  const columns: Column<BudgetExpense>[] = [
    { key: "title", label: kind, wrap: true, sort: (e) => e.title, cell: (e) => e.title },
    { key: "since", label: "Start", num: true, sort: (e) => e.since, cell: (e) => <Time at={parseTime(e.since)} now={now} /> },
    { key: "bad", label: "Failed or slow", num: true, sort: (e) => e.bad, cell: (e) => (e.estimated ? "about " : "") + exact(e.bad) },
    { key: "spent", label: "Of budget", num: true, sort: (e) => e.spent, cell: (e) => percent(e.spent) },
  ];
  return list.length === 0 ? null : (
    <div class="expenses">
      <Table
        caption={`${kind}s`} columns={columns} rows={list} brief sort={sort} onSort={setSort} empty=""
        id={(e) => e.id + e.since} testid={(e) => `expense-${e.id}`} href={(e) => path && e.id && path + encodeURIComponent(e.id)}
      />
    </div>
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
