import { expect, test } from "vitest";
import type { Incident, Node, TrafficRow } from "./api";
import { node, traffic, trafficRow } from "./fixtures";
import { type Box, laneOf, type MapFacts } from "./map";
import { layOut } from "./maplayout";

const range = (n: number): number[] => [...Array(n).keys()];
const row = (requests: number, more: Partial<TrafficRow>): TrafficRow =>
  trafficRow({ group: "default", requests, requests_per_second: requests, ...more });
const names = (boxes: readonly { name: string }[]): string[] => boxes.map((b) => b.name);
const requests = (boxes: readonly Box[]): number => boxes.reduce((sum, b) => sum + b.counts.requests, 0);

/** A fleet whose first gateways are down. Backend b1 fails, and b2 is slow. */
function facts(gateways: number, down: number, backends: number, load = (i: number) => i + 1): MapFacts {
  const nodes = range(gateways).map((i): Node =>
    node(`g${i}`, { group: "default", state: i < down ? "down" : "alive" }),
  );
  const latency = (i: number) => ({ p50: 0.01, p95: i === 2 ? 0.6 : 0.02, p99: 1 });
  const origins = [{ path: ["b1", "ledger", "Redis"], traces: 9, examined: 9 }];
  const incident: Incident = {
    key: "k",
    kind: "failing",
    severity: "critical",
    summary: [],
    since: "",
    groups: ["default"],
    backends: ["b1"],
    origins,
  };
  const sample = { group: "default", backend: "b1", traces: 9, examined: 10, trace_id: "t" };
  return {
    nodes: nodes.map((n) => ({ ...n, phase: n.state })),
    nameOfNode: (id) => id,
    sources: traffic(...range(gateways).map((i) => row(load(i), { node: `g${i}` }))),
    backends: traffic(...range(backends).map((i) => row(load(i), { backend: `b${i}`, latency: latency(i) }))),
    incidents: [incident],
    dependencies: {
      items: [
        { ...sample, to: "ledger" },
        { ...sample, to: "PostgreSQL", address: "db:5432" },
      ],
    },
  };
}

test("five gateways and twelve backends are not folded", () => {
  const lane = laneOf(facts(5, 0, 12), "default", new Set());
  expect([lane.sources.length, lane.backends.length]).toEqual([5, 12]);
  expect([...lane.sources, ...lane.backends].some((b) => b.parts)).toBe(false);
});

test("a large fleet keeps what needs attention, and its sums lose no request", () => {
  const lane = laneOf(facts(1000, 2, 80), "default", new Set());
  expect(names(lane.sources)).toEqual(["g0", "g1", "g997", "g998", "g999", "995 other gateways"]);
  expect(names(lane.backends).slice(0, 3)).toEqual(["b1", "b2", "b71"]);
  expect([requests(lane.sources), requests(lane.backends), lane.backends.length]).toEqual([500_500, 3240, 12]);

  const [down] = laneOf(facts(1000, 300, 80), "default", new Set()).sources;
  expect([down?.name, down?.tone]).toEqual(["300 gateways", "bad"]);
});

test("boxes keep their places while the load moves", () => {
  const before = laneOf(facts(20, 0, 30), "default", new Set());
  const shown = new Set([...before.sources, ...before.backends].map((b) => b.id));
  const after = laneOf(
    facts(20, 0, 30, (i) => 100 - i),
    "default",
    shown,
  );
  expect([names(after.sources), names(after.backends)]).toEqual([names(before.sources), names(before.backends)]);
});

test("the way to a root cause has color, and no link behind a backend has a rate", () => {
  const lane = laneOf(facts(2, 0, 3), "default", new Set());
  const { columns, gaps } = layOut(lane, 6);
  expect(columns.map(names)).toEqual([["ledger", "PostgreSQL"], ["Redis"]]);
  const behind = gaps.slice(1).flat();
  expect(behind.map((link) => [link.tone, link.rate])).toEqual([
    ["bad", undefined],
    [undefined, undefined],
    ["bad", undefined],
  ]);
  const [one, two] = gaps[0] ?? [];
  expect((two?.width ?? 0) / (one?.width ?? 0)).toBeCloseTo(2);
  expect(laneOf({ ...facts(2, 0, 3), dependencies: undefined }, "default", new Set()).behind).toEqual([]);
});
