// What each view reads beside the event stream: addresses of the API, with the
// types of their answers, and for each route the list of them. Pure functions;
// live.ts does the reading.

import { lacks, may, mayReadAllTraces, mayReadConsumers, mayReadRequests } from "./access";
import type {
  Alerts, AlertSettings, ReceiverList, APIKeys, AuditList, AuditVerdict, BackendNameList, BudgetReport, Clients, ConsumerList, Diff, EndpointChanges, EndpointList, EventList, Group, GroupList, GroupShares, Headline, Incident, IncidentDetail, IncidentList,
  LastMinute, License, ManagerGroup, MarkList, ThresholdList, Me, Node, NodeLogs, ObjectiveList, ProgramList, Quotas, ReasonList, RequestList, RequestSummary, RevisionList, Revocations, Rollout, RolloutList, SenderList, SessionList, SetupStepList, SilenceList, TokenList, TrafficList, Trouble, Verdict,
} from "./api";
import { availabilityPath, peaksPath, periodPath, trialPath } from "./availability";
import { deployPath, deploysPath, examplesPath } from "./deploys";
import { exemplarsNeed } from "./exemplars";
import { parseTime } from "./format";
import { guessPath } from "./guess";
import { mayReturn } from "./health";
import type { JaegerList, JaegerTrace } from "./jaeger";
import { dependenciesNeed } from "./map";
import { membersPath, scopeOf, scopeOfGroups } from "./members";
import { during, type Need, type Path, refreshEvery } from "./need";
import { answerNeed, asUnderstood, countsCalls, differencesPath, hasConsumers, type Question, questionAbout, questionOf, trafficPath } from "./question";
import { fixed, lengthOf, parseRoute, type Route, selectionOf, type Window, windowOf, withKeys, withParams } from "./routes";
import { byID, type Search, searchOf, secondSearch, straysOf } from "./search";
import { serviceTrendsNeed } from "./services";
import { spanTags } from "./spantags";
import type { Name } from "./suggest";
import { admits, admitsEndpoint, singles } from "./terms";
import { lagsBehind, stepFor } from "./traffic";
import { type InView, TREND_STEPS, trendNeed } from "./trends";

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
export const receiversPath: Path<ReceiverList> = "/v1/receivers";
export const alertSettingsPath: Path<AlertSettings> = "/v1/alert-settings";
export const backendNamesPath: Path<BackendNameList> = "/v1/backend-names";
export const setupPath: Path<SetupStepList> = "/v1/setup";
export const auditPath = (filter: string): Path<AuditList> => withParams("/v1/audit", { filter, limit: "1000" });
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
export const servicesPath: Path<JaegerList<string>> = "/jaeger/api/services";
export const operationsPath = (service: string): Path<JaegerList<string>> => `/jaeger/api/services/${esc(service)}/operations`;
export const tracePath = (id: string): Path<JaegerList<JaegerTrace>> => `/jaeger/api/traces/${esc(id)}`;

/** One series of an instant query. */
export interface Sample {
  metric: Record<string, string>;
  value: [number, string];
}

/** An instant query at the end of a window. query gets the window's length as a PromQL duration. */
function atEndPath(w: Window, query: (length: string) => string): Path<PromAnswer<Sample>> {
  return withParams("/prometheus/api/v1/query", { query: query(`${Math.round(lengthOf(w))}s`), time: w.kind === "fixed" ? String(w.to) : "" });
}

/** Which node has ejected which host: at present in a live window, and otherwise at any time of the window. */
export const ejectedPath = (w: Window): Path<PromAnswer<Sample>> =>
  atEndPath(w, (length) => `max by (instance, server_address, server_port) (${w.kind === "live" ? `last_over_time(${EJECTED}[25s])` : `max_over_time(${EJECTED}[${length}])`}) == 1`);
const EJECTED = "binnacle_gateway_backend_ejected";

/** The calls that were repeated after a host had failed them. increase() would miss the first ones of a series. */
export const repeatedPath = (w: Window, kind: "failovers" | "retries"): Path<PromAnswer<Sample>> => {
  const counter = `binnacle_gateway_backend_${kind}_total`;
  return atEndPath(w, (length) => `sum by (server_address, server_port) (${counter} - ${counter} offset ${length} >= 0 or ${counter} + 0) > 0`);
};

