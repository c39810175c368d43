import { expect, test } from "vitest";
import { requestsHref, SAME_TIME, timeOfTrace, traceHref, trafficHref, within, withSameScope } from "./links";
import { scopeOf, scopeOfGroups } from "./members";
import { around, fixed, parseRoute } from "./routes";
import { ALL_SERVICES } from "./search";

test("a link needs its services and its time", () => {
  // @ts-expect-error: It does not say of which services.
  trafficHref({ route: "/a" }, SAME_TIME);
  // @ts-expect-error: It does not say of which time.
  requestsHref(ALL_SERVICES);
  expect(trafficHref({ ...scopeOfGroups(["", "eu"]), route: "/a" }, fixed(100, 200))).toBe(
    "/traffic?group=-&group=eu&route=%2Fa&from=100&to=200",
  );
});

test("a trace keeps the time of its incident apart from the chosen one", () => {
  const from = parseRoute("/incidents/7?service=shop&w=6h");
  const href = withSameScope(traceHref({ trace_id: "a/b" }, fixed(100, 200)), from, scopeOf(from.query));
  const { id, query } = parseRoute(href);
  expect([id, query.get("service"), query.get("w")]).toEqual(["a/b", "shop", "6h"]);
  expect(timeOfTrace(query, fixed(1, 11))).toEqual(fixed(100, 200));
  expect(timeOfTrace(from.query, fixed(1, 11))).toBe(SAME_TIME);
  expect(timeOfTrace(new URLSearchParams(), fixed(1, 11))).toEqual(fixed(1, 11));
});

test.each([
  ["/incidents/7", "/incidents/7?service=shop&environment=staging&w=1h"],
  ["/config/eu?rollout=2", "/config/eu?rollout=2&service=shop&environment=staging&w=1h"],
  ["/traces/a?group=eu", "/traces/a?group=eu&w=1h"],
  ["/objective?unnamed=true&name=service", "/objective?unnamed=true&name=service&w=1h"],
  // A count of all services must lead to all services.
  ["/requests?result=failed", "/requests?result=failed&w=1h"],
])("from a view of staging, %s leads to %s", (to, want) => {
  const from = parseRoute("/traffic?service=shop&environment=staging&route=%2Fa&w=1h");
  expect(withSameScope(to, from, scopeOf(from.query))).toBe(want);
});

test("a link of an incident gets its services and its time", () => {
  const scope = scopeOfGroups(["eu"]);
  expect(within("/requests?reason=dns&since=1h", scope, around(1000, 1100, 9000))).toBe(
    "/requests?reason=dns&group=eu&from=940&to=1160",
  );
  expect(within("/traffic?service=shop", scope, around(1000, undefined, 1100))).toBe("/traffic?service=shop&w=7m");
  expect(within("/config/eu/diff?from=1&to=2", scope, fixed(1000, 1100))).toBe("/config/eu/diff?from=1&to=2");
});
