// The traffic of a view over time: its tiles, its charts, and what is different in a selected time.

import type { ComponentChildren } from "preact";
import { useMemo, useRef } from "preact/hooks";
import type { LastMinute, TrafficList } from "../api";
import { exemplarsNeed } from "../exemplars";
import { between, plural, when } from "../format";
import { concerns, periodOf } from "../health";
import { navigate } from "../navigate";
import { type Answer, answerNeed, asUnderstood, countsCalls, markedOf, type Question, questionOf } from "../question";
import { remoteNotice } from "../remote";
import type { Loaded } from "../resources";
import { selectionOf, withKey, withoutZoom } from "../routes";
import { type Store, useData, useStore } from "../store";
import { countsOf, NO_CALLS, rangeOf, stepsOf } from "../traffic";
import { beginning, stepsSince } from "../young";
import { Pending } from "./act";
import { Charts } from "./charts";
import { Differences } from "./differences";
import { Incomplete } from "./gaps";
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

/** children stand between the tiles and the charts. */
export function Course({ store, got, lastMinute, children }: { store: Store; got: Loaded<Answer>; lastMinute?: LastMinute | undefined; children?: ComponentChildren }) {
  const notice = useStore(store, (s) => remoteNotice(s.overview?.cluster.remotes, Date.now()));
  return (
    <div class="course" aria-busy={got.state === "loading"}>
      {notice && <p class="problem" role="status">{notice}</p>}
      <Pending what="The traffic" state={got.state} problem={got.problem} has={got.body !== undefined}>
        {got.body && <Drawn store={store} answer={got.body} lastMinute={lastMinute}>{children}</Drawn>}
      </Pending>
    </div>
  );
}

/** Ends the sentence about the earlier range of a comparison. */
function lackOf({ total, partial, data_since: since }: TrafficList): string {
  if (!total?.requests) return ", of which no traffic is stored";
  if (!partial) return "";
  return `, which is only partly stored${since ? `, from ${when(Date.parse(since), Date.now(), true)} on` : ""}, so the counts are not compared`;
}

function Drawn({ store, answer, lastMinute, children }: { store: Store; answer: Answer; lastMinute: LastMinute | undefined; children: ComponentChildren }) {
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
    store, filters: meant.filters, marked: markedOf(meant.filters, answer), periods, selected, title: calls ? "Calls to backends" : "Requests over time", noun: calls ? "Calls" : "Requests",
    choice: store.state.route.page === "traffic" && <ChartChoice store={store} hasRest={Boolean(answer.ranked?.rest_keys)} />,
    onSelect: (from: number, to: number) => navigate(store, withKey(query, "select", `${from}-${to}`), selected !== undefined),
    onReset: () => navigate(store, withoutZoom(query), true),
  };
  return (
    <>
      <Incomplete store={store} list={course} />
      <Tiles store={store} answer={answer} total={now.total} last={question.window.kind === "live" ? now.steps.findLast((s) => !s.partial) : undefined} before={before?.total} lastMinute={lastMinute} />
      {children}
      {then && <p class="aside" data-testid="compared">Compared with {between(then.from * 1000, then.to * 1000, Date.now())}{answer.before && lackOf(answer.before.course)}.{course.partial && " This range is only partly stored, so its counts are not compared."}</p>}
      {stopped.length > 0 && <p class="aside">Not among these calls: {stopped.map((r) => `${plural(r.count, "attempt")} (${r.text})`).join(", ")}.</p>}
      {answer.ranked ? <SeriesCharts {...frame} answer={answer} ranked={answer.ranked} /> : <Charts {...frame} steps={steps} total={now.total} before={answer.before?.course.partial && !before?.total.requests ? undefined : before} exemplars={exemplars} />}
      {selected && <Differences store={store} question={question} selected={selected} />}
    </>
  );
}
