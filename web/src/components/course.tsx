// The traffic of a view over time: its tiles, its charts, and what is different in a selected time.

import { useMemo, useRef } from "preact/hooks";
import type { GapCause, LastMinute, TrafficList, UsageGap } from "../api";
import { exemplarsNeed } from "../exemplars";
import { between, parseTime, plural, when } from "../format";
import { concerns, periodOf } from "../health";
import { navigate } from "../navigate";
import { type Answer, answerNeed, asUnderstood, countsCalls, type Question, questionOf } from "../question";
import { remoteNotice } from "../remote";
import type { Loaded } from "../resources";
import { selectionOf, withKey, withoutZoom } from "../routes";
import { type Store, useData, useStore } from "../store";
import { countsOf, NO_CALLS, rangeOf, stepsOf } from "../traffic";
import { beginning, stepsSince } from "../young";
import { Pending } from "./act";
import { Charts } from "./charts";
import { Differences } from "./differences";
import { useIncidents } from "./incidents";
import { ChartChoice, SeriesCharts } from "./seriescharts";
import { Tiles } from "./tiles";

/** The answer to a view's question. The last one stays while the next is loading, so that nothing jumps. */
export function useAnswer(store: Store, question?: Question): Loaded<Answer> {
  const route = useStore(store, (s) => s.route);
  const got = useData(store, answerNeed(question ?? questionOf(route)).path);
  const last = useRef(got.body);
  if (got.state !== "loading") last.current = got.body;
  return { ...got, body: last.current };
}

export function Course({ store, got, lastMinute }: { store: Store; got: Loaded<Answer>; lastMinute?: LastMinute | undefined }) {
  const notice = useStore(store, (s) => remoteNotice(s.overview?.cluster.remotes, Date.now()));
  return (
    <div class="course" aria-busy={got.state === "loading"}>
      {notice && <p class="problem" role="status">{notice}</p>}
      <Pending what="The traffic" state={got.state} problem={got.problem} has={got.body !== undefined}>
        {got.body && <Drawn store={store} answer={got.body} lastMinute={lastMinute} />}
      </Pending>
    </div>
  );
}

const GAP_TEXTS: Record<GapCause, string> = {
  late: "this manager has not received all of that telemetry",
  unclosed: "a worker is gone, and its last reports have not arrived",
  missing: "this manager lacks some reports",
  unreplicated: "this manager lacks telemetry that other managers have",
  restored: "the restored backup does not have this time",
  damaged: "the store was damaged",
  refused: "the manager has refused exports",
  undated: "requests of unknown times are not counted",
  clock: "a clock was wrong, so the requests count at other times",
  estimated: "exports were lost, so the requests are spread evenly",
  stopped: "a KrakenD that stops does not report the requests since its last export",
};

const SHOWN_GAPS = 3;

export function Incomplete({ list }: { list: TrafficList | undefined }) {
  const since = parseTime(list?.incomplete_since);
  const gaps = list?.gaps ?? [];
  const now = Date.now();
  const first = parseTime(list?.data_since);
  const begins = first !== undefined && <p class="aside" data-testid="data-since">The data begins with the export of {when(first, now, true)}, after the start of this range.</p>;
  if (since === undefined && gaps.length === 0) return begins || null;
  const more = gaps.length - SHOWN_GAPS + (list?.more_gaps ?? 0);
  const sentence = (g: UsageGap): string => {
    const node = g.node ? ` of ${g.node_name ?? g.node}` : g.stops ? ` at ${plural(g.stops, "stop")}` : "";
    return ` Traffic${node}, ${between(Date.parse(g.since), Date.parse(g.until), now)}: ${GAP_TEXTS[g.cause]}.`;
  };
  const headline = gaps.every((g) => g.cause === "stopped") ? "A few requests may be missing." : "Some counts are estimates.";
  return (
    <>
      {begins}
      <p class="note" role="status" data-testid="incomplete">
        <strong>{since === undefined ? headline : `Counts since ${when(since, now, true)} are incomplete.`}</strong>
        {gaps.slice(0, SHOWN_GAPS).map(sentence).join("")}
        {more > 0 && ` A shorter range shows ${plural(more, "more gap")}.`}
      </p>
    </>
  );
}

function Drawn({ store, answer, lastMinute }: { store: Store; answer: Answer; lastMinute: LastMinute | undefined }) {
  const query = useStore(store, (s) => s.route.query);
  const { question, course } = answer;
  const [calls, selected] = [countsCalls(question), selectionOf(query)];
  const { now, before } = useMemo(() => {
    const drawn = (list: TrafficList) => ({ steps: stepsOf(list, undefined, calls), total: countsOf(list.total, calls) });
    return { now: drawn(course), before: answer.before && drawn(answer.before.course) };
  }, [answer]);
  const meant = asUnderstood(question, answer);
  const exemplars = useData(store, exemplarsNeed(meant, () => []).path).body?.points;
  const incidents = useIncidents(store, true);
  const periods = incidents.filter((i) => i.requests && concerns(i, meant.filters)).map(periodOf);
  const isUsualRange = question.window.kind === "live" && !query.has("w") && !before && !Object.values(question.filters).some(Boolean);
  const { nodes, cluster } = store.state.overview ?? {};
  const uptime = rangeOf(course).to - Date.parse(cluster?.started ?? "") / 1000;
  const begun = isUsualRange ? beginning(nodes ?? [], incidents.map(periodOf), uptime) : 0;
  const steps = useMemo(() => stepsSince(now.steps, begun), [now, begun]);
  const stopped = calls ? (course.total?.reasons ?? []).filter((r) => NO_CALLS.includes(r.reason)) : [];
  const then = answer.before && rangeOf(answer.before.course);
  const frame = {
    store, periods, selected, title: calls ? "Calls to backends" : "Requests over time", noun: calls ? "Calls" : "Requests",
    choice: store.state.route.page === "traffic" && <ChartChoice store={store} hasRest={Boolean(answer.ranked?.rest_keys)} />,
    onSelect: (from: number, to: number) => navigate(store, withKey(query, "select", `${from}-${to}`), selected !== undefined),
    onReset: () => navigate(store, withoutZoom(query), true),
  };
  return (
    <>
      <Incomplete list={course} />
      <Tiles store={store} answer={answer} total={now.total} last={question.window.kind === "live" ? now.steps.findLast((s) => !s.partial) : undefined} before={before?.total} lastMinute={lastMinute} />
      {then && <p class="aside" data-testid="compared">Compared with {between(then.from * 1000, then.to * 1000, Date.now())}{before?.total.requests === 0 && ", of which no traffic is stored"}.</p>}
      {stopped.length > 0 && <p class="aside">Not among these calls: {stopped.map((r) => `${plural(r.count, "attempt")} (${r.text})`).join(", ")}.</p>}
      {answer.ranked ? <SeriesCharts {...frame} answer={answer} ranked={answer.ranked} /> : <Charts {...frame} steps={steps} total={now.total} before={before} exemplars={exemplars} />}
      {selected && <Differences store={store} question={question} selected={selected} />}
    </>
  );
}
