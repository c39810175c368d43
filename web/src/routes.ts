// The addresses of the page's views, and what stands in their query: the
// window of time, filters and sorting. Every view can be shared by its URL.

import { between, windowName } from "./format";
import { parseDuration } from "./timetext";

export type Page =
  | "incidents" | "incident" | "marks" | "thresholds" | "receivers" | "deploys" | "deploy"
  | "overview" | "traffic" | "requests" | "clients" | "nodes" | "node" | "senders"
  | "config" | "group" | "upload" | "edit" | "groupEndpoints" | "editEndpoint" | "credentials" | "diff" | "rollout" | "objectives" | "objective"
  | "traces" | "trace" | "license" | "managers" | "tokens" | "events" | "audit";

/**
 * Patterns as Go's http.ServeMux has them. web.go's Pages lists the same ones,
 * so that a reload of any view is answered; a test there compares the two.
 * Those with moved are the addresses of earlier releases, and it returns the changes to their query.
 */
export const PATTERNS: readonly { pattern: string; page: Page; moved?: (id: string, query: URLSearchParams) => Record<string, string> }[] = [
  { pattern: "/{$}", page: "overview" },
  { pattern: "/incidents", page: "incidents" },
  { pattern: "/incidents/{id}", page: "incident" },
  { pattern: "/marks", page: "marks" },
  { pattern: "/thresholds", page: "thresholds" },
  { pattern: "/receivers", page: "receivers" },
  { pattern: "/deploys", page: "deploys" },
  { pattern: "/deploys/{id}", page: "deploy" },
  { pattern: "/traffic", page: "traffic" },
  { pattern: "/endpoints", page: "traffic", moved: () => ({}) },
  { pattern: "/endpoint", page: "traffic", moved: () => ({}) },
  { pattern: "/requests", page: "requests" },
  { pattern: "/clients", page: "clients" },
  { pattern: "/consumers", page: "traffic", moved: (_, q) => ({ by: "consumer", w: q.get("w") ?? "24h" }) },
  { pattern: "/consumer", page: "traffic", moved: (_, q) => ({ consumer: q.get("name") ?? "", name: "", w: q.get("w") ?? "24h" }) },
  { pattern: "/objectives", page: "objectives" },
  { pattern: "/objective", page: "objective" },
  { pattern: "/nodes", page: "nodes" },
  { pattern: "/nodes/{id}", page: "node" },
  { pattern: "/senders", page: "senders" },
  { pattern: "/backends", page: "traffic", moved: () => ({ by: "backend" }) },
  { pattern: "/backends/{id}", page: "traffic", moved: (backend) => ({ backend }) },
  { pattern: "/matrix", page: "traffic", moved: () => ({ by: "node,backend" }) },
  { pattern: "/config", page: "config" },
  { pattern: "/config/{id}", page: "group" },
  { pattern: "/config/{id}/upload", page: "upload" },
  { pattern: "/config/{id}/edit", page: "edit" },
  { pattern: "/config/{id}/endpoints", page: "groupEndpoints" },
  { pattern: "/config/{id}/endpoint", page: "editEndpoint" },
  { pattern: "/config/{id}/credentials", page: "credentials" },
  { pattern: "/config/{id}/diff", page: "diff" },
  { pattern: "/rollouts/{id}", page: "rollout" },
  { pattern: "/traces", page: "traces" },
  { pattern: "/traces/{id}", page: "trace" },
  { pattern: "/license", page: "license" },
  { pattern: "/managers", page: "managers" },
  { pattern: "/tokens", page: "tokens" },
  { pattern: "/events", page: "events" },
  { pattern: "/audit", page: "audit" },
  { pattern: "/alerts", page: "incidents", moved: () => ({}) },
];

export interface Route {
  /** undefined when no view has this path. */
  page: Page | undefined;
  /** What {id} stands for, decoded; empty for pages without. */
  id: string;
  query: URLSearchParams;
  moved?: true;
}

/** Finds the view of a path (with query). Never throws: a broken escape is no page. */
export function parseRoute(path: string): Route {
  const [pathname = "/", search = ""] = path.split(/\?(.*)/s);
  const query = new URLSearchParams(search);
  const have = pathname === "/" ? [] : pathname.slice(1).split("/");
  for (const { pattern, page, moved } of PATTERNS) {
    const want = pattern === "/{$}" ? [] : pattern.slice(1).split("/");
    if (want.length !== have.length) continue;
    let id = "";
    const matches = want.every((w, i) => {
      const h = have[i] ?? "";
      if (w !== "{id}") return w === h;
      try {
        id = decodeURIComponent(h);
      } catch {
        return false;
      }
      return id !== "";
    });
    if (matches && moved) return { page, id: "", query: new URLSearchParams(withKeys(query, moved(id, query))), moved: true };
    if (matches) return { page, id, query };
  }
  return { page: undefined, id: "", query };
}

