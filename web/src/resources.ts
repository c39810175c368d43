// What each view reads beside the event stream: addresses of the API, with the
// types of their answers, and for each route the list of them. Pure functions;
// live.ts does the reading.

import { lacks, may, mayReadConsumers, mayReadRequests } from "./access";
import type {
  ActivityList, Alerts, APIKeys, AuditList, AuditVerdict, Backend, BudgetReport, Clients, ConsumerList, Diff, EndpointChanges, EndpointList, EventList, Group, GroupList, GroupShares, Incident, IncidentDetail, IncidentList,
  License, ManagerGroup, Me, Node, NodeLogs, ObjectiveList, Quotas, ReasonList, RequestList, RevisionList, Revocations, Rollout, RolloutList, SenderList, SessionList, SilenceList, TokenList, TrafficList, Trouble, Verdict,
} from "./api";
import { courseStep, showOf, usageWindow } from "./consumers";
import type { JaegerList, JaegerTrace } from "./jaeger";
import { parseTime } from "./format";
import { FIGURES_S, isNow, NOW, parseRoute, parseWindow, type Route, type Window, withKeys } from "./routes";
import { byID, type Search, searchOf, secondSearch } from "./search";
import { type Matrix, promAnyOf, type Range, refreshEvery, SPARK_QUERY, stepFor } from "./series";

/** An address whose answer has the type T. */
export type Path<T> = string & { readonly answer?: T };

export interface PromAnswer<T> {
  data?: { result?: T[] };
}

/** What is known of an address. */
export interface Loaded<T> {
  state: "loading" | "ready" | "failed";
  /** Kept while it is read again or cannot be had. */
  body: T | undefined;
  problem: string;
  status: number;
}

export const LOADING: Loaded<never> = { state: "loading", body: undefined, problem: "", status: 0 };

/** Reads a path of a data map with its type. */
export function loaded<T>(data: ReadonlyMap<string, Loaded<unknown>>, path: Path<T> | undefined): Loaded<T> {
  return path === undefined ? LOADING : ((data.get(path) as Loaded<T> | undefined) ?? LOADING);
}

const esc = encodeURIComponent;
export const groupsPath: Path<GroupList> = "/v1/groups";
export const rolloutsPath: Path<RolloutList> = "/v1/rollouts";
export const licensePath: Path<License> = "/v1/license";
export const managersPath: Path<ManagerGroup> = "/v1/managers";
export const tokensPath: Path<TokenList> = "/v1/tokens";
export const sendersPath: Path<SenderList> = "/v1/senders";
export const alertsPath: Path<Alerts> = "/v1/alerts";
export const auditPath: Path<AuditList> = "/v1/audit?limit=1000";
export const auditVerdictPath: Path<AuditVerdict> = "/v1/audit/verify";
export const sessionsPath: Path<SessionList> = "/v1/sessions";
export const groupPath = (group: string): string => `/v1/groups/${esc(group)}`;
export const endpointsPath = (group: string): Path<EndpointList> => `${groupPath(group)}/endpoints`;
/** A path with ".." in it is escaped as a whole, so that it cannot lead to another route. */
export const endpointPath = (group: string, method: string, path: string): string => `${endpointsPath(group)}/${esc(method.replaceAll(".", ""))}/${path.split("/").includes("..") ? esc(path) : path.replace(/^\//, "").split("/").map(esc).join("/")}`;
export const sharesPath = (group: string): Path<GroupShares> => `${groupPath(group)}/shares`;
export const revocationsPath = (group: string, value: string): Path<Revocations> => `${groupPath(group)}/revocations?limit=20&value=${esc(value)}`;
export const apiKeysPath = (group: string): Path<APIKeys> => `${groupPath(group)}/api-keys`;
export const revisionsPath = (group: string): Path<RevisionList> => `/v1/groups/${esc(group)}/revisions`;
export const rolloutPath = (id: string): Path<Rollout> => `/v1/rollouts/${esc(id)}`;
/** from and to of 0 are what the group should run and its newest revision. */
export const structuralDiffPath = (group: string, from: number, to: number): Path<Diff> => `/v1/groups/${esc(group)}/diff?from=${from}&to=${to}`;
/** The bytes of a configuration, as text. */
export const bytesPath = (sha256: string): Path<string> => `/v1/configs/${esc(sha256)}`;
/** The newest events of one node. */
export const nodeEventsPath = (id: string): Path<EventList> => `/v1/events?node=${esc(id)}&limit=500`;
export const cellsPath: Path<ActivityList> = "/v1/activity?by=node%2Cbackend";
export const servicesPath: Path<JaegerList<string>> = "/jaeger/api/services";
export const operationsPath = (service: string): Path<JaegerList<string>> => `/jaeger/api/services/${esc(service)}/operations`;
export const tracePath = (id: string): Path<JaegerList<JaegerTrace>> => `/jaeger/api/traces/${esc(id)}`;

