// The matchers of a silence, as the lines of its form. Pure functions.

import type { Incident, Matcher, ServiceMember, SilencePreview, SilenceRepeat } from "./api";
import { filtersOfGroup, UNNAMED_GROUP } from "./members";
import type { Path } from "./need";
import { valuesOf, withParams } from "./routes";
import type { Search } from "./search";
import { joinEndpoint, type Term, termsOf } from "./terms";

const MATCHER = /^(\w+)\s*(=~|!~|!=|=)\s*("?)(.*)\3$/;

const linesOf = (text: string): string[] => text.split("\n").flatMap((line) => line.trim() || []);

/** Reads one matcher from each line, such as service=shop. It returns none if a line is no matcher. */
export function parseMatchers(text: string): Matcher[] {
  const matchers: Matcher[] = [];
  for (const line of linesOf(text)) {
    const [, name, op, , value = ""] = MATCHER.exec(line) ?? [];
    if (!name || !op) return [];
    matchers.push({ name, op, value });
  }
  return matchers;
}

/** A name comes from a sender, so it must not begin another line or look like another operator. */
export function lineOf(name: string, op: string, value: string): string {
  if (/[\n\r]/.test(value)) return patternLine(name, op, [value]);
  return /^$|^[\s"=~]|\s$/.test(value) ? `${name}${op}"${value}"` : name + op + value;
}

function patternLine(name: string, op: string, values: readonly string[]): string {
  const escaped = (value: string): string =>
    value
      .replaceAll(/[\\^$.*+?()[\]{}|"]/g, "\\$&")
      .replaceAll("\n", "\\n")
      .replaceAll("\r", "\\r");
  return `${name}${op === "=" ? "=~" : "!~"}${values.map(escaped).join("|")}`;
}

function anyOf(name: string, values: readonly string[]): string {
  return values.length === 1 ? lineOf(name, "=", values[0] ?? "") : patternLine(name, "=", values);
}

/** The value of the line that sets a name, or "". */
export function valueIn(text: string, name: string): string {
  const matchers = linesOf(text).flatMap(parseMatchers);
  return matchers.find((m) => m.name === name && m.op === "=")?.value ?? "";
}

/** Replaces the lines that set a name. The empty value only removes them. */
export function withValue(text: string, name: string, value: string): string {
  const setsName = (line: string): boolean => parseMatchers(line).some((m) => m.name === name && m.op === "=");
  const others = linesOf(text).filter((line) => !setsName(line));
  return [...others, ...(value ? [lineOf(name, "=", value)] : [])].join("\n");
}

/** The lines for one group. They name its service and its environment, unless it holds several. */
export function linesOfGroup(members: readonly ServiceMember[], group: string): string[] {
  const names = filtersOfGroup(members, group);
  if (names.group) {
    // The manager takes an empty label only beside a matcher that needs a value.
    return group ? [lineOf("group", "=", group)] : ["service=~.+", lineOf("group", "=", "")];
  }
  return Object.entries(names).map(([name, value]) => lineOf(name, "=", String(value)));
}

/** The names of matchers, by the filters of traffic that they stand for. */
const NAMES: Partial<Record<string, string>> = {
  service: "service",
  environment: "environment",
  group: "group",
  route: "endpoint",
  route_prefix: "endpoint",
  backend: "backend",
};

/** The lines for the filters of a view. There are none if a silence would be wider than those. */
export function linesOfFilters(members: readonly ServiceMember[], filters: Search): string[] {
  const terms = termsOf(filters);
  const keyOf = (term: Term): string => term.key.replace(/^not_/, "");
  const lines: string[] = [];
  for (const key of valuesOf(terms.map((term) => term.key))) {
    const name = NAMES[key.replace(/^not_/, "")];
    const same = terms.filter((term) => term.key === key);
    const values = same.map((term) => (keyOf(term) === "route_prefix" ? `${term.value}*` : term.value));
    const groups = values.map((value) => (value === UNNAMED_GROUP ? "" : value));
    const isUnion = key === "route_prefix" && (values.length > 1 || Boolean(filters.route));
    if (!name || isUnion) return [];
    if (key === "group" && groups.length === 1) lines.push(...linesOfGroup(members, groups[0] ?? ""));
    else if (key.startsWith("not_"))
      lines.push(...(name === "group" ? groups : values).map((v) => lineOf(name, "!=", v)));
    else lines.push(anyOf(name, name === "group" ? groups : values));
  }
  return lines;
}

/** What a silence can be for, with its lines. */
export interface Preset {
  label: string;
  lines: string[];
}

/** The incident itself, and then what it is about. */
export function presetsOfIncident(members: readonly ServiceMember[], i: Incident): Preset[] {
  const presets = [{ label: "this incident", lines: [`incident_id=${i.id}`] }];
  const [group, another] = i.groups ?? [];
  if (group === undefined || another !== undefined) return presets;
  const service = linesOfGroup(members, group);
  const endpoints = (i.endpoints ?? []).filter((e) => e.route).map(joinEndpoint);
  if (endpoints.length > 0 && endpoints.length === i.endpoint_count) {
    const label = endpoints.length > 1 ? "its endpoints" : "its endpoint";
    presets.push({ label, lines: [...service, anyOf("endpoint", endpoints)] });
  }
  if (i.backends?.length) {
    const hosts = i.backend_address ? [i.backend_address] : i.backends;
    const name = i.backend_names?.length === 1 && i.backend_names[0];
    const noun = name ? "its host" : "its backend";
    if (name) presets.push({ label: "its backend", lines: [...service, lineOf("backend", "=", name)] });
    if (hosts.join() !== name) {
      presets.push({ label: hosts.length > 1 ? `${noun}s` : noun, lines: [...service, anyOf("backend", hosts)] });
    }
  }
  return [...presets, { label: "its whole service", lines: service }];
}

export function previewPath(matchers: readonly Matcher[], repeat: SilenceRepeat | undefined): Path<SilencePreview> {
  const match = matchers.map((m) => `${m.name}${m.op}${JSON.stringify(m.value)}`);
  const { weekdays, ...times } = repeat ?? {};
  return withParams("/v1/silences/preview", { match, weekday: weekdays ?? [], ...times });
}
