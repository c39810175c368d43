// What a view asks about the traffic, and how the answer is read. Tiles, charts and tables are
// read for one range and replaced together, so that they add up.

import type { Incident, IncidentDetail, IncidentList, ServiceMember, TrafficDifferences, TrafficList } from "./api";
import { changeOf, COUNT, type Figure, unknown } from "./figure";
import { groupValue, hasNames, membersPath, namesOf, withGroups } from "./members";
import { during, type Get, type Need, type Path, refreshEvery } from "./need";
import { around, type Fixed, fixed, lengthOf, type Params, pinned, type Route, valuesOf, type Window, windowOf } from "./routes";
import { ALL_SERVICES, filtersOf, type Scope, type Search, straysOf } from "./search";
import { joinEndpoint, searchFrom, singles, type Term, understood } from "./terms";
import { type Dimension, DIMENSIONS, rangeOf, stepFor } from "./traffic";

export const COMPARISONS = { previous: "the period before", "1d": "yesterday", "7d": "last week" } as const;

/** Which rows of the table get a line in the charts, by the API's rank. */
export const RANKS = { requests: "busiest", failures: "most often not served", latency: "slowest" } as const;
export type Rank = keyof typeof RANKS;

/** So many lines can be told apart by their colors. */
const MOST_LINES = 6;

export interface Question {
  filters: Scope;
  window: Window;
  /** What each table is grouped by. The first is compared, and decides whether calls or requests are counted. */
  tables: Dimension[][];
  compare?: keyof typeof COMPARISONS | undefined;
  /** Also lists what has no requests. */
  idle?: boolean;
  /** Lets the charts follow the first table. */
  rank?: Rank | undefined;
  strays?: Params;
  /** Adds the counts of a map, with or without its gateways. */
  map?: "gateways" | "endpoints";
}

export interface Answer {
  question: Question;
  /** The steps and their total. */
  course: TrafficList;
  /** None while they are still being read. */
  tables: TrafficList[];
  /** The steps of the first rows of the first table, and of the rest. */
  ranked?: TrafficList | undefined;
  /** The traffic by service and gateway, and the calls by service and backend. */
  map?: { gateways: TrafficList | undefined; backends: TrafficList } | undefined;
  /** The incidents of a live range, counted up to its end. */
  incidents?: Incident[] | undefined;
  /** What its services and environments select, if it names any. */
  members?: ServiceMember[] | undefined;
  /** The groups that have its traffic, if it names endpoints or backends. */
  groups?: string[] | undefined;
  before?: Answer;
}

const hasBackend = (q: Question, table = 0): boolean => Boolean(q.filters.backend || q.filters.not_backend || q.tables[table]?.includes("backend"));

/** The reasons of calls have no endpoint or status. Such a question counts the requests for which a backend is to blame. */
export function blames(q: Question): boolean {
  const reasons = valuesOf(q.filters.reason);
  const detailed = Object.keys(q.filters).some((key) => /route|status/.test(key)) || q.tables[0]?.some((d) => d === "endpoint" || d === "status");
  return hasBackend(q) && reasons.length > 0 && !reasons.includes("no_response") && (detailed || reasons.includes("incomplete"));
}

export const countsCalls = (q: Question, table = 0): boolean => hasBackend(q, table) && !blames(q);
/** Selects the requests behind a figure. One of calls leads to the requests that made them. */
export const withResults = (q: Question, results: readonly string[]): Search => ({ [countsCalls(q) ? "call_result" : "result"]: results.join() });
export const hasConsumers = (q: Question): boolean => Boolean(q.filters.consumer || q.filters.not_consumer || q.tables[0]?.includes("consumer"));

/** The three figures of a comparison. The counts of a range that is only partly stored cannot be compared. */
export function compared({ course, before: earlier }: Answer, now: Figure, before: Figure): { now: Figure; before: Figure; change: Figure } {
  const isEmpty = Boolean(earlier?.course.partial && !earlier.course.total?.requests);
  const then = isEmpty ? unknown(before.unit) : before;
  const isUnfair = now.unit === COUNT && (course.partial || earlier?.course.partial);
  return { now, before: then, change: changeOf(now, isUnfair ? unknown(COUNT) : then) };
}