export const rangePath = (query: string, r: Range): Path<PromAnswer<Matrix>> =>
  `/prometheus/api/v1/query_range?${new URLSearchParams({ query, start: String(r.start), end: String(r.end), step: String(r.step) })}`;

/** A path with those of the parameters that are not empty. */
const withParams = (path: string, params: Record<string, string>): string => path + withKeys(new URLSearchParams(), params);

/**
 * A window as the API's since and until. NOW covers atNow seconds, or all there is for 0. A live
 * window is a duration, so that the address stays the same.
 */
function bounds(w: Window, atNow: number): Record<string, string> {
  if (w.kind === "fixed") return { since: new Date(w.from * 1000).toISOString(), until: new Date(w.to * 1000).toISOString() };
  const seconds = w.now ? atNow : w.seconds;
  return seconds > 0 ? { since: `${seconds}s` } : {};
}

/** One series of an instant query. */
export interface Sample {
  metric: Record<string, string>;
  value: [number, string];
}

/** An instant query at the end of a window. query gets the window's length as a PromQL duration. */
function atEndPath(w: Window, query: (length: string) => string): Path<PromAnswer<Sample>> {
  const seconds = w.kind === "fixed" ? w.to - w.from : w.now ? FIGURES_S : w.seconds;
  return withParams("/prometheus/api/v1/query", { query: query(`${Math.max(1, Math.round(seconds))}s`), time: w.kind === "fixed" ? String(w.to) : "" });
}

/** Which node has ejected which host: at present in NOW, and otherwise at any time of the window. */
export const ejectedPath = (w: Window): Path<PromAnswer<Sample>> =>
  atEndPath(w, (length) => `max by (instance, server_address, server_port) (${isNow(w) ? `last_over_time(${EJECTED}[25s])` : `max_over_time(${EJECTED}[${length}])`}) == 1`);
const EJECTED = "binnacle_gateway_backend_ejected";

/** The calls that were repeated after a host had failed them. increase() would miss the first ones of a series. */
export const repeatedPath = (w: Window, kind: "failovers" | "retries"): Path<PromAnswer<Sample>> => {
  const counter = `binnacle_gateway_backend_${kind}_total`;
  return atEndPath(w, (length) => `sum by (server_address, server_port) (${counter} - ${counter} offset ${length} >= 0 or ${counter} + 0) > 0`);
};

/** What lists of requests and the history of incidents cover in the window NOW, in seconds. */
export const REQUESTS_S = 3600;
export const HISTORY_S = 86_400;
export const WHOLE_HISTORY_S = 30 * HISTORY_S;

export const reasonsPath: Path<ReasonList> = "/v1/reasons";
export const trafficPath = (w: Window, params: { by: string } & Search): Path<TrafficList> => withParams("/v1/traffic", { ...params, ...bounds(w, FIGURES_S) });
export const incidentsPath = (w: Window, atNow = HISTORY_S): Path<IncidentList> => withParams("/v1/incidents", bounds(w, atNow));
export const incidentPath = (id: string): Path<IncidentDetail> => `/v1/incidents/${esc(id)}`;
/** The rollout before an incident that lasts, if the visitor could take it back. */
export const incidentRolloutPath = (i: Incident | undefined, me: Me | undefined): Path<Rollout> | undefined =>
  i?.rollout && !i.until && i.groups?.some((g) => may(me, "operator", "", g)) ? rolloutPath(i.rollout) : undefined;
