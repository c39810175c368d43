// The answers of GET /v1/traffic in the shapes that tiles, charts and tables draw. Pure functions;
// times are Unix seconds.

import type { Certainty, KeptRequest, LastMinute, Latency, ReasonCount, TrafficList, TrafficRow } from "./api";
import { COUNT, figure, type Figure } from "./figure";
import { groupValue } from "./members";
import { type Fixed, fixed } from "./routes";
import type { Search } from "./search";

/** What can become of a request. Each has one color, the custom property of its name. */
export const KINDS = ["served", "abandoned", "client_error", "rejected", "failed"] as const;
export type Kind = (typeof KINDS)[number];

/** The words for a result of the API. */
export const nameOfResult = (result: string): string => result.replaceAll("_", " ");

const clientErrorText = (reason = "", text = ""): string => (reason === "backend_status" ? "client error from the backend" : `client error, ${text}`);

/** Why a request was not served in full. */
export const reasonOf = (r: KeptRequest): string | undefined => (r.result === "client_error" ? clientErrorText(r.reason, r.reason_text) : r.reason_text);

/** The parts of some reasons that have certain results, the most frequent first. The manager says which are client errors. */
export function reasonsWith(reasons: readonly ReasonCount[], results: readonly Kind[] = KINDS): ReasonCount[] {
  const parts = reasons.flatMap((r) => {
    const passedOn = r.passed_on ?? 0;
    const text = clientErrorText(r.reason, r.text);
    return [{ ...r, count: r.count - passedOn }, { ...r, kind: "client_error", text, count: passedOn }];
  });
  return parts.filter((r) => r.count > 0 && results.includes(r.kind as Kind)).sort((a, b) => b.count - a.count);
}

/** The kinds add up to requests. */
export type Counts = Record<Kind | "requests", number> & { latency?: Partial<Latency> | null; certainty?: Certainty | undefined };

/** These reasons of a backend stand for calls that were never made or never ended. */
export const NO_CALLS = ["breaker_open", "client_gave_up"];

export function countsOf(row: TrafficRow | undefined, calls = false): Counts {
  const requests = row?.requests ?? 0;
  const counts = { requests, served: requests, abandoned: 0, client_error: 0, rejected: 0, failed: 0, latency: row?.latency ?? null, certainty: row?.certainty };
  for (const r of reasonsWith(row?.reasons ?? [])) {
    if (calls && NO_CALLS.includes(r.reason)) continue;
    counts[r.kind as Kind] += r.count;
    counts.served -= r.count;
  }
  return counts;
}

/** The requests with some results, or all of them. */
export const countOf = (c: Counts, ...kinds: Kind[]): Figure => figure(COUNT, kinds.length > 0 ? kinds.reduce((n, kind) => n + c[kind], 0) : c.requests, c.certainty);

/** A reason can be reported a step before its request, so a share is capped. */
export const shareOf = (c: Counts, kind: Kind): number | null => (c.requests > 0 ? Math.min(1, c[kind] / c.requests) : null);

/** The failed share of each row, by its name. */
export const failedShares = (list: TrafficList | undefined, name: (row: TrafficRow) => string): Map<string, number | null> =>
  new Map(list?.rows?.map((row) => [name(row), shareOf(countsOf(row), "failed")]));

export const rangeOf = (list: { since: string; until: string }): Fixed => fixed(Date.parse(list.since) / 1000, Date.parse(list.until) / 1000);

/** All divide a day, so that steps begin at their multiples. */
const STEPS = [10, 30, 60, 300, 900, 1800, 3600, 7200, 21_600];

/** The step of a chart of so many seconds. */
export const stepFor = (seconds: number, most = 120): number => STEPS.find((step) => seconds / step <= most) ?? 86_400;

export interface Step extends Counts {
  from: number;
  to: number;
  /** Telemetry of it is late or lost. */
  lacking?: boolean;
  /** It is lacking, or the range cuts it. */
  partial: boolean;
}

/** Every step of a list, also those without requests. rows has at most one for each. */
export function stepsOf(list: TrafficList, rows = list.rows ?? [], calls = false): Step[] {
  const [range, length] = [rangeOf(list), list.step ?? 0];
  const byIndex = new Map(rows.map((r) => [Math.floor(Date.parse(r.time ?? "") / 1000 / length), r]));
  const gaps = (list.gaps ?? []).filter((g) => g.cause !== "stopped").map(rangeOf);
  // Nothing says which steps are whole after the gaps that are listed.
  const unlisted = list.more_gaps ? list.gaps?.at(-1)?.since : list.gaps ? undefined : list.incomplete_since;
  const whole = Math.min(...[list.reported_until, unlisted].map((time) => Date.parse(time ?? list.until) / 1000));
  const steps: Step[] = [];
  for (let i = Math.floor(range.from / length); i * length < range.to; i++) {
    const [from, to] = [Math.max(range.from, i * length), Math.min(range.to, (i + 1) * length)];
    const lacking = to > whole || gaps.some((g) => g.from < to && from < g.to);
    steps.push({ ...countsOf(byIndex.get(i), calls), from, to, lacking, partial: lacking || to - from < length });
  }
  return steps;
}

