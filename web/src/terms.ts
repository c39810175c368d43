// A search as a list of terms. Each has one value and is one chip. Pure functions.

import type { QueryNotice } from "./api";
import { groupValue } from "./members";
import { type Params, valuesOf, withKeys } from "./routes";
import { byID, type Condition, isCounted, isExclusion, KEYS, type Search, searchOf } from "./search";

export interface Term {
  key: Condition;
  value: string;
}

/** Takes "GET /orders" apart. The method of "/orders" is empty. */
export function splitEndpoint(value: string): { method: string; route: string } {
  const [, method = "", route = value] = /^([A-Z_]+) (.+)$/s.exec(value) ?? [];
  return { method, route };
}

export const joinEndpoint = ({ method, route = "" }: { method?: string; route?: string }): string => (method ? `${method} ${route}` : route);

/** One method beside one route is an endpoint, and so one term. */
export function termsOf(s: Search): Term[] {
  const { method, route } = s;
  const isEndpoint = typeof method === "string" && typeof route === "string" && route !== "" && !splitEndpoint(route).method && !s.route_prefix;
  const joined = isEndpoint ? { ...s, method: "", route: joinEndpoint({ method: method.toUpperCase(), route }) } : s;
  return KEYS.flatMap((key) => valuesOf(joined[key]).map((value) => ({ key, value })));
}

/** The inverse of termsOf. */
export function searchFrom(terms: readonly Term[]): Search {
  const s = searchOf(new URLSearchParams(terms.map((t) => [t.key, t.value])));
  if (typeof s.route !== "string" || s.method || s.route_prefix) return s;
  const endpoint = splitEndpoint(s.route);
  return endpoint.method ? { ...s, ...endpoint } : s;
}

/** The query with these terms in place of its own. */
export const withTerms = (query: URLSearchParams, terms: readonly Term[]): string => withKeys(query, { ...Object.fromEntries(KEYS.map((key) => [key, ""])), ...searchFrom(terms) });

/** Turns a filter into its exclusion, and back. */
export const opposite = ({ key, value }: Term): Term => ({ key: (isExclusion(key) ? key.slice("not_".length) : `not_${key}`) as Condition, value });

const selectsPaths = (t: Term): boolean => ["path", "route", "route_prefix"].includes(t.key);

/** Whether a new term takes the place of an old one. The values of a filter add up, unless one contradicts the other. */
function replaces(fresh: Term, old: Term): boolean {
  if (fresh.key === "path" || old.key === "path") return selectsPaths(fresh) && selectsPaths(old);
  return isCounted(fresh.key) ? old.key === opposite(fresh).key && old.value === fresh.value : old.key === fresh.key;
}

/** Adds what was typed to a search. An id replaces all other conditions, and any other condition replaces an id. */
export function addToSearch(more: Search, to: Search): Term[] {
  const added = termsOf(more.tags && to.tags ? { ...more, tags: `${to.tags} ${more.tags}` } : more);
  if (byID(more)) return added;
  const leavesPath = to.path && added.some(selectsPaths);
  const old = termsOf({ ...to, trace_id: "", request_id: "", ...(leavesPath ? { method: "" } : {}) });
  return [...old.filter((term) => !added.some((fresh) => replaces(fresh, term))), ...added];
}

/** Narrows a search to a value that was clicked. Routes and prefixes form a union, so a route replaces both. */
export const narrowed = <S extends Search>(s: S, to: Search = {}): S => ({ ...s, ...(to.route ? { route_prefix: "" } : {}), ...to });

/** The conditions that name exactly one thing. */
export function singles(s: Search): Partial<Record<Condition, string>> {
  const isSingle = ([key, value]: [string, Params[string]]): boolean => {
    const isPattern = key === "route_prefix" || (key === "route" && Boolean(s.route_prefix)) || (key === "status" && /xx$/i.test(String(value)));
    return typeof value === "string" && !isExclusion(key) && !isPattern;
  };
  return Object.fromEntries(Object.entries(searchFrom(termsOf(s))).filter(isSingle));
}

/** The other conditions: lists, exclusions, prefixes and classes. Only the traffic and the search for requests know those. */
export function plurals(s: Search): Condition[] {
  const one = singles(s);
  return KEYS.filter((key) => s[key] && !one[key]);
}

/** Whether a filter and its exclusion let a value pass. */
export function admits(s: Search, key: "group" | "node" | "revision" | "method" | "backend" | "consumer" | "reason", value: string): boolean {
  const named = key === "group" ? groupValue(value) : value;
  return (!s[key] || valuesOf(s[key]).includes(named)) && !valuesOf(s[`not_${key}`]).includes(named);
}

export function admitsEndpoint(s: Search, { method = "", route = "" }: { method?: string; route?: string }): boolean {
  const routes = (key: Condition): string[] => valuesOf(s[key]).map(splitEndpoint).filter((e) => !e.method || e.method === method).map((e) => e.route);
  const names = (exact: Condition, prefix: Condition): boolean => routes(exact).includes(route) || routes(prefix).some((p) => route.startsWith(p));
  const isSelected = !(s.route || s.route_prefix) || names("route", "route_prefix");
  return isSelected && !names("not_route", "not_route_prefix") && admits(s, "method", method);
}

/** A search as the manager has read it: with the endpoint of a path, and a prefix for a wildcard. */
export function understood(s: Search, notices: readonly QueryNotice[] = []): Search {
  const meanings = (key: Condition, value: string): Term[] => {
    const notice = notices.find((n) => n.kind === "interpreted" && n.parameter === key && n.value === value);
    const isPrefix = (match: string): boolean => key.endsWith("route") && value.endsWith("*") && !match.endsWith("*");
    return (notice?.matches ?? [value]).map((match) => ({ key: isPrefix(match) ? (`${key}_prefix` as Condition) : key, value: match }));
  };
  return searchFrom(KEYS.flatMap((key) => valuesOf(s[key]).flatMap((value) => meanings(key, value))));
}

/** Whether an empty answer may be due to a value that the manager has never seen. It then says nothing about the traffic. */
export const selectsUnknown = (notices: readonly QueryNotice[] = []): boolean => notices.some((n) => n.kind === "unknown_value" && !isExclusion(n.parameter));

/** The query with another value or parameter in place of the unknown one of a notice. The empty text only removes that. */
export function corrected(query: URLSearchParams, { kind, parameter, value }: QueryNotice, to: string): string {
  const values = query.getAll(parameter);
  if (kind === "unknown_parameter") return withKeys(query, { [parameter]: "", ...(to ? { [to]: [...query.getAll(to), ...values] } : {}) });
  const replacesMethod = parameter === "route" && values.length === 1 && (to === "" || splitEndpoint(to).method !== "");
  // The manager writes methods in capitals.
  const typed = values.includes(value) ? value : values.find((v) => v.toLowerCase() === value.toLowerCase());
  return withKeys(query, { [parameter]: values.map((v) => (v === typed ? to : v)), ...(replacesMethod ? { method: "" } : {}) });
}
