// The map of the cluster: for each service its gateways, its backends, and what lies behind those. Pure functions.

import type { Dependency, DependencyList, Incident, Node, TrafficList, TrafficRow } from "./api";
import { plural } from "./format";
import { concerns, type Tone, toneOf, TONES } from "./health";
import { groupValue } from "./members";
import { during, type Need, type Path } from "./need";
import { trafficPath } from "./question";
import { fixed, type Window } from "./routes";
import type { Search } from "./search";
import { type Counts, countsOf } from "./traffic";

export interface Box {
  id: string;
  name: string;
  /** Its hosts or its address. */
  detail?: string | undefined;
  /** Somebody must act. */
  tone?: Tone | undefined;
  /** The gateway as it is now. A past range has none. */
  node?: Node | undefined;
  counts: Counts;
  rate: number;
  /** Selects its traffic within the service. */
  filter: Search;
  /** The boxes that it stands for, if it is a sum. */
  parts?: Box[];
}

/** A service or a database behind the backends. */
export interface Behind {
  id: string;
  name: string;
  detail?: string | undefined;
  tone?: Tone | undefined;
  /** The ids of its callers. A link has a tone on the way to a root cause. */
  callers: Map<string, Tone | undefined>;
  /** The ids of the backends through which it is reached. */
  backends: Set<string>;
  isDirect: boolean;
  sample?: Dependency | undefined;
}

export interface Lane {
  group: string;
  /** Gateways, or the endpoints of an incident. */
  sources: Box[];
  backends: Box[];
  behind: Behind[];
}

/** Beyond so many boxes, the healthy ones fold into a sum. */
export const MOST = { gateways: 6, backends: 12, behind: 12 };
/** The phases in which a gateway needs attention. */
const PHASE_TONES: Record<string, Tone> = {
  down: "bad",
  unreachable: "bad",
  unavailable: "bad",
  suspect: "warn",
  not_ready: "warn",
};

const phaseOf = (box: Box): string => box.node?.phase ?? box.node?.state ?? "";
const byName = (a: { name: string }, b: { name: string }): number =>
  a.name.localeCompare(b.name, "en", { numeric: true });
const rowsOf = (list: TrafficList | undefined, group: string): TrafficRow[] =>
  (list?.rows ?? []).filter((row) => (row.group ?? "") === group);

function boxOf(id: string, name: string, filter: Search, row: TrafficRow | undefined, calls = false): Box {
  return { id, name, filter, counts: countsOf(row, calls), rate: row?.requests_per_second ?? 0 };
}

/** Quantiles do not add up, so a sum has no latency. */
function sumOf(id: string, name: string, parts: Box[]): Box {
  const sum = boxOf(id, name, {}, undefined);
  for (const { counts, rate } of parts) {
    sum.rate += rate;
    sum.counts.requests += counts.requests;
    sum.counts.failed += counts.failed;
    sum.counts.certainty ??= counts.certainty;
  }
  return { ...sum, parts };
}

/**
 * Leaves at most some boxes, in the order of their names, unless more need attention. Those that were shown stay, so
 * that changing figures move nothing.
 */
function fold(boxes: Box[], most: number, noun: string, shown: Set<string>, first?: Box): Box[] {
  if (boxes.length <= most) return boxes.toSorted(byName);
  const rank = (b: Box): number => (b.tone ? 3 : b === first ? 2 : Number(shown.has(b.id)));
  const ranked = boxes.toSorted((a, b) => rank(b) - rank(a) || b.rate - a.rate);
  const kept = Math.max(most - 1, boxes.filter((b) => rank(b) > 1).length);
  const rest = ranked.slice(kept);
  const sum = rest.length > 0 ? [sumOf(`other ${noun}`, plural(rest.length, `other ${noun}`), rest)] : [];
  return [...ranked.slice(0, kept).toSorted(byName), ...sum];
}

/** Many gateways in one bad state are one box, which keeps their color. */
function joinAlike(gateways: Box[]): Box[] {
  const stateOf = (b: Box): string => (b.tone ? `${b.tone} ${phaseOf(b)}` : "");
  return [...new Set(gateways.map(stateOf))].flatMap((state) => {
    const boxes = gateways.filter((b) => stateOf(b) === state);
    if (!state || boxes.length <= MOST.gateways) return boxes;
    return { ...sumOf(state, plural(boxes.length, "gateway"), boxes), tone: boxes[0]?.tone, node: boxes[0]?.node };
  });
}

/** The slowest backend, if it is clearly slower than the next. */
export function slowestOf(backends: readonly Box[]): Box | undefined {
  const CLEARLY = 1.25;
  const p95 = (b: Box | undefined): number => b?.counts.latency?.p95 ?? 0;
  const [first, second] = backends.toSorted((a, b) => p95(b) - p95(a));
  return p95(second) > 0 && p95(first) >= CLEARLY * p95(second) ? first : undefined;
}

export interface MapFacts {
  /** The traffic by service and gateway, or by endpoint, and that by service and backend. */
  sources: TrafficList | undefined;
  backends: TrafficList | undefined;
  /** It is empty unless the range is live. */
  nodes: readonly Node[];
  nameOfNode: (id: string) => string;
  incidents: readonly Incident[];
  /** It is undefined for a visitor who may not read traces. */
  dependencies: DependencyList | undefined;
}