/** Without a choice, a table tells apart the first thing that the filters leave open. */
function groupingOf(query: URLSearchParams, filters: Search): Dimension[] {
  const chosen = [...new Set(query.get("by")?.replace("service", "group")?.split(","))].filter((d): d is Dimension => Object.hasOwn(DIMENSIONS, d)).slice(0, 2);
  if (chosen.length > 0) return chosen;
  const f = singles(filters);
  const hasOneRoute = f.route && !f.route.endsWith("*");
  return [f.backend && !f.node ? "node" : !hasOneRoute ? "endpoint" : f.reason && !f.node && !f.consumer ? "node" : "reason"];
}

/** The question of the overview, of a group, of a node, or of the view Traffic. */
export function questionOf(route: Route): Question {
  const [{ page, id, query }, window] = [route, windowOf(route)];
  if (page === "overview") return { window, filters: ALL_SERVICES, tables: [["endpoint"]], map: "gateways" };
  if (page === "group") return { window, filters: { ...ALL_SERVICES, group: id }, tables: [] };
  if (page === "node") return { window, filters: { ...ALL_SERVICES, node: id }, tables: [["endpoint"], ["backend"]] };
  const filters = filtersOf(query);
  const by = groupingOf(query, filters);
  const idle = ["endpoint", "consumer"].includes(by.join()) && Object.keys(filters).every((key) => /service|environment|group|method|route/.test(key));
  const rank = (Object.keys(RANKS) as Rank[]).find((r) => r === query.get("chart"));
  return { window, filters, tables: [by], idle, rank, strays: straysOf(query), compare: (["previous", "1d", "7d"] as const).find((c) => c === query.get("compare")) };
}

/** A question with its filters as the manager has read them. */
export const asUnderstood = (q: Question, answer: Answer | undefined): Question => ({ ...q, filters: withGroups({ ...ALL_SERVICES, ...understood(q.filters, answer?.course.notices) }, answer?.members) });

/** Selects the services whose deploys belong on the charts of an answer. */
export const markedOf = (filters: Search, { groups }: Answer): Search => (groups?.length ? { ...filters, group: groups } : filters);

/** An incident with more groups or nodes than this is not selected by their names. */
const MOST_NAMED = 20;

/** The traffic around an incident, as narrowly as filters can select it. */
export function questionAbout(i: IncidentDetail): Question {
  const terms = (key: Term["key"], values: string[] = []): Term[] => (values.length > MOST_NAMED || values.includes("") ? [] : values.toSorted().map((value) => ({ key, value })));
  const { endpoints = [], endpoint_count: count = 0 } = i;
  const listsAll = i.reason !== "no_route" && endpoints.length >= count && endpoints.every((e) => e.route);
  const filters = searchFrom([...terms("group", i.groups?.map(groupValue)), ...terms("node", i.nodes), ...terms("route", listsAll ? endpoints.map(joinEndpoint) : [])]);
  const now = Date.parse(i.chart?.points?.at(-1)?.time ?? i.since) / 1000;
  return { filters: { ...ALL_SERVICES, ...filters }, tables: [["endpoint"]], map: "endpoints", window: around(Date.parse(i.since) / 1000, i.until ? Date.parse(i.until) / 1000 : undefined, now) };
}

/** The hosts of a service have one row, until a filter has chosen backends. */
export const byOf = (filters: Search, by: readonly Dimension[] = []): string => (by.join() === "backend" && !filters.backend ? "backend_name" : by.join());

export const trafficPath = (w: Window, params: Params): Path<TrafficList> => during("/v1/traffic", w, { ...params, brief: flag(params.by !== "reason") });
const flag = (set: boolean | undefined): string => (set ? "true" : "");
const paramsOf = (q: Question): Params => ({ ...q.filters, calls: flag(countsCalls(q)), blame: flag(blames(q)) });
export const sameRange = (a: TrafficList, b: TrafficList): boolean => a.since === b.since && a.until === b.until;
const requestsIn = (list: TrafficList): number => (list.rows ?? []).reduce((sum, r) => sum + r.requests, 0);

/** An incident with the counts that it had at the end of an answer's range. One that the answer does not know yet has none. */
export function atMomentOf<T extends Incident>(answer: Answer | undefined, i: T): T {
  if (!answer?.incidents) return i;
  const then = answer.incidents.find((other) => (other.id ? other.id === i.id : other.key === i.key));
  const episodes = then?.episodes?.length === i.episodes?.length ? then?.episodes : i.episodes;
  const card = i.card && { ...i.card, harm: then?.card?.harm };
  const impact = then?.brief?.lines?.filter((l) => l.label === "Impact") ?? [];
  const brief = i.brief && { ...i.brief, lines: [...impact, ...(i.brief.lines ?? []).filter((l) => l.label !== "Impact")] };
  return { ...i, requests: then?.requests, counts: then?.counts, card, brief, consumers: then?.consumers ?? i.consumers, episodes };
}