export const silencesPath: Path<SilenceList> = "/v1/silences";
export const eventsPath = (w: Window): Path<EventList> => withParams("/v1/events", { limit: "1000", ...bounds(w, 0) });
export const nodeLogsPath = (id: string, w: Window): Path<NodeLogs> => withParams(`/v1/nodes/${esc(id)}/logs`, bounds(w, 0));
export const clientsPath = (node: string): Path<Clients> => withParams("/v1/clients", { node });

export const requestsPath = (search: Search, w: Window, limit: number): Path<RequestList> =>
  withParams("/v1/requests", { ...search, limit: String(limit), ...(byID(search) ? {} : bounds(w, REQUESTS_S)) });

/** A table draws up to so many rows of different heights. */
export const MOST_REQUESTS = 200;
const USUAL_REQUESTS = 50;
export const requestsLimit = (q: URLSearchParams): number => Math.min(MOST_REQUESTS, Math.max(0, Math.floor(Number(q.get("limit")))) || USUAL_REQUESTS);

/** The requests of one trace. */
export const traceRequestsPath = (id: string): Path<RequestList> => requestsPath({ trace_id: id }, NOW, USUAL_REQUESTS);

/** The searches behind a view of /requests: its own, and a second one if that found nothing and another may. */
export function searchPaths(q: URLSearchParams, data: NeedsOf["data"]): Path<RequestList>[] {
  const path = (s: Search): Path<RequestList> => requestsPath(s, parseWindow(q), requestsLimit(q));
  const first = path(searchOf(q));
  const body = loaded(data, first).body;
  const second = secondSearch(searchOf(q));
  return second && body && !body.items?.length ? [first, path(second)] : [first];
}

/** The search for the newest request of an incident. The page's /requests takes the parameters of the API's. */
export function examplePath({ examples }: Incident): Path<RequestList> | undefined {
  return examples ? `/v1/requests${withKeys(parseRoute(examples).query, { limit: "1" })}` : undefined;
}

/** Names an endpoint. An empty group stands for all. */
export type EndpointKey = Record<"method" | "route" | "group", string>;

export const endpointOf = (q: URLSearchParams): EndpointKey => ({ method: q.get("method") ?? "", route: q.get("route") ?? "", group: q.get("group") ?? "" });
export const changesPath = (group: string, { method, route }: EndpointKey): Path<EndpointChanges> =>
  withParams(`${groupPath(group)}/changes`, { method, route });

const usagePath = (w: Window, params: Record<string, string>): Path<ConsumerList> => withParams("/v1/consumers", { limit: "200", ...params, ...bounds(usageWindow(w), 0) });
export const exportHref = (w: Window, params: Record<string, string>): string => withParams("/v1/consumers/export", { ...params, ...bounds(w, 0) });
export const consumersPath = (q: URLSearchParams): Path<ConsumerList> => usagePath(parseWindow(q), { ...endpointOf(q), show: showOf(q), search: q.get("q") ?? "" });
export const objectivesPath: Path<ObjectiveList> = "/v1/objectives";
export const budgetPath = (q: URLSearchParams): Path<BudgetReport> => withParams("/v1/objectives/budget", { group: q.get("group") ?? "", name: q.get("name") ?? "" });
export const quotasPath = (group: string, consumer: string): Path<Quotas> => withParams(`${groupPath(group)}/quotas`, { consumer });
/** All that is stored of a consumer, by group. */
export const everPath = (consumer: string): Path<ConsumerList> => withParams("/v1/consumers", { consumer, by: "consumer,group", since: new Date(0).toISOString() });

/** What the page of a consumer reads. */
export const consumerPaths = (consumer: string, w: Window) => ({
  endpoints: usagePath(w, { consumer, by: "consumer,endpoint", limit: "1000" }),
  course: usagePath(w, { consumer, by: "total", step: `${courseStep(usageWindow(w))}s` }),
  ever: everPath(consumer),
});

