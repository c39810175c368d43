// All traffic in one view: filters, tiles, charts, and a table that is grouped by choice.

import { useMemo } from "preact/hooks";
import { mayReadConsumers } from "../access";
import { Breakdown, useLines } from "../components/breakdown";
import { Choice, Select } from "../components/choices";
import { ConsumerCard, ReportedUsers, UsageExports } from "../components/consumer";
import { Course, useAnswer } from "../components/course";
import { EjectionNote } from "../components/ejections";
import { EndpointCard } from "../components/endpoint";
import { Filters } from "../components/filters";
import { NodeCard } from "../components/fleet";
import { Concerns } from "../components/incidents";
import { Later } from "../components/later";
import { useMembers } from "../components/names";
import { NoAccess } from "../components/noaccess";
import { Notices } from "../components/notices";
import { SilenceButton } from "../components/silencebutton";
import { ThresholdButton } from "../components/thresholdbutton";
import { WindowPicker } from "../components/window";
import { between, exact } from "../format";
import { concerns } from "../health";
import { SAME_TIME, trafficHref } from "../links";
import { linesOfFilters } from "../matchers";
import { type Answer, asUnderstood, blames, COMPARISONS, countsCalls, hasConsumers, type Question, questionOf, sameRange } from "../question";
import { configuredNeed, type Loaded } from "../resources";
import { type Store, useData, useManaged, useStore } from "../store";
import { selectsUnknown, singles, understood } from "../terms";
import { type Dimension, DIMENSIONS, type Line, rangeOf } from "../traffic";

const loadNames = async () => (await import("../components/backendnames")).BackendNames;

export function TrafficPage({ store }: { store: Store }) {
  const question = questionOf(useStore(store, (s) => s.route));
  const me = useStore(store, (s) => s.me);
  const got = useAnswer(store);
  const { filters, compare = "" } = question;
  const meant = asUnderstood(question, got.body);
  const f = singles(meant.filters);
  const course = got.body?.course;
  // A silence takes the name of a backend as it is, and then also covers its future hosts.
  const isOneName = singles(filters).backend;
  const lines = linesOfFilters(useMembers(store), understood(filters, course?.notices?.filter((n) => n.value !== isOneName)));
  // Zeros would claim that something has had no requests.
  const isUnknown = selectsUnknown(course?.notices) && !course?.total?.requests;
  const isRefused = me && hasConsumers(question) && !mayReadConsumers(me, filters.group);
  const isNarrow = filters.node || filters.route || filters.route_prefix || filters.consumer || filters.backend;
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title">Traffic</h1><WindowPicker store={store} shown={got.body && rangeOf(got.body.course)} /></header>
        <Filters store={store} search={filters} hint="A name, a path, /orders/*, 5xx, or -name to exclude it">
          <Select store={store} label="Compare with" name="compare" chosen={compare} options={{ "": "nothing", ...COMPARISONS }} />
          {lines.length > 0 && <SilenceButton key={lines.join()} store={store} subject="this traffic" presets={[{ label: "", lines }]} />}
          {!filters.consumer && !filters.not_consumer && <ThresholdButton store={store} filters={filters} />}
        </Filters>
        <Notices store={store} notices={course?.notices} />
        {course?.unsplit?.map((u) => u.what === "consumer" && <p key={u.text} class="notice note">{u.text}</p>)}
        {f.node && <NodeCard store={store} id={f.node} />}
        {f.route && !isUnknown && <EndpointCard store={store} question={meant} />}
        {f.consumer && mayReadConsumers(me, f.group) && <ConsumerCard store={store} name={f.consumer} />}
        {f.backend && <EjectionNote store={store} backend={f.backend} />}
        {blames(question) && f.reason !== "incomplete" && (
          <p class="note concern">
            <span>
              The reasons of calls are not kept by endpoint or status, so this view counts the requests that failed for this reason. An endpoint that merges several backends
              has <a href={trafficHref({ ...filters, reason: "incomplete", status: "", by: question.tables.join() }, SAME_TIME)}>an incomplete response</a> instead.
            </span>
          </p>
        )}
        {isNarrow && <Concerns store={store} answer={got.body} keep={(i) => concerns(i, meant.filters)} />}
      </section>
      {isRefused ? <NoAccess me={me} to="consumers" /> : !isUnknown && <Course store={store} got={got} />}
      {!isUnknown && <Grouped store={store} question={question} got={got} />}
      {countsCalls(question) && <Later what="view" load={loadNames} props={{ store, selected: meant.filters.backend }} />}
    </>
  );
}