export const incidentsPath = (w: Window): Path<IncidentList> => during("/v1/incidents", w);
/** The history of the view Incidents. Those that last are counted up to now, as their cards are. */
export const historyPath = (w: Window, scope: Search): Path<IncidentList> => during("/v1/incidents", w, { ...scope, recount: w.kind === "live" ? "true" : "" });
export const incidentPath = (id: string): Path<IncidentDetail> => `/v1/incidents/${esc(id)}`;
/** The rollout before an incident that lasts or may return, if the visitor could take it back. */
export const incidentRolloutPath = (i: Incident | undefined, me: Me | undefined): Path<Rollout> | undefined =>
  i?.rollout && (!i.until || mayReturn(i, Date.now())) && i.groups?.some((g) => may(me, "operator", "", g)) ? rolloutPath(i.rollout) : undefined;
/** A list with only what belongs to some services. */
export const scoped = <T>(path: Path<T>, scope: Search): Path<T> => withParams(path, scope);
export const thresholdsPath: Path<ThresholdList> = "/v1/thresholds";
export const marksPath: Path<MarkList> = "/v1/marks";
export const silencesPath: Path<SilenceList> = "/v1/silences";
export const eventsPath = (w: Window, scope: Search & { filter?: string } = {}): Path<EventList> => during("/v1/events", w, { ...scope, limit: "1000" });
export const nodeLogsPath = (id: string, w: Window): Path<NodeLogs> => during(`/v1/nodes/${esc(id)}/logs`, w);
export const clientsPath = (node: string, scope: Search): Path<Clients> => withParams("/v1/clients", { ...scope, node });

/** A table draws up to so many rows of different heights. */
export const MOST_REQUESTS = 200;
export const limitOf = (q: URLSearchParams, most = MOST_REQUESTS): number => Math.min(most, Math.max(0, Math.floor(Number(q.get("limit")))) || 50);

/** The requests of one trace. */
export const traceRequestsPath = (id: string): Path<RequestList> => withParams("/v1/requests", { trace_id: id });

/** The searches behind a view of /requests: its own, and a second one if that found nothing and another may. */
export function searchPaths(route: Route, data: NeedsOf["data"]): Path<RequestList>[] {
  const [search, limit] = [searchOf(route.query), String(limitOf(route.query))];
  const path = (s: Search): Path<RequestList> => (byID(s) ? withParams("/v1/requests", { ...s, limit }) : during("/v1/requests", windowOf(route), { ...straysOf(route.query), ...s, limit }));
  const [body, second] = [loaded(data, path(search)).body, secondSearch(search)];
  return second && body && !body.items?.length ? [path(search), path(second)] : [path(search)];
}

/** Counts all that the last of those searches finds. A search by id needs no count. */
export function countPath(route: Route, data: NeedsOf["data"]): Path<RequestSummary> | undefined {
  const { query } = parseRoute(searchPaths(route, data).at(-1) ?? "");
  return byID(searchOf(query)) ? undefined : `/v1/requests/summary${withKeys(query, { limit: "1" })}`;
}

/** The API lists no more callers. */
const MOST_CALLERS = 500;

/** Who has made the requests that a view of /requests finds, if it is asked for. */
export const callersPath = (route: Route): Path<RequestSummary> | undefined =>
  route.query.get("show") === "callers" ? during("/v1/requests/summary", windowOf(route), { ...searchOf(route.query), limit: String(MOST_CALLERS) }) : undefined;

/** The programs that have made them, if those are asked for. */
export const programsPath = (route: Route): Path<ProgramList> | undefined =>
  route.query.get("show") === "programs" ? during("/v1/requests/programs", windowOf(route), { ...searchOf(route.query), by: route.query.get("by") ?? "", limit: String(MOST_CALLERS) }) : undefined;

/** The clients of the last five minutes by traces. They stand in if nodes have counted none. */
export const tracedClientsPath = (node: string, scope: Search, counted: Clients | undefined): Path<RequestSummary> | undefined =>
  counted?.busiest.total === 0 && !node ? withParams("/v1/requests/summary", { ...scope, since: "5m", limit: "20" }) : undefined;

