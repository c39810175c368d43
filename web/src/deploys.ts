// What the page says of deploys, and where it leads from them. Pure functions.

import type { BackendDeploy, Deploy, DeployFinding, DeployList, Event, Node, RequestList } from "./api";
import type { Selection } from "./links";
import { scopeOfGroups } from "./members";
import { exact, parseTime, seconds } from "./format";
import { during, type Path } from "./need";
import { type Fixed, fixed, type Params, type Window } from "./routes";
import type { Search } from "./search";
import { admits, admitsEndpoint, splitEndpoint } from "./terms";

/** The list has so many of the newest deploys, which keeps it under 200 kB. */
export const MAX_DEPLOYS = 250;

export const deploysPath = (w: Window, scope: Params = {}): Path<DeployList> =>
  during("/v1/deploys", w, { ...scope, limit: `${MAX_DEPLOYS}`, brief: "true", backends: "true" });
export const deployPath = (id: string): Path<Deploy> => `/v1/deploys/${encodeURIComponent(id)}`;
export const deployHref = (id: number | undefined): string => `/deploys/${id}`;

/** KrakenD's exporter sends this in place of a version. */
const UNNAMED = "undefined";

export const versionName = (version: string | undefined): string =>
  version && version !== UNNAMED ? version : "no version";

export const isRestart = (d: Deploy): boolean => d.version === d.previous_version;

/** "1.4.0 → 1.5.0", or "Backend billing: 1.4.0 → 1.5.0". */
export function changeOf(d: Deploy): string {
  if (d.of_backend) return `Backend ${d.service}: ${d.previous_version ? `${d.previous_version} → ` : ""}${d.version}`;
  return isRestart(d) ? "Restart" : `${versionName(d.previous_version)} → ${versionName(d.version)}`;
}

/** Says which events belong on a chart with some filters, and whether it shows several services. */
export function marksScope(nodes: readonly Node[], filters: Search) {
  const isSelected = (group: string): boolean => admits(filters, "group", group);
  const selectedNodes = nodes.filter((n) => admits(filters, "node", n.id) && isSelected(n.group));
  const shown = new Set(selectedNodes.map((n) => n.group));
  const isShown = (group: string): boolean => (filters.node ? shown.has(group) : isSelected(group));
  const isOwn = (e: Event): boolean =>
    (e.groups?.some(isShown) ?? true) && (e.kind !== OF_BACKEND || isCalled(e.data as BackendDeploy, filters));
  return { isOwn, hasSeveral: shown.size > 1 };
}

const OF_BACKEND = "backend.deployed";
const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"];

/** Whether a chart with some filters has requests that reach a deployed backend. */
function isCalled({ backend, hosts = [], endpoints = [], more_endpoints: more }: BackendDeploy, s: Search): boolean {
  // A stock KrakenD counts a host without its port.
  const names = [backend, ...hosts.flatMap((host) => [host, `host:${host}`, host.replace(/:\d+$/, "")])];
  const admitsBackend = s.backend
    ? names.some((name) => admits(s, "backend", name))
    : admits(s, "backend", backend) && (hosts.length === 0 || hosts.some((host) => admits(s, "backend", host)));
  // An endpoint without a method stands for all.
  const admitsRoute = ({ method, route }: ReturnType<typeof splitEndpoint>): boolean =>
    (method ? [method] : METHODS).some((m) => admitsEndpoint(s, { method: m, route }));
  const isOfAll = endpoints.length === 0 && !s.route && !s.route_prefix;
  return admitsBackend && (isOfAll || !!more || endpoints.map(splitEndpoint).some(admitsRoute));
}

/** The label and the target of the mark of an event, if it is one of a deploy. */
export function markOf(e: Event, namesService = false): { label?: string; href?: string } {
  if (e.kind === OF_BACKEND) {
    const { backend, version } = e.data as BackendDeploy;
    return { href: deployHref(e.id), label: `${namesService ? `${e.display_name}: ` : ""}${backend} ${version}` };
  }
  if (!e.kind.startsWith("deploy.")) return {};
  const d = (e.data ?? {}) as Deploy;
  const href = deployHref(d.id ?? e.id);
  if (e.kind === "deploy.failed") return { href };
  const change = isRestart(d) ? "restart" : versionName(d.version);
  return { href, label: namesService ? `${e.display_name ?? d.service}: ${change}` : change };
}

/** A deploy is judged within this many seconds, unless its gateways export seldom. */
const JUDGED_FOR = 300;

/** The time in which the new processes were judged, with the follow-up of the verdict. */
export function judgedWindow(d: Deploy): Fixed {
  const from = Date.parse(d.renewed ?? d.started) / 1000;
  const decided = parseTime(d.follow_up ? d.follow_up.decided : d.decided);
  return fixed(Math.floor(from), Math.ceil(decided === undefined ? from + JUDGED_FOR : decided / 1000));
}

/** As long before the deploy as after it. */
export function aroundDeploy(d: Deploy): Fixed {
  const { to } = judgedWindow(d);
  return fixed(Math.floor(Date.parse(d.started) / 1000) - JUDGED_FOR, to);
}

/** The filter of an endpoint such as "GET /users/{id}". */
export function endpointParams(endpoint = ""): Params {
  const [method = "", route = ""] = endpoint.split(/ (.*)/s);
  return { method, route };
}

/** Selects the requests that show the largest harm, or else all of the group. Later harm is less likely to be meant. */
export function exampleParams(d: Deploy): Selection {
  const scope = scopeOfGroups([d.group]);
  const f = d.follow_up?.harm?.[0] ?? d.harm?.[0];
  if (!f) return scope;
  if (f.what === "vanished") return { ...scope, reason: "no_route" };
  const symptom: Params =
    f.what === "slow" ? { min: `${Math.floor((f.threshold ?? 0) * 1000)}ms` } : { failed: "true" };
  return { ...scope, ...endpointParams(f.endpoint), ...symptom };
}

export const examplesPath = (d: Deploy): Path<RequestList> =>
  during("/v1/requests", judgedWindow(d), { ...exampleParams(d), limit: "10" });

/** Says what a finding is about, without its endpoint. */
export function findingWords(f: DeployFinding): string {
  const counts = `${exact(f.new.bad)} of ${exact(f.new.requests)} requests, against ${exact(f.old.bad)} of ${exact(f.old.requests)}`;
  switch (f.what) {
    case "vanished":
      return `has vanished: about ${exact(f.new.bad)} requests found no route`;
    case "unanswered":
      return `requests (preflights) are refused, which locks browsers out: ${counts}`;
    case "admitting":
      return `no longer responds with 401 or 403: ${counts}`;
    case "rejecting":
      return `responds with 4xx: ${counts}`;
    case "slow":
      return `is slower than ${seconds(f.threshold)}: ${counts}`;
    default:
      return `is ${f.what}: ${counts}`;
  }
}

/** The deploy of a backend gets no verdict, but its record can lack the traces. */
export const stateOfBackend = ({ traces }: BackendDeploy): string =>
  traces === "awaited" || traces === "missing" ? "not seen in traces" : "not judged";
