// The links to the views that select by service and time. Each must say both, so that no link loses them unseen.
// Pure functions.

import { scopeOf } from "./members";
import {
  handsOnTime,
  type Page,
  type Params,
  parseRoute,
  type Route,
  type Window,
  windowOf,
  withKeys,
  withParams,
  withSameWindow,
  withWindow,
} from "./routes";
import { ALL_SERVICES, type Scope } from "./search";

/** Stands for the time that was chosen in the view that has the link. */
export const SAME_TIME = "same";

export type LinkTime = Window | typeof SAME_TIME;

/** The services that a link selects, and its other parameters. */
export type Selection = Scope & Params;

/** The views that show only the services of their address. */
const SELECTING = [
  "traffic",
  "requests",
  "traces",
  "clients",
  "incidents",
  "marks",
  "thresholds",
  "deploys",
  "objectives",
  "nodes",
  "senders",
  "events",
] as const satisfies Page[];

export function viewHref(view: (typeof SELECTING)[number], selection: Selection, time: LinkTime): string {
  return withParams(`/${view}`, selection, time === SAME_TIME ? undefined : time);
}

/** These two take the parameters of GET /v1/traffic and GET /v1/requests. */
export const trafficHref = (selection: Selection, time: LinkTime): string => viewHref("traffic", selection, time);
export const requestsHref = (selection: Selection, time: LinkTime): string => viewHref("requests", selection, time);

/**
 * The trace of a request, or a whole one. Its own links select the service of its request, and the time that is given
 * here. That stands apart from the chosen time, which its view hands on.
 */
export function traceHref(of: { trace_id: string; span_id?: string }, time: LinkTime): string {
  const during = time === SAME_TIME ? "" : withWindow(new URLSearchParams(), time).slice(1);
  return withParams(`/traces/${encodeURIComponent(of.trace_id)}`, { span: of.span_id ?? "", during });
}

/** The time that the link to a trace has given. Without one, it is the chosen time, or else that of the trace. */
export function timeOfTrace(query: URLSearchParams, own: Window): LinkTime {
  if (query.has("during")) return windowOf(parseRoute(`/traffic?${query.get("during")}`));
  return query.has("w") || query.has("from") ? SAME_TIME : own;
}

const namesServices = (query: URLSearchParams): boolean => Object.keys(scopeOf(query)).length > 0;

/** A path that the manager has given, in a time of the caller's choice. It gets some services, unless it names its own. */
export function within(path: string, scope: Scope, time: Window): string {
  const { page, query } = parseRoute(path);
  if (!handsOnTime(page)) return path;
  const ownTime = { w: "", from: "", to: "", since: "", until: "" };
  const search = withKeys(query, { ...(namesServices(query) ? ALL_SERVICES : scope), ...ownTime });
  return path.split("?")[0] + withWindow(new URLSearchParams(search), time);
}

/**
 * Where a link leads from a view. It keeps that view's time, unless it names its own.
 * A view that does not select by service only holds the services, for the links that lead on.
 */
export function withSameScope(path: string, from: Route, scope: Scope): string {
  const { page, query } = parseRoute(path);
  const hasOwnServices = page === "objective" || SELECTING.some((view) => view === page) || namesServices(query);
  return withSameWindow(hasOwnServices ? path : path.split("?")[0] + withKeys(query, scope), from);
}

/** The first service has a group without a name. */
export function objectiveHref({ group, name }: { group: string; name: string }): string {
  return withParams("/objective", group ? { group, name } : { unnamed: "true", name });
}