/** The search behind a view of /traces. The page's own calls would fill one that names no service, operation or attribute. */
export function tracesPath(route: Route): Path<JaegerList<JaegerTrace>> {
  const [s, w] = [searchOf(route.query), windowOf(route)];
  if (s.trace_id) return tracePath(s.trace_id.split("-")[1] ?? s.trace_id);
  const { service = "", operation = "", min = "", max = "" } = s;
  const { environment = "" } = s;
  const { group = "" } = singles(s);
  const tags = JSON.stringify(spanTags(s).tags);
  return withParams("/jaeger/api/traces", {
    limit: String(limitOf(route.query, 500)), service, environment, group, operation, minDuration: min, maxDuration: max, tags: tags === "{}" ? "" : tags, excludeService: service || operation || s.tags ? "" : "binnacle-manager",
    ...(w.kind === "fixed" ? { start: String(Math.floor(w.from * 1e6)), end: String(Math.ceil(w.to * 1e6)) } : { lookback: `${w.seconds}s` }),
  });
}

/** The names that the search box knows beside those of the event stream: the endpoints and the busiest consumers of a day, and all reasons. */
export const namesNeed = (me: Me | undefined): Need<Name[]> => ({
  path: `names for ${me?.name}`, every: 60_000, costly: true,
  async read(get) {
    const [endpoints, consumers, reasons] = await Promise.all([
      get(trafficPath({ kind: "live", seconds: 86_400 }, { by: "endpoint" })), mayReadConsumers(me) ? get<ConsumerList>("/v1/consumers?limit=1000") : undefined, get<ReasonList>("/v1/reasons"),
    ]);
    return [
      ...(endpoints.rows ?? []).flatMap(({ method = "", route }) => (route ? { kind: "endpoint", name: `${method} ${route}`, search: { method, route } } : [])),
      ...(consumers?.rows ?? []).flatMap(({ consumer }) => (consumer ? { kind: "consumer", name: consumer, search: { consumer } } : [])),
      ...(reasons.items ?? []).map(({ reason, text }) => ({ kind: "reason", name: text, search: { reason } })),
    ];
  },
});

/** The search for the newest request of an incident. The page's /requests takes the parameters of the API's. */
export function examplePath({ examples }: Incident): Path<RequestList> | undefined {
  return examples ? `/v1/requests${withKeys(parseRoute(examples).query, { limit: "1" })}` : undefined;
}

export const changesPath = (group: string, { method = "", route = "" }: Search): Path<EndpointChanges> => withParams(`${groupPath(group)}/changes`, { method, route });
export const allObjectivesPath: Path<ObjectiveList> = "/v1/objectives";
export const objectivesPath = (q: URLSearchParams): Path<ObjectiveList> => withParams(allObjectivesPath, scopeOf(q));
export const budgetPath = (q: URLSearchParams): Path<BudgetReport> => withParams("/v1/objectives/budget", { ...scopeOf(q), unnamed: q.get("unnamed") ?? "", name: q.get("name") ?? "" });
export const quotasPath = (group: string, consumer: string): Path<Quotas> => withParams(`${groupPath(group)}/quotas`, { consumer });
/** All that is stored of a consumer, by group. */
export const everPath = (consumer: string): Path<ConsumerList> => withParams("/v1/consumers", { consumer, by: "consumer,group", since: new Date(0).toISOString() });

/** An endpoint's traffic in each group, with the split of its latency. */
export function splitPath({ window, filters }: Question): Path<TrafficList> {
  const { method = "", route = "" } = singles(filters);
  const gateways = Object.entries(filters).filter(([key]) => /group|node/.test(key));
  return trafficPath(window, { by: "endpoint", method, route, ...Object.fromEntries(gateways) });
}

/** Whether the visitor can read the endpoints of a group's revision. */
const readable = (g: Group, me: Me | undefined): boolean => Boolean(g.current) && g.format !== "opaque" && may(me, "operator", "", g.name);

/** An endpoint's card shows the revisions of so many groups. */
const MOST_GROUPS = 3;

/** The groups with revisions that serve an endpoint, as far as the visitor operates them. */
export function groupsOfEndpoint(q: Question, me: Me | undefined, data: NeedsOf["data"]): Group[] {
  const all = loaded(data, groupsPath).body?.items ?? [];
  const { group, method, route } = singles(q.filters);
  const serving = group ? [group] : (loaded(data, splitPath(q)).body?.rows ?? []).map((r) => r.group);
  return all.filter((g) => (serving.includes(g.name) || (serving.length === 0 && all.length === 1)) && method && route && readable(g, me)).slice(0, MOST_GROUPS);
}