/** What a parameter is set to. A list repeats the parameter. */
export type Values = string | readonly string[];
export type Params = Record<string, Values>;

/** The different values that are not empty. */
export const valuesOf = (values: Values = []): string[] => [...new Set([values].flat())].filter(Boolean);

/** A path with those of the parameters that are not empty, and with a window if one is given. */
export function withParams(path: string, params: Params, w?: Window): string {
  const search = withKeys(new URLSearchParams(), params);
  return path + (w ? withWindow(new URLSearchParams(search), w) : search);
}

/** An incident that has no id yet leads to the view that shows most about it. */
export const incidentHref = (i: { id?: string; link?: string }): string => (i.id ? `/incidents/${encodeURIComponent(i.id)}` : (i.link ?? "/"));
export const nodeHref = (id: string): string => `/nodes/${encodeURIComponent(id)}`;
export const groupHref = (name: string): string => `/config/${encodeURIComponent(name)}`;
export const uploadHref = (name: string): string => `${groupHref(name)}/upload`;
export const editHref = (name: string): string => `${groupHref(name)}/edit`;
export const endpointsHref = (name: string): string => `${groupHref(name)}/endpoints`;
/** The form of an endpoint, or of a new one. */
export const editEndpointHref = (name: string, e?: { method: string; path: string }): string => `${groupHref(name)}/endpoint${e ? `?${new URLSearchParams({ method: e.method, path: e.path })}` : ""}`;
export const diffHref = (name: string, from: number, to: number): string => `${groupHref(name)}/diff?from=${from}&to=${to}`;
export const rolloutHref = (id: string): string => `/rollouts/${encodeURIComponent(id)}`;
/** The login, which leads back to a path. */
export const loginHref = (next: string): string => `/login?next=${encodeURIComponent(next)}`;

/** The time that a view covers: live, its length in seconds ending now, or fixed, in Unix seconds. */
export type Window = { kind: "live"; seconds: number } | Fixed;
export type Fixed = { kind: "fixed"; from: number; to: number };

export const fixed = (from: number, to: number): Fixed => ({ kind: "fixed", from, to });
export const lengthOf = (w: Window): number => (w.kind === "fixed" ? w.to - w.from : w.seconds);
export const pinned = (w: Window, now: number): Fixed => (w.kind === "fixed" ? w : fixed(now - w.seconds, now));

/** now is in milliseconds. */
export const windowLabel = (w: Window, now: number): string => (w.kind === "fixed" ? between(w.from * 1000, w.to * 1000, now) : windowName(w.seconds));

/** A zoom is at least this long, in seconds: below it there is less than one sample. */
export const MIN_ZOOM = 10;

/** The year 9999 in Unix seconds. A later time cannot be written in RFC 3339. */
const LATEST = 253_370_764_800;

const UNITS: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86400, w: 7 * 86400 };
/** Live windows are between a minute and this long, in seconds. */
const LONGEST = 400 * 86400;

/** Reads the length of a live window, such as 15m, 6h or 7d, in seconds; undefined for anything else. */
export function parseLength(text: string): number | undefined {
  const seconds = Math.round(parseDuration(text.trim()) ?? 0);
  return seconds >= 60 && seconds <= LONGEST ? seconds : undefined;
}

/** The shortest form that parseLength reads back. */
export function formatLength(seconds: number): string {
  for (const unit of ["d", "h", "m"]) {
    const u = UNITS[unit] ?? 1;
    // 24h and not 1d: that is the name of the window.
    if (seconds % u === 0 && seconds / u >= (unit === "d" ? 2 : 1)) return `${seconds / u}${unit}`;
  }
  return `${seconds}s`;
}

/** Views that show the window. The others list all their events. */
const WINDOWED: readonly (Page | undefined)[] = [
  "overview", "incidents", "deploys", "traffic", "nodes", "node", "requests", "clients", "traces", "trace", "events", "config", "group", "rollout",
];

/** Whether the address of a view holds the window, at least for the next view. In a diff, from and to are revisions. */
export const handsOnTime = (page: Page | undefined): boolean => page !== undefined && page !== "diff";

const WINDOW_KEYS = ["w", "from", "to"];

/** Today's address of a path's view, with another query. */
function withQuery(path: string, search: string): string {
  const { page, moved } = parseRoute(path);
  return (moved ? `/${page}` : path.split("?")[0]) + search;
}

/** Where a link leads from a view: it keeps that view's window, unless it names its own. */
export function withSameWindow(path: string, from: Route): string {
  const to = parseRoute(path);
  const own = [...WINDOW_KEYS, "since", "until"].some((k) => to.query.has(k));
  if (own || !handsOnTime(from.page) || !handsOnTime(to.page)) return path;
  const keys = Object.fromEntries(WINDOW_KEYS.map((k) => [k, from.query.get(k) ?? ""]));
  // Counts and the requests behind them cover the same time, also if none was chosen.
  if (!keys.w && [from.page, to.page].sort().join() === "requests,traffic") keys.w = formatLength(usualLength(from.page));
  return withQuery(path, withKeys(to.query, keys));
}

