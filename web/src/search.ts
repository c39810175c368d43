// The filters of traffic, requests and traces. They stand in the query as the parameters of
// GET /v1/requests. Pure functions.

import { type Params, type Values, valuesOf, withParams } from "./routes";

/** The parameters that select requests, with their names for people. The last two are only for traces, whose service can be any sender. */
const LABELS = {
  trace_id: "trace", request_id: "X-Request-Id", client: "client", program: "program", consumer: "consumer", method: "method", path: "path", route: "endpoint", route_prefix: "endpoints below",
  status: "status", reason: "reason", result: "result", call_result: "result of a call",
  kind: "outcome", failed: "not served", slow: "unusually slow", group: "group", node: "node", revision: "revision", backend: "backend",
  incident: "counted by incident", episode: "episode", harm: "harm",
  min: "longer than", max: "shorter than", environment: "environment", service: "service", operation: "operation", tags: "attributes",
} as const;

/** The conditions by which traffic is counted. Each takes several values, and has an exclusion. */
const FILTERS = ["service", "environment", "group", "node", "revision", "method", "route", "route_prefix", "backend", "consumer", "status", "reason"] as const;
const EXCLUSIONS = FILTERS.map((key) => `not_${key}` as const);
const COUNTED = new Set<string>([...FILTERS, ...EXCLUSIONS]);

type Counted = (typeof FILTERS | typeof EXCLUSIONS)[number];
export type Condition = keyof typeof LABELS | Counted;
export type Search = { [Key in Condition]?: Key extends Counted ? Values : string };

declare const saysItsServices: unique symbol;

/** Conditions that say which services and environments they are about. Those of an object literal do not. */
export type Scope = Search & { readonly [saysItsServices]: true };

export const ALL_SERVICES = {} as Scope;

export const KEYS = [...Object.keys(LABELS), ...EXCLUSIONS] as Condition[];

export const isCounted = (key: string): boolean => COUNTED.has(key);
export const isExclusion = (key: string): boolean => key.startsWith("not_");
export const isFilter = (s: Search): boolean => Object.keys(s).every(isCounted);
export const labelOf = (key: Condition): string => (isExclusion(key) ? "not " : "") + LABELS[key.replace("not_", "") as keyof typeof LABELS];

/** The conditions that a query sets. A list has at least two values. */
export function searchOf(query: URLSearchParams): Search {
  const entries = KEYS.map((key) => {
    const values = valuesOf(query.getAll(key));
    return [key, isCounted(key) && values.length > 1 ? values : values[0]];
  });
  return Object.fromEntries(entries.filter(([, value]) => value));
}

export const filtersOf = (query: URLSearchParams): Scope => ({ ...ALL_SERVICES, ...Object.fromEntries(Object.entries(searchOf(query)).filter(([key]) => isCounted(key))) });

/** The choices of the views, and the parameters of the API that the page sets by itself. */
const OTHER_KEYS = ["w", "from", "to", "select", "by", "chart", "compare", "show", "cells", "quotas", "q", "sort", "limit", "since", "until", "step", "top", "rank", "calls", "blame", "brief", "idle", "results", "find", "typed"];

/** The parameters that the page does not know. It hands them on, so that the manager says what they may have meant. */
export const straysOf = (query: URLSearchParams): Params => Object.fromEntries([...query].filter(([key]) => ![...KEYS, ...OTHER_KEYS].includes(key)));

/** The path of Traffic, Requests or Traces, with the conditions of a query that it knows. */
export function carried(path: string, query: URLSearchParams): string {
  const conditions = path === "/traffic" ? filtersOf(query) : { ...searchOf(query), operation: "", tags: "" };
  return withParams(path, conditions);
}

/** Whether a search names one request. It then covers all stored requests, whatever the window. */
export const byID = (s: Search): boolean => Boolean(s.trace_id || s.request_id);

/** 32 hexadecimal digits are a trace id, but nginx makes its request ids in the same form. */
export const HEX_ID = /^[0-9a-f]{32}$/i;

/**
 * What to search for when a search finds nothing. An id that no trace has may be an X-Request-Id. The reason
 * of a backend's call is not always that of the request: a merged response is incomplete, whatever the call met.
 */
export function secondSearch(s: Search): Search | undefined {
  if (s.trace_id && HEX_ID.test(s.trace_id)) return { ...s, trace_id: "", request_id: s.trace_id };
  return s.backend && s.reason ? { ...s, reason: "", failed: "true" } : undefined;
}

/** Takes a backend's id apart, as net.JoinHostPort put it together. */
export function splitBackend(id: string): { address: string; port: string } {
  const m = /^(?:\[(.*)\]|(.*)):(\d+)$/s.exec(id);
  return m ? { address: m[1] ?? m[2] ?? "", port: m[3] ?? "" } : { address: id, port: "" };
}

export const joinBackend = (address: string, port = ""): string => (port === "" ? address : address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`);
