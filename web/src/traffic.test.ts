import { expect, test } from "vitest";
import { node, reason, traffic, trafficRow } from "./fixtures";
import { activityOf, backendsIn, cellsIn, failureShare, nodesIn, reasonsOf } from "./traffic";

test("limited requests do not count in the error ratio", () => {
  expect(activityOf(trafficRow({ requests: 100, errors: 10, limited: 50 }))).toMatchObject({ error_ratio: 0.2, requests_total: 100 });
  expect(activityOf(trafficRow({ requests: 5, limited: 5 }))?.error_ratio).toBeNull();
});

test("a share stays between 0 and 1", () => {
  expect([[0, 0], [1, 4], [5, 4], [1, 0]].map(([count = 0, requests = 0]) => failureShare(count, { requests }))).toEqual([0, 0.25, 1, 1]);
});

test("a reason that is both reported and derived is listed once", () => {
  const row = trafficRow({ reasons: [reason("dns", 5), reason("no_route", 4, { derived: true }), reason("no_route", 3)] });
  expect(reasonsOf(row).map((c) => [c.reason, c.count, c.derived ?? false])).toEqual([["no_route", 7, false], ["dns", 5, false]]);
});

test("nodes show the traffic of the window, never that of the last minute", () => {
  const got = nodesIn([node("n-1"), node("n-new")], traffic(trafficRow({ node: "n-1", requests: 7 }), trafficRow({ node: "n-gone", requests: 9 })));
  expect(got.map((n) => [n.id, n.state, n.activity?.requests])).toEqual([["n-1", "alive", 7], ["n-new", "alive", undefined], ["n-gone", "left", 9]]);
});

test("a backend's callers are those of the window", () => {
  const cells = cellsIn(traffic(trafficRow({ node: "n-1", backend: "a:80" }), trafficRow({ node: "n-2", backend: "a:80" })));
  expect(backendsIn(traffic(trafficRow({ backend: "a:80" })), cells)).toMatchObject([{ id: "a:80", address: "a", callers: 2 }]);
});