/** A link with only a start covers this much more, in seconds, so that the start stays in view for a while. */
const SINCE_MARGIN = 300;

/**
 * Rewrites the API's since and until in a path as the page's window, so that both can stand in a link, and follows a moved view.
 * Each is a length of time before now, such as 10m, or a time in RFC 3339. now is in Unix seconds.
 */
export function withOwnWindow(path: string, now: number): string {
  const { query, moved } = parseRoute(path);
  const read = (text: string | null): number => (/^\d{4}-/.test(text ?? "") ? Date.parse(text ?? "") / 1000 : now - (parseDuration(text ?? "") ?? Number.NaN));
  const [since, until] = [read(query.get("since")), read(query.get("until"))];
  if (!(since < now)) return moved ? withQuery(path, withKeys(query, {})) : path;
  const length = parseDuration(query.get("since") ?? "") ?? Math.ceil((now - since + SINCE_MARGIN) / 60) * 60;
  const w: Window = until > since
    ? { kind: "fixed", from: Math.floor(since), to: Math.max(Math.ceil(until), Math.floor(since) + MIN_ZOOM) }
    : { kind: "live", seconds: Math.min(LONGEST, Math.max(60, length)) };
  query.delete("since");
  query.delete("until");
  return withQuery(path, withWindow(query, w));
}

/** The least time that is shown before and after an incident, in seconds. */
const AROUND = 60;

/** The window around an incident. Times are Unix seconds; until is undefined while it lasts. */
export function around(since: number, until: number | undefined, now: number): Window {
  if (until === undefined) return { kind: "live", seconds: Math.min(LONGEST, Math.ceil((now - since + SINCE_MARGIN) / 60) * 60) };
  const margin = Math.max(AROUND, (until - since) / 10);
  return fixed(since - margin, until + margin);
}

/** A node's name stands for its id, unless several have it. */
export function routeByName(route: Route, nodes: readonly { id: string; name: string }[]): Route {
  const idOf = (text: string): string => {
    const [named, another] = nodes.filter((n) => n.name === text);
    return named && !another && !nodes.some((n) => n.id === text) ? named.id : text;
  };
  if (route.page === "node") return idOf(route.id) === route.id ? route : { ...route, id: idOf(route.id) };
  const query = new URLSearchParams([...route.query].map(([key, value]) => [key, key === "node" || key === "not_node" ? idOf(value) : value]));
  return String(query) === String(route.query) ? route : { ...route, query };
}

const validRange = (from = 0, to = 0): Fixed | undefined => (from > 0 && to - from >= MIN_ZOOM && to < LATEST ? fixed(from, to) : undefined);

/** What a view covers until a window is chosen, in seconds. */
function usualLength(page: Page | undefined): number {
  return page === "incidents" || page === "deploys" || page === "events" ? 30 * 86400 : page === "requests" || page === "traces" ? 3600 : 900;
}

/** Reads the window: ?w=1h, or ?from=&to= in Unix seconds. */
export function windowOf({ page, query }: Route): Window {
  if (!WINDOWED.includes(page)) return { kind: "live", seconds: LONGEST };
  return validRange(Number(query.get("from")), Number(query.get("to"))) ?? { kind: "live", seconds: parseLength(query.get("w") ?? "") ?? usualLength(page) };
}

/** The time that is selected on the charts: ?select=FROM-TO. */
export const selectionOf = (query: URLSearchParams): Fixed | undefined => validRange(...(query.get("select") ?? "").split("-").map(Number));

/** The query with another window; what else it says is kept. w stays beside from and to, as where a zoom returns to. */
export function withWindow(query: URLSearchParams, w: Window): string {
  const q = new URLSearchParams(query);
  q.delete("from");
  q.delete("to");
  q.delete("select");
  if (w.kind === "fixed") {
    q.set("from", String(Math.round(w.from)));
    q.set("to", String(Math.round(w.to)));
  } else q.set("w", formatLength(w.seconds));
  const s = q.toString();
  return s === "" ? "" : `?${s}`;
}

/** The query that a double click on a zoomed chart returns to. */
export const withoutZoom = (query: URLSearchParams): string => withKeys(query, { from: "", to: "", select: "" });

/** The query with one key set, or removed by the empty value. */
export function withKey(query: URLSearchParams, key: string, value: string): string {
  return withKeys(query, { [key]: value });
}

/** The query with several keys set, or removed by the empty value. */
export function withKeys(query: URLSearchParams, values: Params): string {
  const q = new URLSearchParams(query);
  for (const [key, value] of Object.entries(values)) {
    const [first, ...others] = valuesOf(value);
    if (first === undefined) q.delete(key);
    else q.set(key, first);
    for (const other of others) q.append(key, other);
  }
  const s = q.toString();
  return s === "" ? "" : `?${s}`;
}