/** What the page of an endpoint reads. */
export const endpointPaths = (e: EndpointKey, w: Window) => ({
  traffic: trafficPath(w, { by: "endpoint", ...e }),
  groups: trafficPath(w, { by: "group", ...e }),
  calls: trafficPath(w, { by: "backend", route: e.route, group: e.group }),
  failed: requestsPath({ ...e, failed: "true" }, w, 10),
  consumers: usagePath(w, { ...e, limit: "25" }),
});

/** An endpoint's page shows the revisions of so many groups. */
const MOST_GROUPS = 3;

/** The groups with revisions that serve an endpoint, as far as the visitor operates them. */
export function groupsOfEndpoint(e: EndpointKey, w: Window, me: Me | undefined, data: NeedsOf["data"]): Group[] {
  const all = loaded(data, groupsPath).body?.items ?? [];
  const serving = e.group ? [e.group] : (loaded(data, endpointPaths(e, w).groups).body?.rows ?? []).map((r) => r.group);
  const has = (g: Group): boolean => serving.includes(g.name) || (serving.length === 0 && all.length === 1);
  return all.filter((g) => has(g) && e.method !== "" && g.current && g.format !== "opaque" && may(me, "operator", "", g.name)).slice(0, MOST_GROUPS);
}

/** Whether a revision's endpoints can be edited by form. YAML and TOML can be edited only as text. */
export function takesForms(revisions: RevisionList | undefined, number: number | undefined): boolean {
  const source = revisions?.items?.find((r) => r.number === number)?.source;
  return source !== "yaml" && source !== "toml";
}

/** Seeds the sparklines of nodes from the store when there are at most this many; above it they grow as the page watches. */
export const MOST_SEEDED = 300;
/** Points of a sparkline, and seconds between them. */
export const SPARK = { points: 30, step: 10 };

/** The whole matrix is read up to this many cells; above it only failing cells are shown, which the stream brings. */
export const MOST_CELLS = 5000;

/** What a search for traces asks for, as it stands in the query of /traces. */
export interface TraceSearch {
  service: string;
  operation: string;
  /** "http.route=/users/{id} error=true". */
  tags: string;
  /** Durations such as 100ms. */
  min: string;
  max: string;
  limit: number;
}

const LIMITS = { least: 1, most: 500, usual: 50 };

export function parseTraceSearch(q: URLSearchParams): TraceSearch {
  const limit = Number(q.get("limit"));
  return {
    service: q.get("service") ?? "", operation: q.get("operation") ?? "", tags: q.get("tags") ?? "", min: q.get("min") ?? "", max: q.get("max") ?? "",
    limit: limit >= LIMITS.least && limit <= LIMITS.most ? Math.floor(limit) : LIMITS.usual,
  };
}