/** The parts of a table that can be shown alone, by the key show. */
const PARTS: Record<string, { label: string; keep: (l: Line) => boolean }> = {
  failing: { label: "Not served", keep: (l) => l.served < l.requests },
  new: { label: "New", keep: (l) => l.row.new === true },
  quiet: { label: "Without requests", keep: (l) => l.requests === 0 },
};

function Grouped({ store, question, got: { body: answer, state } }: { store: Store; question: Question; got: Loaded<Answer> }) {
  const show = useStore(store, (s) => s.route.query.get("show") ?? "");
  const configured = useData(store, configuredNeed(asUnderstood(answer?.question ?? question, answer), store.state.me)?.path).body;
  const all = useLines(store, answer, 0, configured);
  const lines = useMemo(() => all.filter(PARTS[show]?.keep ?? Boolean), [all, show]);
  const [{ filters: f }, by = []] = [question, question.tables[0]];
  // Consumers are not counted by backend.
  const fits = (d: Dimension, beside?: Dimension): boolean =>
    d === "consumer" ? mayReadConsumers(store.state.me, f.group) && !f.backend && !f.not_backend && beside !== "backend" : d !== "backend" || (!f.consumer && !f.not_consumer && beside !== "consumer");
  // Only managed gateways have revisions.
  const isManaged = useManaged(store);
  const lacksConsumers = !isManaged && by[0] === "consumer" && all.every((l) => l.id === "rest");
  const dimensions = (Object.keys(DIMENSIONS) as Dimension[]).filter((d) => d !== "revision" || isManaged || by.includes(d));
  const firsts = dimensions.filter((d) => fits(d)).map((d) => [d, DIMENSIONS[d]]);
  const seconds = dimensions.filter((d) => d !== by[0] && fits(d, by[0])).map((d) => [`${by[0]},${d}`, DIMENSIONS[d].toLowerCase()]);
  const parts = Object.entries(PARTS).filter(([key, p]) => key === show || all.some(p.keep) || (key === "quiet" && question.idle));
  return (
    <section class="grouped" aria-label="Table" aria-busy={state === "loading"}>
      <div class="row">
        <h2>Group by</h2>
        <Choice store={store} label="Group by" name="by" chosen={by[0] ?? ""} options={Object.fromEntries(firsts)} also={{ show: "", q: "" }} />
        <Select store={store} label="and" name="by" chosen={by.join()} options={Object.fromEntries([[by[0], "nothing"], ...seconds])} also={{ show: "" }} />
        <span class="apart">
          <Select store={store} label="Show" name="show" chosen={PARTS[show] ? show : ""} options={Object.fromEntries([["", `All (${exact(all.length)})`], ...parts.map(([key, p]) => [key, `${p.label} (${exact(all.filter(p.keep).length)})`])])} />
        </span>
      </div>
      {hasConsumers(question) && <ReportedUsers store={store} question={question} />}
      {answer && !lacksConsumers && <Breakdown store={store} answer={answer} table={0} lines={lines} />}
      {answer && limitsOf(answer, all).map((text) => <p key={text} class="aside">{text}</p>)}
      {answer && isManaged && hasConsumers(answer.question) && <UsageExports question={answer.question} />}
    </section>
  );
}

/** What the manager could not tell apart, and why a table may not add up. */
function limitsOf({ question, course, tables: [table = course] }: Answer, lines: readonly Line[]): string[] {
  const texts = [...(course.unsplit ?? []), ...(table.unsplit ?? [])].filter((u) => u.what !== "consumer").map((u) => u.text);
  if (countsCalls(question)) texts.push("This view counts the calls to backends, with their own statuses and reasons. A request can make several calls, or none.");
  if (!sameRange(course, table)) texts.push(`The table covers ${between(Date.parse(table.since), Date.parse(table.until), Date.now())}, because its counts are kept in other steps.`);
  if (new Set(lines.map((l) => l.row.group?.startsWith("proxy:") ?? false)).size > 1) texts.push("The tiles leave out proxies, because the gateways behind them count the same requests.");
  return [...new Set(texts)];
}