export const DIMENSIONS = {
  endpoint: "Endpoint", consumer: "Consumer", backend: "Backend", node: "Gateway", reason: "Reason", status: "Status", revision: "Revision", group: "Service",
} as const;
export type Dimension = keyof typeof DIMENSIONS;

/** One value of a dimension. */
export interface Value {
  /** A tab and the group follow where that tells values apart. */
  id: string;
  name: string;
  /** Selects it, if anything can. */
  filter?: Search;
}

/** What naming a value needs. Groups are named only where there are several. */
export interface Naming {
  node: (id: string) => string;
  groups: boolean;
  service: (group: string) => string;
  /** Only the gateways of such a group have revisions. */
  isManaged: (group: string) => boolean;
}

export function valueOf(row: Partial<TrafficRow>, by: Dimension, naming: Naming): Value {
  const { group = "", method = "", route = "", revision = 0 } = row;
  const service = row.display_name ?? naming.service(group);
  const ofGroup = (name: string, filter: Search): Value =>
    naming.groups ? { id: `${name}\t${group}`, name: `${name} in ${service}`, filter: { ...filter, group: groupValue(group) } } : { id: name, name, filter };
  if (by === "group") return { id: group, name: service, filter: { group: groupValue(group) } };
  if (by === "endpoint") return route ? ofGroup(`${method} ${route}`.trim(), { method, route }) : ofGroup(`${method} (no route)`, { method, reason: "no_route" });
  if (by === "revision" && !revision && !naming.isManaged(group)) return ofGroup("no revision", {});
  if (by === "revision") return ofGroup(revision ? `revision ${revision}` : "own file", { revision: String(revision) });
  const id = String(row[by] ?? "");
  if (id === "") return { id, name: { consumer: "other consumers", reason: "served", status: "no response", node: "unknown", backend: "no backend" }[by] };
  return { id, name: by === "node" ? naming.node(id) : by === "reason" ? (row.reasons?.[0]?.text ?? id.replaceAll("_", " ")) : id, filter: { [by]: id } };
}

/** A row of a table. */
export interface Line extends Counts {
  id: string;
  values: Value[];
  row: Partial<TrafficRow>;
  before: Counts;
}

/** Joins the rows of a range with those that it is compared with, and with others that have no traffic. */
export function linesOf(by: readonly Dimension[], naming: Naming, calls: boolean, rows: TrafficRow[], before: TrafficRow[] = [], idle: Partial<TrafficRow>[] = []): Line[] {
  const [lines, none] = [new Map<string, Line>(), countsOf(undefined)];
  const lineOf = (row: Partial<TrafficRow>): Line => {
    const values = by.map((d) => valueOf(row, d, naming));
    const id = JSON.stringify(values.map((v) => v.id));
    const line = lines.get(id) ?? { ...none, id, values, row: { ...row, reasons: [], new: false }, before: none };
    lines.set(id, line);
    return line;
  };
  for (const row of rows) Object.assign(lineOf(row), countsOf(row, calls), { row });
  for (const row of before) lineOf(row).before = countsOf(row, calls);
  for (const row of idle) lineOf(row);
  // A host that is spelled like its service would select all hosts of that.
  for (const { row, values } of lines.values()) {
    const host = row.backend === row.service && !row.hosts && values[by.indexOf("backend")];
    if (host && row.service && rows.some((r) => r.service === row.service && r.backend !== row.backend)) host.filter = { backend: `host:${row.backend}` };
  }
  return [...lines.values()];
}

/** What a total has beyond some of its parts. */
export function restOf(total: Counts, parts: readonly Counts[]): Counts {
  const rest = { ...total, latency: null };
  for (const part of parts) for (const key of [...KINDS, "requests"] as const) rest[key] -= part[key];
  return rest;
}

/** The same for its reasons, the most frequent first. */
export function reasonsBeyond(total: TrafficRow | undefined, parts: readonly TrafficRow[]): ReasonCount[] {
  const listed = parts.flatMap((part) => part.reasons ?? []);
  const beyond = (r: ReasonCount, key: "count" | "passed_on"): number => listed.reduce((n, other) => (other.reason === r.reason ? n - (other[key] ?? 0) : n), r[key] ?? 0);
  const rest = (total?.reasons ?? []).map((r) => ({ ...r, count: beyond(r, "count"), passed_on: beyond(r, "passed_on") }));
  return rest.filter((r) => r.count > 0).sort((a, b) => b.count - a.count);
}

/** The rows of a list, by a key. */
export function rowsBy(list: TrafficList | undefined, keyOf: (row: TrafficRow) => string): Map<string, TrafficRow[]> {
  const all = new Map<string, TrafficRow[]>();
  for (const row of list?.rows ?? []) {
    const key = keyOf(row);
    const rows = all.get(key) ?? [];
    rows.push(row);
    all.set(key, rows);
  }
  return all;
}

/** Whether a range that ends now was read before the last minute was, and has less than that minute alone. */
export function lagsBehind(course: TrafficList, minute: LastMinute): boolean {
  const [all, part] = [countsOf(course.total), countsOf(minute.traffic)];
  return all.requests < part.requests || all.failed < part.failed;
}