/** The configured endpoints, for a table that lists idle ones. Only these include those that were never called. */
export function configuredNeed({ idle, tables, filters: f }: Question, me: Me | undefined): Need<{ group: string; method: string; route: string }[]> | undefined {
  if (!idle || tables.join() !== "endpoint" || f.route || f.method || !may(me, "operator", "", singles(f).group)) return undefined;
  return {
    path: `endpoints of ${JSON.stringify(f)}`, every: 60_000,
    async read(get) {
      const groups = ((await get(groupsPath)).items ?? []).filter((g) => readable(g, me) && admits(f, "group", g.name));
      const lists = groups.map(async ({ name }) => ((await get(endpointsPath(name))).items ?? []).map((e) => ({ group: name, method: e.method, route: e.path })));
      return (await Promise.all(lists)).flat().filter((e) => admitsEndpoint(f, e));
    },
  };
}

/** Whether a revision's endpoints can be edited by form. YAML and TOML can be edited only as text. */
export function takesForms(revisions: RevisionList | undefined, number: number | undefined): boolean {
  const source = revisions?.items?.find((r) => r.number === number)?.source;
  return source !== "yaml" && source !== "toml";
}

/** The headline is read again at once when the troubles change, so that it agrees with the incidents of the stream. */
export const headlineNeed = (troubles: readonly Trouble[]): Need<Headline> => ({
  path: `headline with ${troubles.map((t) => `${t.key} ${t.severity}`).join()}`, every: 5000, costly: true,
  read: (get) => get<Headline>("/v1/headline"),
});

/** The charts and the last minute are read apart. This names the newer one for that which lags behind it. */
function outdatedOf(course: TrafficList | undefined, minute: LastMinute | undefined): { charts?: string; minute?: string } {
  if (!course || !minute) return {};
  if (lagsBehind(course, minute)) return { charts: `${minute.until} ${minute.traffic.requests}` };
  return Date.parse(minute.until) < Date.parse(course.until) ? { minute: course.until } : {};
}

/** The last minute of all groups, or of the endpoints of one. */
export const lastMinutePath = (group = ""): Path<TrafficList> => trafficPath({ kind: "live", seconds: 60 }, { by: group ? "endpoint" : "group", group });

/** Nodes get sparklines if there are at most so many. */
const MOST_SPARKLINES = 300;
export const sparklinesPath = (w: Window): Path<TrafficList> => trafficPath(w, { by: "node", step: `${stepFor(lengthOf(w), TREND_STEPS)}s` });

/** The traffic of a group's revisions over a verdict's window; undefined without a window. */
export function evidencePath(group: string, v: Verdict | undefined): Path<TrafficList> | undefined {
  const [from, to] = [parseTime(v?.from), parseTime(v?.at)];
  if (from === undefined || to === undefined || to - from < 5000 || !v?.canaries?.length) return undefined;
  return trafficPath(fixed(from / 1000, to / 1000), { by: "revision", group, step: `${stepFor((to - from) / 1000)}s` });
}

/** The step of a rollout whose evidence a view shows: the one asked for by ?step=, else the newest with a verdict, else the one under way. */
export function shownStep(r: Rollout, q: URLSearchParams): number {
  const steps = r.steps ?? [];
  const asked = q.get("step");
  if (asked !== null && steps[Number(asked)]) return Number(asked);
  const newest = steps.findLastIndex((s) => s.verdict);
  return newest >= 0 ? newest : Math.min(r.step ?? 0, Math.max(0, steps.length - 1));
}

