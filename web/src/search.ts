// The filters of traffic, requests and traces. They stand in the query as the parameters of
// GET /v1/requests. Pure functions.

import { withParams } from "./routes";

/** The parameters that select requests, with their names for people. The last three are only for traces. */
export const CONDITIONS = {
  trace_id: "trace", request_id: "X-Request-Id", client: "client", consumer: "consumer", method: "method", path: "path", route: "endpoint", status: "status",
  reason: "reason", kind: "outcome", failed: "failed or rejected", slow: "unusually slow", group: "group", node: "node", revision: "revision", backend: "backend",
  min: "longer than", max: "shorter than", service: "service", operation: "operation", tags: "attributes",
} as const;

export type Condition = keyof typeof CONDITIONS;
export type Search = Partial<Record<Condition, string>>;

const KEYS = Object.keys(CONDITIONS) as Condition[];

/** The conditions that a query sets. */
export const searchOf = (query: URLSearchParams): Search => Object.fromEntries(KEYS.filter((k) => query.get(k)).map((k) => [k, query.get(k)]));

/** The conditions by which traffic is counted. */
const COUNTED = ["group", "node", "revision", "method", "route", "backend", "consumer", "status", "reason"];
const isCounted = ([key, value]: [string, string]): boolean => COUNTED.includes(key) && !(key === "status" && value.endsWith("xx"));

export const isFilter = (s: Search): boolean => Object.entries(s).every(isCounted);
export const filtersOf = (query: URLSearchParams): Search => Object.fromEntries(Object.entries(searchOf(query)).filter(isCounted));

/** Traffic is counted by single codes, so a class such as 4xx selects rows of the table by status. */
export const classRows = ({ status }: Search): Record<string, string> | undefined => (status?.endsWith("xx") ? { status: "", by: "status", q: `status:${status[0]}` } : undefined);

/** The path of Traffic, Requests or Traces, with the conditions of a query that it knows. */
export const carried = (path: string, query: URLSearchParams): string =>
  withParams(path, path === "/traffic" ? { ...filtersOf(query), ...classRows(searchOf(query)) } : { ...searchOf(query), service: "", operation: "", tags: "" });

/** Whether a search names one request. It then covers all stored requests, whatever the window. */
export const byID = (s: Search): boolean => Boolean(s.trace_id || s.request_id);

/** 32 hexadecimal digits are a trace id, but nginx makes its request ids in the same form. */
const HEX_ID = /^[0-9a-f]{32}$/i;

/**
 * What to search for when a search finds nothing. An id that no trace has may be an X-Request-Id, and that a consumer. The reason
 * of a backend's call is not always that of the request: a merged response is incomplete, whatever the call met.
 */
export function secondSearch(s: Search, consumers: boolean): Search | undefined {
  if (s.request_id && consumers) return { ...s, request_id: "", consumer: s.request_id };
  if (s.trace_id && HEX_ID.test(s.trace_id)) return { ...s, trace_id: "", request_id: s.trace_id };
  return s.backend && s.reason ? { ...s, reason: "", failed: "true" } : undefined;
}

const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/i;

