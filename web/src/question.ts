// What a view asks about the traffic, and how the answer is read. Tiles, charts and tables are
// read for one range and replaced together, so that they add up.

import type { IncidentDetail, TrafficDifferences, TrafficList } from "./api";
import { during, type Get, type Need, type Path, refreshEvery } from "./need";
import { around, type Fixed, fixed, lengthOf, type Route, type Window, windowOf } from "./routes";
import { filtersOf, type Search } from "./search";
import { type Dimension, DIMENSIONS, rangeOf, stepFor } from "./traffic";

export const COMPARISONS = { previous: "the period before", "1d": "yesterday", "7d": "last week" } as const;

export interface Question {
  filters: Search;
  window: Window;
  /** What each table is grouped by. The first is compared, and decides whether calls or requests are counted. */
  tables: Dimension[][];
  compare?: keyof typeof COMPARISONS | undefined;
  /** Also lists what has no requests. */
  idle?: boolean;
}

export interface Answer {
  question: Question;
  /** The steps and their total. */
  course: TrafficList;
  /** None while they are still being read. */
  tables: TrafficList[];
  before?: Answer;
}

const hasBackend = (q: Question, table = 0): boolean => Boolean(q.filters.backend || q.tables[table]?.includes("backend"));

/** The reasons of calls have no endpoint or status. Such a question counts the requests for which a backend is to blame. */
export function blames(q: Question): boolean {
  const { reason, route, status } = q.filters;
  const detailed = route || status || q.tables[0]?.some((d) => d === "endpoint" || d === "status");
  return Boolean(hasBackend(q) && reason && reason !== "no_response" && (detailed || reason === "incomplete"));
}

export const countsCalls = (q: Question, table = 0): boolean => hasBackend(q, table) && !blames(q);
export const hasConsumers = (q: Question): boolean => Boolean(q.filters.consumer || q.tables[0]?.includes("consumer"));

/** Without a choice, a table tells apart the first thing that the filters leave open. */
function groupingOf(query: URLSearchParams, f: Search): Dimension[] {
  const chosen = [...new Set(query.get("by")?.split(","))].filter((d): d is Dimension => Object.hasOwn(DIMENSIONS, d)).slice(0, 2);
  if (chosen.length > 0) return chosen;
  return [f.backend && !f.node ? "node" : !f.route ? "endpoint" : f.reason && !f.node && !f.consumer ? "node" : "reason"];
}

/** The question of the overview, of a group, of a node, or of the view Traffic. */
export function questionOf(route: Route): Question {
  const [{ page, id, query }, window] = [route, windowOf(route)];
  if (page === "overview") return { window, filters: {}, tables: [["endpoint"], ["backend"], ["node"]] };
  if (page === "group") return { window, filters: { group: id }, tables: [] };
  if (page === "node") return { window, filters: { node: id }, tables: [["endpoint"], ["backend"]] };
  const filters = filtersOf(query);
  const by = groupingOf(query, filters);
  const idle = ["endpoint", "consumer"].includes(by.join()) && Object.keys(filters).every((key) => ["group", "method", "route"].includes(key));
  return { window, filters, tables: [by], idle, compare: (["previous", "1d", "7d"] as const).find((c) => c === query.get("compare")) };
}

/** The traffic around an incident, as narrowly as filters can select it. */
export function questionAbout(i: IncidentDetail): Question {
  const only = <T>(list: T[] | undefined): T | undefined => (list?.length === 1 ? list[0] : undefined);
  const filters = { group: only(i.groups) ?? "", node: only(i.nodes) ?? "", ...(i.reason === "no_route" ? {} : only(i.endpoints)) };
  const now = Date.parse(i.chart?.points?.at(-1)?.time ?? i.since) / 1000;
  return { filters, tables: [], window: around(Date.parse(i.since) / 1000, i.until ? Date.parse(i.until) / 1000 : undefined, now) };
}

export const trafficPath = (w: Window, params: Record<string, string>): Path<TrafficList> => during("/v1/traffic", w, { ...params, brief: flag(params.by !== "reason") });
const flag = (set: boolean | undefined): string => (set ? "true" : "");
const paramsOf = (q: Question): Record<string, string> => ({ ...q.filters, calls: flag(countsCalls(q)), blame: flag(blames(q)) });
export const sameRange = (a: TrafficList, b: TrafficList): boolean => a.since === b.since && a.until === b.until;
const requestsIn = (list: TrafficList): number => (list.rows ?? []).reduce((sum, r) => sum + r.requests, 0);

async function readRange(get: Get, question: Question, w: Window, preview?: (part: Answer) => void): Promise<Answer> {
  const readCourse = (range: Window) => get(trafficPath(range, { ...paramsOf(question), step: `${stepFor(lengthOf(question.window))}s` }));
  const readTables = (range: Window) => question.tables.map((by) => get(trafficPath(range, { ...paramsOf(question), by: by.join(), idle: flag(question.idle) })));
  const previewed = (list: TrafficList): TrafficList => {
    preview?.({ question, course: list, tables: [] });
    return list;
  };
  let [course, ...tables] = await Promise.all([readCourse(w).then(previewed), ...readTables(w)]);
  const first = tables[0] ?? course;
  if (hasConsumers(question)) {
    // Their counts are kept in longer steps, so their range can be wider.
    if (!sameRange(first, course)) course = await readCourse(rangeOf(first));
  } else if (tables.some((t) => !sameRange(t, course)) || requestsIn(first) !== requestsIn(course)) {
    // A step has ended or an export has arrived between the calls.
    [course, ...tables] = await Promise.all([readCourse(rangeOf(course)), ...readTables(rangeOf(course))]);
  }
  return { question, course, tables };
}

export function answerNeed(q: Question): Need<Answer> {
  const read: Need<Answer>["read"] = async (get, now, _last, preview) => {
    // The counts of consumers would include the step that has just begun.
    const [w, newest] = [q.window, Math.floor((now - 2) / 10) * 10];
    const answer = await readRange(get, q, w.kind === "live" && hasConsumers(q) ? fixed(newest - w.seconds, newest) : w, preview);
    if (!q.compare) return answer;
    const { from, to } = rangeOf(answer.course);
    const shift = { previous: to - from, "1d": 86_400, "7d": 7 * 86_400 }[q.compare];
    return { ...answer, before: await readRange(get, { ...q, idle: false }, fixed(from - shift, to - shift)) };
  };
  return { path: JSON.stringify(q), every: refreshEvery(q.window), costly: true, read };
}

export const differencesPath = (q: Question, selected: Fixed): Path<TrafficDifferences> => during("/v1/traffic/differences", selected, paramsOf(q));