/** Reads "key=value key2="a b"" into an object; words without '=' are left out. */
export function parseTags(text: string): Record<string, string> {
  const tags: Record<string, string> = {};
  for (const m of text.matchAll(/([^\s=]+)=("[^"]*"|\S*)/g)) tags[m[1] ?? ""] = (m[2] ?? "").replaceAll('"', "");
  return tags;
}

export const MANAGER_SERVICE = "binnacle-manager";

/** The page's own calls would fill a search that names no service, operation or attribute. */
export const hidesManager = (s: TraceSearch): boolean => !s.service && !s.operation && !s.tags;

/** The search behind a view of /traces. Live windows are a lookback, so that the address stays the same. */
export function tracesPath(q: URLSearchParams): Path<JaegerList<JaegerTrace>> {
  const s = parseTraceSearch(q);
  const p = new URLSearchParams({ limit: String(s.limit) });
  if (s.service) p.set("service", s.service);
  if (hidesManager(s)) p.set("excludeService", MANAGER_SERVICE);
  if (s.operation) p.set("operation", s.operation);
  if (s.min) p.set("minDuration", s.min);
  if (s.max) p.set("maxDuration", s.max);
  const tags = parseTags(s.tags);
  if (Object.keys(tags).length > 0) p.set("tags", JSON.stringify(tags));
  const w = parseWindow(q);
  if (w.kind === "fixed") {
    p.set("start", String(Math.floor(w.from * 1e6)));
    p.set("end", String(Math.ceil(w.to * 1e6)));
  } else p.set("lookback", `${w.seconds}s`);
  return `/jaeger/api/traces?${p}`;
}

/** Node ids as a PromQL matcher; at most so many, to keep the query short. */
const MOST_INSTANCES = 100;
const instances = (ids: readonly string[]): string => promAnyOf(ids.slice(0, MOST_INSTANCES));

/** The paths behind the two charts of a verdict: error ratio and p99 of one side. */
export interface EvidencePaths {
  errors: Path<PromAnswer<Matrix>>;
  p99: Path<PromAnswer<Matrix>>;
}

/** The charts of canary and control over the verdict's window; undefined without a window. */
export function evidencePaths(v: Verdict | undefined): { range: Range; canary: EvidencePaths; control: EvidencePaths | undefined } | undefined {
  const from = parseTime(v?.from);
  const to = parseTime(v?.at);
  if (!v || from === undefined || to === undefined || to - from < 5000 || !v.canaries?.length) return undefined;
  const step = Math.max(2, stepFor((to - from) / 1000));
  const range = { start: Math.floor(from / 1000 / step) * step, end: Math.ceil(to / 1000 / step) * step, step };
  const side = (ids: readonly string[]): EvidencePaths => {
    const of = (outcome: string): string => `sum(rate(node:http_server_request_duration_seconds{instance=~${instances(ids)},outcome${outcome}}[${Math.max(30, 2 * step)}s]))`;
    const all = of('!="limited"');
    // A gate counts these as failures, although their status is 200.
    const incomplete = `sum(rate(node_endpoint:failed_requests_total{instance=~${instances(ids)},binnacle_reason="incomplete",http_response_status_code=~"2.."}[${Math.max(30, 2 * step)}s]))`;
    return {
      errors: rangePath(`((histogram_count(${of('="error"')}) or vector(0)) + (${incomplete} or vector(0))) / histogram_count(${all})`, range),
      p99: rangePath(`histogram_quantile(0.99, ${all})`, range),
    };
  };
  return { range, canary: side(v.canaries), control: v.control !== "before" && v.controls?.length ? side(v.controls) : undefined };
}

/** The step of a rollout whose evidence a view shows: the one asked for by ?step=, else the newest with a verdict, else the one under way. */
export function shownStep(r: Rollout, q: URLSearchParams): number {
  const steps = r.steps ?? [];
  const asked = q.get("step");
  if (asked !== null && steps[Number(asked)]) return Number(asked);
  const newest = steps.findLastIndex((s) => s.verdict);
  return newest >= 0 ? newest : Math.min(r.step ?? 0, Math.max(0, steps.length - 1));
}

/** One address to keep read. */
export interface Need {
  path: string;
  /** Milliseconds between readings; 0 reads once. */
  every: number;
  /** Answers that are not JSON. */
  text?: true;
  /** Its cost grows with the fleet, so a slow reading is repeated later than every says. */
  costly?: true;
}

/** The parts of the state that needs depend on. */
export interface NeedsOf {
  route: Route;
  me: Me | undefined;
  data: ReadonlyMap<string, Loaded<unknown>>;
  nodes: readonly Node[];
  backends: readonly Backend[];
  troubles: readonly Trouble[];
  /** Seconds since 1970 when the page began to watch: where seeding ends. */
  opened: number;
}

const FAST = 2000;
const SLOW = 10_000;
/** So many incidents, the worst, get an example request. */
const MOST_EXAMPLES = 5;

/** Lists what a view needs read now. What it depends on itself is read first. */
export function needs(s: NeedsOf): Need[] {
  const { route: { page, id, query }, me, data } = s;
  if (page === undefined || lacks(me, page)) return [];
  const once = (path: string): Need => ({ path, every: 0 });
  const each = (path: string, every = SLOW): Need => ({ path, every });
  const w = parseWindow(query);
  const traffic = (params: { by: string } & Search): Need => ({ ...each(trafficPath(w, params), refreshEvery(w)), costly: true });
  const usage = (path: string): Need => ({ ...each(path, w.kind === "fixed" ? 60_000 : SLOW), costly: true });
  /** In NOW the event stream brings the same. */
  const past = (...list: Need[]): Need[] => (isNow(w) ? [] : list);
  const events = past(once(eventsPath(w)));
  const ejected = each(ejectedPath(w), refreshEvery(w));
  const history = each(incidentsPath(w), w.kind === "fixed" ? 60_000 : SLOW);
  /** In a live window the event stream brings the incidents that color a view. */
  const colors = w.kind === "fixed" ? [history] : [];
  const incidents = w.kind === "live" && mayReadRequests(me) ? s.troubles.flatMap((t) => t.incident ?? []) : [];
  const examples = incidents.flatMap((i) => examplePath(i) ?? []).slice(0, MOST_EXAMPLES).map((path) => each(path));
  switch (page) {
    case "overview":
      return [...["cluster", "endpoint", "backend"].map((by) => traffic({ by })), ...past(traffic({ by: "node" }), history), ...events, ...examples, ...(s.nodes.length === 0 ? [each(sendersPath, FAST)] : [])];
    case "senders":
      return [each(sendersPath, FAST)];
    case "incidents":
      return [{ ...history, path: incidentsPath(w, WHOLE_HISTORY_S), costly: true }];
    case "incident": {
      const rollout = incidentRolloutPath(loaded(data, incidentPath(id)).body, me);
      return [{ ...each(incidentPath(id), 5000), costly: true }, ...(rollout ? [each(rollout, 5000), each(groupsPath, 5000)] : [])];
    }
    case "endpoints":
      return [traffic({ by: "endpoint", group: query.get("group") ?? "" }), ...colors];
    case "endpoint": {
      const e = endpointOf(query);
      if (e.route === "") return [];
      const paths = endpointPaths(e, w);
      return [
        ...[paths.traffic, paths.calls, ...(mayReadRequests(me) ? [paths.failed] : [])].map((path) => each(path, refreshEvery(w))),
        ...(mayReadConsumers(me, e.group) ? [usage(paths.consumers)] : []),
        ...(may(me, "operator") ? [once(groupsPath), ...(e.group ? [] : [once(paths.groups)])] : []),
        ...groupsOfEndpoint(e, w, me, data).flatMap((g) => [each(changesPath(g.name, e), 60_000), each(revisionsPath(g.name), 60_000)]),
        ...events, ...examples, ...colors,
      ];
    }
    case "requests":
      return [once(reasonsPath), ...searchPaths(query, data).map(once)]; // rows that move cannot be read or clicked
    case "clients":
      return [each(clientsPath(query.get("node") ?? ""), 5000)];
    case "objectives":
      return [usage(objectivesPath)];
    case "objective":
      return [usage(budgetPath(query))];
    case "consumers":
      return [usage(consumersPath(query))];
    case "consumer": {
      const [name, group] = [query.get("name"), query.get("quotas")];
      if (!name) return [];
      const { endpoints, course, ever } = consumerPaths(name, w);
      return [usage(endpoints), usage(course), each(ever, 60_000), ...(group ? [each(quotasPath(group, name))] : [])];
    }
    case "nodes":
      if (!isNow(w)) return [traffic({ by: "node" }), ...colors];
      return s.nodes.length > 0 && s.nodes.length <= MOST_SEEDED ? [once(sparkSeedPath(s.opened))] : [];
    case "node": {
      const n = s.nodes.find((x) => x.id === id);
      if (!n) return [];
      const log = n.managed && may(me, "operator", "", n.group) ? [each(nodeLogsPath(id, w))] : [];
      return [...["node", "backend", "endpoint"].map((by) => traffic({ by, node: id })), each(nodeEventsPath(id), 60_000), ...log, ...events, ...examples, ...colors];
    }
    case "backends":
      return [traffic({ by: "backend" }), ejected, ...colors];
    case "backend":
      return [
        traffic({ by: "backend", backend: id }), traffic({ by: "node,backend", backend: id }),
        ejected, each(repeatedPath(w, "failovers"), refreshEvery(w)), each(repeatedPath(w, "retries"), refreshEvery(w)), ...events, ...examples, ...colors,
      ];
    case "matrix":
      if (!isNow(w)) return [traffic({ by: "backend" }), traffic({ by: "node,backend" }), ejected, ...colors];
      return s.backends.reduce((n, b) => n + b.callers, 0) <= MOST_CELLS ? [each(cellsPath, 5000), ejected] : [ejected];
    case "events":
      return events;
    case "config":
      return [each(groupsPath, 5000), each(rolloutsPath, 5000)];
    case "group":
      return [
        each(groupsPath, 5000), each(revisionsPath(id), 5000), each(rolloutsPath, FAST), ...rolloutFormNeeds(id, query, data),
        ...past(traffic({ by: "group", group: id })), ...events,
      ];
    case "groupEndpoints":
      return [each(groupsPath, 5000), each(endpointsPath(id), 5000), each(sharesPath(id), 5000), each(revisionsPath(id))];
    case "edit":
    case "editEndpoint":
      return [each(groupsPath, FAST)]; // the editor reads the revision that is named here
    case "credentials":
      return [each(revocationsPath(id, query.get("value") ?? ""), FAST), each(apiKeysPath(id))];
    case "upload":
      return [each(revisionsPath(id)), each(groupsPath)];
    case "diff": {
      const revisions = loaded(data, revisionsPath(id)).body?.items ?? [];
      const [from, to] = [Number(query.get("from")), Number(query.get("to"))];
      const bytes = [from, to].flatMap((n) => revisions.find((r) => r.number === n)?.sha256 ?? []).map((sha): Need => ({ path: bytesPath(sha), every: 0, text: true }));
      return [once(revisionsPath(id)), once(structuralDiffPath(id, from, to)), ...bytes];
    }
    case "rollout": {
      const r = loaded(data, rolloutPath(id)).body;
      const v = r?.steps?.[r ? shownStep(r, query) : 0]?.verdict;
      const e = evidencePaths(v);
      const charts = e ? [e.canary, ...(e.control ? [e.control] : [])].flatMap((p) => [once(p.errors), once(p.p99)]) : [];
      return [each(rolloutPath(id), FAST), ...(r ? [once(revisionsPath(r.group))] : []), ...(r?.state === "completed" ? [each(groupsPath, 5000)] : []), ...charts];
    }
    case "traces": {
      const service = query.get("service") ?? "";
      return [once(servicesPath), ...(service ? [once(operationsPath(service))] : []), once(tracesPath(query))];
    }
    case "trace":
      return [once(tracePath(id)), once(traceRequestsPath(id))];
    case "managers":
      return [each(managersPath, FAST)];
    case "license":
      return [each(licensePath)];
    case "alerts":
      return [each(alertsPath, 5000), history, each(silencesPath)];
    case "audit":
      return [each(auditPath), once(auditVerdictPath)];
    case "tokens":
      return [each(tokensPath), each(sessionsPath), ...(me ? [once(groupsPath)] : [])];
    default:
      return [];
  }
}

/** The seed of the sparklines: what was before the page began to watch. */
export function sparkSeedPath(opened: number): Path<PromAnswer<Matrix>> {
  const end = Math.floor(opened / SPARK.step) * SPARK.step;
  return rangePath(SPARK_QUERY, { start: end - SPARK.points * SPARK.step, end, step: SPARK.step });
}

/** A rollout about to be started is compared with what the group runs. */
function rolloutFormNeeds(group: string, query: URLSearchParams, data: NeedsOf["data"]): Need[] {
  const to = Number(query.get("rollout"));
  const desired = loaded(data, groupsPath).body?.items?.find((g) => g.name === group)?.desired ?? 0;
  return to > 0 && desired > 0 && to !== desired ? [{ path: structuralDiffPath(group, desired, to), every: 0 }] : [];
}