/** Decides by its form what a text from the search box is. Anything unknown is an X-Request-Id. */
export function classify(input: string): Search {
  const text = input.trim().replace(/^(traceresponse|traceparent):\s*/i, "");
  if (text === "") return {};
  const header = /^x-request-id:\s*(.+)/i.exec(text)?.[1];
  if (header) return { request_id: header };
  const [, key, value = ""] = /^(consumer|node|group|backend|reason|status|revision|method|client|service|operation)(?::\s*|\s+)(.+)/i.exec(text) ?? [];
  if (key) return { [key.toLowerCase()]: value };
  const [, sign, amount, unit] = /^([<>]?)=?\s*(\d+(?:\.\d+)?)\s*(us|µs|ms|s|m)$/.exec(text) ?? [];
  if (amount) return { [sign === "<" ? "max" : "min"]: amount + unit };
  if (/^(served|rejected|failed|abandoned)$/.test(text)) return { kind: text };
  if (text === "slow") return { slow: "true" };
  if (/^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/.test(text)) return { method: text };
  if (/^[a-z][\w.-]*=[^=]/.test(text)) return { tags: text };
  if (HEX_ID.test(text) || TRACEPARENT.test(text)) return { trace_id: text };
  if (/^[1-5](\d\d|xx)$/i.test(text)) return { status: text.toLowerCase() };
  const address = /^(\d{1,3}(?:\.\d{1,3}){3})(?::\d+)?$/.exec(text)?.[1] ?? /^\[(.+)\](?::\d+)?$/.exec(text)?.[1] ?? text;
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(address) || (address.includes(":") && URL.canParse(`http://[${address}]`))) return { client: address };
  const [, method, path] = /^(?:([a-z]+)\s+)?(?:https?:\/\/[^/]+)?(\/[^?#]*)/i.exec(text) ?? [];
  if (path) return { ...(method ? { method: method.toUpperCase() } : {}), [path.includes("{") ? "route" : "path"]: path };
  return { request_id: text };
}

/** Something that can be searched for. */
export interface Name {
  kind: string;
  name: string;
  search: Search;
}

const MOST_SUGGESTED = 8;

/** What a text may mean, the likeliest first: a known name, what its form says, or a name that contains it. */
export function suggest(input: string, names: readonly Name[], onlyCounted: boolean): Name[] {
  const search = classify(input);
  const [key, value] = (Object.entries(search) as [Condition, string][]).at(-1) ?? [];
  if (!key || !value) return [];
  const text = input.trim().toLowerCase();
  const spellings = (n: Name): string[] => [n.name, `${n.kind} ${n.name}`, `${n.kind}:${n.name}`, n.search.route ?? n.search.reason ?? n.search.node ?? ""].map((s) => s.toLowerCase());
  const similar = names.filter((n) => spellings(n).some((s) => s.includes(text)));
  const same = similar.filter((n) => spellings(n).includes(text));
  const form = onlyCounted && search.path ? { kind: "endpoint", name: value, search: { method: search.method ?? "", route: value } } : { kind: CONDITIONS[key], name: value === "true" ? "" : value, search };
  // Any text can be an id, but one with a digit is more likely to be one.
  const word = key === "request_id" && !/\d/.test(value);
  const guessed = word || (onlyCounted && (key === "request_id" || key === "path"));
  const shown = similar.slice(0, MOST_SUGGESTED);
  const all = same.length > 0 ? [...same, ...shown] : word && onlyCounted ? shown : guessed ? [...shown, form] : [form, ...shown];
  return [...new Map(all.map((n) => [JSON.stringify(n.search), n])).values()];
}

/**
 * The changes to a query that add conditions to a search; an empty value removes its key.
 * An id replaces all other conditions, and any other condition replaces an id.
 */
export function addToSearch(more: Search, to: Search): Record<string, string> {
  const dropped = byID(more) ? KEYS : ["trace_id", "request_id", ...((more.path ?? more.route) ? ["path", "route", "method"] : [])];
  return { ...Object.fromEntries(dropped.map((k) => [k, ""])), ...more, ...(more.tags && to.tags ? { tags: `${to.tags} ${more.tags}` } : {}) };
}

/** Takes a backend's id apart, as net.JoinHostPort put it together. */
export function splitBackend(id: string): { address: string; port: string } {
  const m = /^(?:\[(.*)\]|(.*)):(\d+)$/s.exec(id);
  return m ? { address: m[1] ?? m[2] ?? "", port: m[3] ?? "" } : { address: id, port: "" };
}

export const joinBackend = (address: string, port = ""): string => (port === "" ? address : address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`);

/** A search as the attributes of one span, and the conditions that no attribute stands for. */
export function spanTags(s: Search): { tags: Record<string, string>; ignored: Condition[] } {
  const { address, port } = splitBackend(s.backend ?? "");
  const ignored = (["status", "kind", "failed"] as const).filter((key) => s[key] && !/^(\d+|failed)$/.test(s[key]));
  const tags = Object.entries({
    "http.request.header.x-request-id": s.request_id && JSON.stringify([s.request_id]), "client.address": s.client, "url.path": s.path, "http.route": s.route,
    "http.request.method": s.method, "http.response.status_code": !ignored.includes("status") && s.status, error: s.kind === "failed" && "true",
    "binnacle.consumer": s.consumer, "binnacle.reason": s.reason, "binnacle.slow": s.slow, "binnacle.group": s.group, "binnacle.revision": s.revision,
    "service.instance.id": s.node, "server.address": address, "server.port": port,
  }).filter(([, value]) => value);
  const typed = [...(s.tags ?? "").matchAll(/([^\s=]+)=("[^"]*"|\S*)/g)].map((m) => [m[1], m[2]?.replaceAll('"', "")]);
  return { tags: Object.fromEntries([...tags, ...typed]), ignored };
}