function gatewaysOf(f: MapFacts, group: string, shown: Set<string>): Box[] {
  const rows = new Map(rowsOf(f.sources, group).map((row) => [row.node ?? "", row]));
  const present = f.nodes.filter((n) => n.group === group && (n.state !== "left" || rows.has(n.id)));
  const nodes = new Map(present.map((n) => [n.id, n]));
  const all = [...new Set([...nodes.keys(), ...rows.keys()])].map((id): Box => {
    const box = { ...boxOf(`node ${id}`, f.nameOfNode(id), { node: id }, rows.get(id)), node: nodes.get(id) };
    const harm = toneOf(f.incidents, (i) => concerns(i, { node: id }));
    return { ...box, tone: PHASE_TONES[phaseOf(box)] ?? harm };
  });
  const busiest = all.reduce<Box | undefined>((a, b) => (a && a.rate >= b.rate ? a : b), undefined);
  return fold(joinAlike(all), MOST.gateways, "gateway", shown, shown.size > 0 ? undefined : busiest);
}

function endpointsOf(f: MapFacts, group: string, { endpoints = [], severity }: Incident): Box[] {
  return endpoints
    .filter((e) => (e.group ?? "") === group)
    .map(({ method = "", route = "" }) => {
      const row = rowsOf(f.sources, group).find((r) => r.method === method && r.route === route);
      const name = `${method} ${route}`;
      return { ...boxOf(name, name, { method, route }, row), tone: TONES[severity] };
    });
}

/** The hosts under which the calls of a box are counted. */
export const hostsOf = (box: Box): string[] => box.parts?.flatMap(hostsOf) ?? [box.filter.backend ?? []].flat();

function backendsOf(f: MapFacts, group: string, shown: Set<string>): Box[] {
  const all = rowsOf(f.backends, group).flatMap((row): Box[] => {
    const { backend, service, hosts } = row;
    if (!backend) return [];
    const filter = { backend: hosts ?? (service === backend ? `host:${backend}` : backend) };
    const tone = toneOf(f.incidents, (i) => concerns(i, { group: groupValue(group), backend: hosts ?? backend }));
    const detail = hosts ? plural(hosts.length, "host") : service && service !== backend ? backend : undefined;
    return [{ ...boxOf(`backend ${backend}`, service ?? backend, filter, row, true), detail, tone }];
  });
  return fold(all, MOST.backends, "backend", shown, slowestOf(all));
}

function behindOf(f: MapFacts, group: string, backends: readonly Box[]): Behind[] {
  if (!f.dependencies) return [];
  const all = new Map<string, Behind>();
  const link = (via: Box, from: string | undefined, name: string, detail?: string): Behind => {
    const id = `behind ${name} ${detail ?? ""}`;
    const one = all.get(id) ?? { id, name, detail, callers: new Map(), backends: new Set(), isDirect: false };
    const caller = from ? `behind ${from} ` : via.id;
    one.callers.set(caller, one.callers.get(caller));
    one.backends.add(via.id);
    one.isDirect ||= !from;
    all.set(id, one);
    return one;
  };
  const isAt = (box: Box, host: string): boolean => hostsOf(box).some((h) => h === host || h === `host:${host}`);
  for (const d of f.dependencies.items ?? []) {
    const via = backends.find((b) => !b.parts && isAt(b, d.backend));
    if (via && (d.group ?? "") === group) link(via, d.from, d.to, d.address).sample ??= d;
  }
  for (const i of f.incidents.filter((one) => one.groups?.includes(group))) {
    for (const { path: [entry, ...way] = [] } of (i.origins ?? []).filter((o) => !o.doubt)) {
      const via = backends.find((b) => b.name === entry) ?? backends.find((b) => i.backends?.some((h) => isAt(b, h)));
      if (!via) continue;
      for (const [n, name] of way.entries()) {
        const caller = n > 0 ? `behind ${way[n - 1]} ` : via.id;
        const known = [...all.values()].find((b) => b.name === name && b.callers.has(caller));
        const step = known ?? link(via, way[n - 1], name);
        step.callers.set(caller, TONES[i.severity]);
        step.tone = TONES[i.severity];
      }
    }
  }
  return [...all.values()].toSorted((a, b) => Number(Boolean(b.tone)) - Number(Boolean(a.tone)) || byName(a, b));
}

/** The lane of a service. shown has the ids of its boxes of the last time. That of an incident begins with its endpoints. */
export function laneOf(f: MapFacts, group: string, shown: Set<string>, incident?: Incident): Lane {
  const backends = backendsOf(f, group, shown);
  const sources = incident ? endpointsOf(f, group, incident) : gatewaysOf(f, group, shown);
  return { group, sources, backends, behind: behindOf(f, group, backends) };
}

/** The groups with gateways or with traffic. */
export function groupsOf(f: MapFacts): string[] {
  const present = f.nodes.filter((n) => n.state !== "left");
  return [...new Set([...present, ...(f.sources?.rows ?? [])].map((one) => one.group ?? ""))];
}

/** What lies behind the backends changes slowly, and reading traces costs more than reading counts. */
export function dependenciesNeed(w: Window, scope: Search = {}): Need<DependencyList> {
  const MINUTE = 60;
  // The range of an incident grows with each step.
  const whole = w.kind === "live" ? w : fixed(Math.floor(w.from / MINUTE) * MINUTE, Math.ceil(w.to / MINUTE) * MINUTE);
  return { path: during("/v1/dependencies", whole, scope), every: w.kind === "live" ? 300_000 : 0, costly: true };
}

/** The endpoints whose requests pass what the visitor points at. */
export const usersPath = (w: Window, pointed: Search): Path<TrafficList> =>
  trafficPath(w, { ...pointed, by: "endpoint" });