/** The parts of the state that needs depend on. */
export interface NeedsOf {
  route: Route;
  me: Me | undefined;
  data: ReadonlyMap<string, Loaded<unknown>>;
  nodes: () => readonly Node[];
  troubles: readonly Trouble[];
  inView?: InView;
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
  const [w, question] = [windowOf(s.route), questionOf(s.route)];
  const costly = (path: string, every = refreshEvery(w)): Need => ({ path, every, costly: true });
  const history = costly(incidentsPath(w), w.kind === "fixed" ? 60_000 : SLOW);
  const incidents = w.kind === "live" && mayReadRequests(me) ? s.troubles.flatMap((t) => t.incident ?? []) : [];
  const examples = incidents.flatMap((i) => examplePath(i) ?? []).slice(0, MOST_EXAMPLES).map((path) => each(path));
  const [answer, selected] = [answerNeed(question), selectionOf(query)];
  /** What only adds to the charts waits for them. */
  const later = (...list: Need[]): Need[] => (loaded(data, answer.path).state === "loading" ? [] : list);
  const meant = asUnderstood(question, loaded(data, answer.path).body);
  const trends = later(...question.tables.flatMap(([by]) => (by && trendNeed(question, by, s.inView?.[by])) ?? []));
  const course = [
    answer, history, once(eventsPath(w)), ...examples, ...(selected ? [once(differencesPath(question, selected))] : []),
    ...(mayReadRequests(me) && s.nodes().length > 0 ? later(exemplarsNeed(meant, s.nodes)) : []),
  ];
  const members = may(me, "viewer") ? [each(membersPath(), 30_000)] : [];
  const scope = scopeOf(query);
  const picker = Object.keys(scope).length > 0 ? [...members, each(membersPath(scope), 30_000)] : members;
  const names = me ? [namesNeed(me), ...members] : [];
  const ofMap = (of: Window, groups?: Search, outdatedBy?: string): Need[] => {
    const behind = mayReadAllTraces(me) ? [{ ...dependenciesNeed(of, groups), outdatedBy }] : [];
    return [...behind, ...(s.inView?.pointed ?? []).map(once)];
  };
  switch (page) {
    case "overview": {
      const headline = headlineNeed(s.troubles);
      const [charted, minute] = [loaded(data, answer.path).body?.course, loaded(data, headline.path).body?.last_minute];
      const { charts: outdatedBy, minute: laterRange } = w.kind === "live" ? outdatedOf(charted, minute) : {};
      // Traces have shown another backend.
      const backends = loaded(data, answer.path).body?.map?.backends.rows;
      const named = backends?.flatMap((r) => r.service ?? []).sort().join();
      const live = w.kind === "live" ? [{ ...headline, outdatedBy: laterRange }, { ...serviceTrendsNeed(w), outdatedBy }] : [];
      const traffic = course.map((n) => (n === answer ? { ...n, outdatedBy } : n));
      const senders = s.nodes().length === 0 ? [each(sendersPath, FAST)] : [];
      const states = [...members, each(alertsPath, 5000), each(setupPath), ...senders];
      return [...live, ...traffic, ...trends, ...later(...ofMap(w, {}, named)), ...states];
    }
    case "senders":
      return [each(scoped(sendersPath, scope), FAST), ...(Object.keys(scope).length > 0 ? [once(sendersPath)] : []), ...picker];
    case "incidents":
      return [{ ...history, path: historyPath(w, scope), every: w.kind === "live" ? 5000 : history.every }, each(scoped(alertsPath, scope), 5000), each(scoped(silencesPath, scope)), ...picker];
    case "thresholds":
      return [each(scoped(thresholdsPath, scope), 10_000), ...picker];
    case "marks":
      return [each(scoped(marksPath, scope), 5000), ...picker];
    case "receivers":
      return [each(receiversPath, 5000), each(alertSettingsPath, FAST), ...members];
    case "incident": {
      const incident = loaded(data, incidentPath(id)).body;
      const rollout = incidentRolloutPath(incident, me);
      const about = incident?.chart && questionAbout(incident);
      return [costly(incidentPath(id), 5000), ...members, ...(about ? [answerNeed(about), ...ofMap(about.window, scopeOfGroups(incident?.groups))] : []), ...(rollout ? [each(rollout, 5000), each(groupsPath, 5000)] : [])];
    }
    case "deploys":
      return [each(deploysPath(w, scope), 5000), ...picker, ...(may(me, "operator") ? [each(scoped(rolloutsPath, scope), 5000)] : [])];
    case "deploy": {
      const d = loaded(data, deployPath(id)).body;
      if (d?.of_backend) return [each(deployPath(id), d.of_backend.traffic?.final ? 0 : 5000)];
      const every = d?.result ? 0 : 5000;
      return [each(deployPath(id), d?.aftermath?.state === "bad" ? 5000 : every), ...(d && mayReadRequests(me) ? [each(examplesPath(d), every)] : [])];
    }
    case "traffic": {
      const [f, quotas, configured] = [singles(meant.filters), query.get("quotas"), configuredNeed(meant, me)];
      if (hasConsumers(question) && !mayReadConsumers(me, question.filters.group)) return names;
      const revisions = groupsOfEndpoint(meant, me, data).flatMap((g) => [each(changesPath(g.name, f), 60_000), each(revisionsPath(g.name), 60_000)]);
      return [
        ...course, ...(names.some((n) => data.has(n.path)) ? names : later(...names)), ...(configured ? [configured] : []),
        ...(may(me, "operator") ? picker.slice(members.length) : []), // for the service that a dialog opens with
        ...(countsCalls(question) ? [costly(ejectedPath(w), SLOW), each(backendNamesPath, 60_000)] : []),
        ...(f.backend ? [costly(repeatedPath(w, "failovers")), costly(repeatedPath(w, "retries"))] : []),
        ...(f.route ? [costly(splitPath(meant)), ...(may(me, "operator") ? [once(groupsPath)] : []), ...revisions] : []),
        ...(f.consumer ? [each(everPath(f.consumer), 60_000), ...(quotas ? [each(quotasPath(quotas, f.consumer))] : [])] : []),
      ];
    }
    case "requests": {
      const only = guessPath(query) ?? callersPath(s.route) ?? programsPath(s.route);
      return [...(only ? [only] : [...searchPaths(s.route, data), countPath(s.route, data) ?? []].flat()).map(once), ...names]; // rows that move cannot be read or clicked
    }
    case "clients": {
      const node = query.get("node") ?? "";
      const traced = tracedClientsPath(node, scope, loaded(data, clientsPath(node, scope)).body);
      return [each(clientsPath(node, scope), 5000), ...picker, ...(traced ? [each(traced)] : [])];
    }
    case "objectives": {
      const [trial, now] = [trialPath(query), Date.now()];
      const peaks = { ...costly(peaksPath(query, now), 300_000), minor: true as const };
      return [costly(availabilityPath(query, now), 30_000), costly(periodPath(query, now), 30_000), ...(trial ? [once(trial), once(allObjectivesPath)] : []), costly(objectivesPath(query), SLOW), ...picker, peaks];
    }
    case "objective":
      return [costly(budgetPath(query), SLOW)];
    case "nodes":
      return [costly(trafficPath(w, { by: "node" })), history, ...picker, ...(s.nodes().length > 0 && s.nodes().length <= MOST_SPARKLINES ? [costly(sparklinesPath(w))] : [])];
    case "node": {
      const n = s.nodes().find((x) => x.id === id);
      if (!n) return [];
      return [...course, ...trends, each(nodeEventsPath(id), 60_000), ...(n.managed && may(me, "operator", "", n.group) ? [each(nodeLogsPath(id, w))] : [])];
    }
    case "events":
      return [once(eventsPath(w, { ...scope, filter: query.get("q") ?? "" })), ...picker];
    case "config":
      return [each(groupsPath, 5000), each(rolloutsPath, 5000), costly(lastMinutePath(), SLOW)];
    case "group":
      return [each(groupsPath, 5000), each(revisionsPath(id), 5000), each(rolloutsPath, FAST), ...rolloutFormNeeds(id, query, data), ...course];
    case "groupEndpoints":
      return [each(groupsPath, 5000), each(endpointsPath(id), 5000), each(sharesPath(id), 5000), each(revisionsPath(id)), costly(lastMinutePath(id), SLOW)];
    case "edit":
    case "editEndpoint":
      return [each(groupsPath, FAST)]; // the editor reads the revision that is named here
    case "credentials":
      return [each(revocationsPath(id, query.get("value") ?? ""), FAST), each(apiKeysPath(id), FAST)];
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
      const evidence = r && evidencePath(r.group, v);
      return [each(rolloutPath(id), FAST), ...(r ? [once(revisionsPath(r.group))] : []), ...(r?.state === "completed" ? [each(groupsPath, 5000)] : []), ...(evidence ? [costly(evidence, SLOW)] : [])];
    }
    case "traces": {
      const service = query.get("service") ?? "";
      return [once(servicesPath), ...(service ? [once(operationsPath(service))] : []), once(tracesPath(s.route)), ...names];
    }
    case "trace":
      return [once(tracePath(id)), once(traceRequestsPath(id))];
    case "managers":
      return [each(managersPath, FAST)];
    case "license":
      return [each(licensePath)];
    case "audit":
      return [costly(auditPath(query.get("q") ?? ""), SLOW), once(auditVerdictPath)];
    case "tokens":
      return [each(tokensPath), each(sessionsPath), ...(me ? [once(groupsPath)] : [])];
    default:
      return [];
  }
}

/** A rollout about to be started is compared with what the group runs. */
function rolloutFormNeeds(group: string, query: URLSearchParams, data: NeedsOf["data"]): Need[] {
  const to = Number(query.get("rollout"));
  const desired = loaded(data, groupsPath).body?.items?.find((g) => g.name === group)?.desired ?? 0;
  return to > 0 && to !== desired ? [{ path: structuralDiffPath(group, desired, to), every: 0 }] : [];
}