/** Makes the calls of a question at the same time. */
async function readParts(get: Get, question: Question, w: Window, preview?: (part: Answer) => void): Promise<Answer> {
  const read = (params: Params) => get(trafficPath(w, { ...paramsOf(question), ...params }));
  const [{ rank }, step] = [question, `${stepFor(lengthOf(question.window))}s`];
  const readCourse = async (): Promise<Answer> => {
    const course = await read({ ...question.strays, step });
    const recount = during("/v1/incidents", rangeOf(course), { recount: "true" });
    // If this call fails, the traffic is still shown, and incidents keep the counts of the event stream.
    const incidents = question.window.kind === "live" ? await get<IncidentList>(recount).then((list) => list.items ?? [], () => undefined) : undefined;
    const members = hasNames(question.filters) ? ((await get(membersPath(namesOf(question.filters)))).items ?? []) : undefined;
    const namesPart = question.filters.route || question.filters.backend;
    const groups = namesPart ? (await read({ by: "group" })).rows?.map((row) => groupValue(row.group)) : undefined;
    const part = { question, course, incidents, members, groups, tables: [] };
    if (!rank) preview?.(part);
    return part;
  };
  const [answer, gateways, backends, ranked, ...tables] = await Promise.all([
    readCourse(),
    question.map === "gateways" ? read({ by: "service,node" }) : undefined,
    question.map && read({ by: "service,backend_name" }),
    rank && read({ by: byOf(question.filters, question.tables[0]), step, rank, top: String(MOST_LINES) }),
    ...question.tables.map((by) => read({ by: byOf(question.filters, by), idle: flag(question.idle) })),
  ]);
  return { ...answer, ranked, tables, map: backends && { gateways, backends } };
}

async function readRange(get: Get, question: Question, w: Window, preview?: (part: Answer) => void): Promise<Answer> {
  const answer = await readParts(get, question, w, preview);
  const { course, tables } = answer;
  const first = tables[0] ?? course;
  if (hasConsumers(question)) {
    // Their counts are kept in longer steps, so their range can be wider.
    if (sameRange(first, course)) return answer;
    const wider = await readParts(get, { ...question, tables: [], rank: undefined }, rangeOf(first));
    return { ...answer, course: wider.course, incidents: wider.incidents };
  }
  // A step may have ended, or an export may have arrived, between the calls.
  const ranked = answer.ranked ?? first;
  const agree = [...tables, ranked, answer.map?.gateways ?? first, answer.map?.backends ?? first].every((list) => sameRange(list, course)) && [first, ranked].every((list) => requestsIn(list) === requestsIn(course));
  return agree ? answer : readParts(get, question, rangeOf(course));
}

/** So many seconds after the end of a step, the manager has the next one. */
const NEXT_STEP = 11;

/** Whether a live range has the newest step, and all of it. Reading it again would give the same. */
const isCurrent = (list: TrafficList, now: number): boolean => !list.reported_until && Math.abs(now - rangeOf(list).to) < NEXT_STEP;

export function answerNeed(q: Question): Need<Answer> {
  const read: Need<Answer>["read"] = async (get, now, last, preview) => {
    const isWhole = last?.tables.length === q.tables.length;
    if (isWhole && q.window.kind === "live" && isCurrent(last.course, now)) return last;
    // The counts of consumers would include the step that has just begun.
    const [w, newest] = [q.window, Math.floor((now - 2) / 10) * 10];
    const answer = await readRange(get, q, w.kind === "live" && hasConsumers(q) ? fixed(newest - w.seconds, newest) : w, preview);
    if (!q.compare) return answer;
    const { from, to } = rangeOf(answer.course);
    const shift = { previous: to - from, "1d": 86_400, "7d": 7 * 86_400 }[q.compare];
    // The window keeps its length, which decides about the steps.
    const earlier = { ...q, idle: false, rank: undefined, window: pinned(w, to - shift) };
    return { ...answer, before: await readRange(get, earlier, fixed(from - shift, to - shift)) };
  };
  return { path: JSON.stringify(q), every: refreshEvery(q.window), costly: true, read };
}

export const differencesPath = (q: Question, selected: Fixed): Path<TrafficDifferences> => during("/v1/traffic/differences", selected, { ...paramsOf(q), results: "true" });
