// What a text in the search box may mean. Pure functions.

import { type Condition, HEX_ID, isFilter, labelOf, type Search } from "./search";
import { joinEndpoint, opposite, searchFrom, termsOf } from "./terms";

const TRACEPARENT = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/i;
const NAMED = /^(consumer|node|group|backend|endpoint|route|reason|status|revision|method|client|program|service|environment|operation)(?:[:=]\s*|\s+)(.+)/i;
/** A parameter or a wildcard, which only a route has. */
const PLACEHOLDER = /\{|\/:|\*$/;

/** Decides by its form what a text from the search box is. Anything unknown is an X-Request-Id. */
export function classify(input: string): Search {
  const text = input.trim().replace(/^(traceresponse|traceparent):\s*/i, "");
  if (text === "") return {};
  const header = /^x-request-id:\s*(.+)/i.exec(text)?.[1];
  if (header) return { request_id: header };
  if (/^client[ _]errors?$/.test(text)) return { result: "client_error" };
  const [, key = "", value = ""] = NAMED.exec(text) ?? [];
  if (key) return { [key.toLowerCase().replace("endpoint", "route")]: value };
  const [, sign, amount, unit] = /^([<>]?)=?\s*(\d+(?:\.\d+)?)\s*(us|µs|ms|s|m)$/.exec(text) ?? [];
  if (amount) return { [sign === "<" ? "max" : "min"]: amount + unit };
  if (/^(served|rejected|failed|abandoned)$/.test(text)) return { result: text };
  if (text === "slow") return { slow: "true" };
  if (/^(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS)$/.test(text)) return { method: text };
  if (/^[a-z][\w.-]*=[^=]/.test(text)) return { tags: text };
  if (HEX_ID.test(text) || TRACEPARENT.test(text)) return { trace_id: text };
  if (/^[1-5](\d\d|xx)$/i.test(text)) return { status: text.toLowerCase() };
  const address = /^(\d{1,3}(?:\.\d{1,3}){3})(?::\d+)?$/.exec(text)?.[1] ?? /^\[(.+)\](?::\d+)?$/.exec(text)?.[1] ?? text;
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(address) || (address.includes(":") && URL.canParse(`http://[${address}]`))) return { client: address };
  const [, method, path] = /^(?:([a-z]+)\s+)?(?:https?:\/\/[^/]+)?(\/[^?#]*)/i.exec(text) ?? [];
  if (path) return { ...(method ? { method: method.toUpperCase() } : {}), [PLACEHOLDER.test(path) ? "route" : "path"]: path };
  return { request_id: text };
}

/** Something that can be searched for. */
export interface Name {
  kind: string;
  name: string;
  search: Search;
}

const MOST_SUGGESTED = 8;

/** The known names that a text spells out, and those that contain it. */
function lookUp(input: string, names: readonly Name[]): { same: Name[]; similar: Name[] } {
  const text = input.toLowerCase().replace(/^(\w+)(?::\s*|=)/, "$1:");
  const spellings = (n: Name): string[] => [n.name, `${n.kind} ${n.name}`, `${n.kind}:${n.name}`, n.search.route ?? n.search.reason ?? n.search.node ?? ""].map((s) => String(s).toLowerCase());
  const similar = names.filter((n) => spellings(n).some((s) => s.includes(text)));
  const same = similar.filter((n) => spellings(n).includes(text)).sort((a, b) => Number(b.name === input) - Number(a.name === input));
  return { same, similar: similar.slice(0, MOST_SUGGESTED) };
}

/** Whether one letter of a name is missing, added, wrong, or swapped with the next. */
function isTypoOf(text: string, name: string): boolean {
  let same = 0;
  while (same < text.length && text[same] === name[same]) same++;
  const [a, b] = [text.slice(same), name.slice(same)];
  const swapped = a.charAt(1) + a.charAt(0) + a.slice(2);
  return a === b.slice(1) || a.slice(1) === b || a.slice(1) === b.slice(1) || swapped === b;
}

/** Counts know no paths, so the manager finds the endpoint of one. */
function asFilter({ path, ...others }: Search): Search {
  return path ? { ...others, route: path } : others;
}

/** What a text with one value may mean: a known name, what its form says, or a name that contains it. */
function meanings(text: string, names: readonly Name[], onlyCounted: boolean): Name[] {
  const typed = classify(text);
  const search = onlyCounted ? asFilter(typed) : typed;
  const [key, value] = (Object.entries(search) as [Condition, string][]).at(-1) ?? [];
  if (!key || !value) return [];
  const { same, similar } = lookUp(text, names);
  const form = { kind: labelOf(key), name: value === "true" ? "" : value, search };
  const prefix = joinEndpoint({ method: String(typed.method ?? ""), route: value });
  const isFolder = Boolean(typed.path ?? typed.route) && value.endsWith("/");
  const below = isFolder || (typed.path && similar.length > 1) ? [{ kind: labelOf("route_prefix"), name: prefix, search: { route_prefix: prefix } }] : [];
  // A route without a method means all of its methods.
  if (same.length > 1 && same.every((n) => n.search.route === text)) return [{ kind: labelOf("route"), name: text, search: { route: text } }, ...same, ...below, ...similar];
  if (same.length > 0) return [...same, ...below, ...similar];
  if (isFolder) return [...below, ...similar, form];
  // Any text can be an id, but one with a digit is more likely to be one.
  const isWord = key === "request_id" && !/\d/.test(value);
  if (isWord && onlyCounted) return similar.length > 0 ? similar : names.filter((n) => isTypoOf(text.toLowerCase(), n.name.toLowerCase())).slice(0, MOST_SUGGESTED);
  const isGuess = isWord || (onlyCounted && Boolean(typed.request_id ?? typed.path));
  return isGuess ? [...below, ...similar, form] : [form, ...below, ...similar];
}

/** Reads a list such as "gw-1, gw-2" or "404 or 5xx", if each of its parts is clearly a filter. */
function listed(text: string, names: readonly Name[]): Name[] {
  // A comma can be part of a path, and a space follows a method or the name of a filter.
  const parts = text.split(/\s+(?:or|and)\s+|,\s+|,(?=\/)/i).flatMap((part) => {
    const isWhole = part.includes("/") || NAMED.test(part) || lookUp(part, names).same.length > 0;
    return isWhole ? part : part.split(/[\s,]+/);
  });
  if (parts.length < 2) return [];
  const isClear = (part: string): boolean => lookUp(part, names).same.length > 0 || isFilter(asFilter(classify(part)));
  const each = parts.filter(isClear).flatMap((part) => meanings(part, names, true).slice(0, 1));
  if (each.length < parts.length) return [];
  return [{ kind: [...new Set(each.map((n) => n.kind))].join(", "), name: each.map((n) => n.name).join(", "), search: searchFrom(each.flatMap((n) => termsOf(n.search))) }];
}

/** All but what a name selects. Only filters can be excluded. */
export const excluding = (n: Name): Name => ({ kind: `not ${n.kind}`, name: n.name, search: searchFrom(termsOf(n.search).map(opposite)) });

const EXCLUSION = /^(?:[-!]\s*|(?:not|without|except)\s+)(.+)/i;

/** What a text may mean, the likeliest first. A known name always means itself, even if it looks like a list or an exclusion. */
export function suggest(input: string, names: readonly Name[], onlyCounted: boolean): Name[] {
  const text = input.trim().replace(/^(\w+)\s*!=\s*/, "-$1:");
  const isName = (t: string): boolean => lookUp(t, names).same.length > 0;
  const read = (t: string, counted: boolean): Name[] => [...(isName(t) ? [] : listed(t, names)), ...meanings(t, names, counted)];
  const excluded = isName(text) ? undefined : EXCLUSION.exec(text)?.[1];
  const exclusions = excluded ? read(excluded, true).filter((n) => isFilter(n.search)).map(excluding) : [];
  const all = exclusions.length > 0 ? exclusions : read(text, onlyCounted);
  return [...new Map(all.map((n) => [JSON.stringify(n.search), n])).values()];
}
