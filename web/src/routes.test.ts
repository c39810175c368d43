import { describe, expect, test } from "vitest";
import { parseRoute, routeByName, windowOf, withKey, withoutZoom, withOwnWindow, withParams, withSameWindow, withWindow } from "./routes";

describe("paths", () => {
  test.each([
    ["/", "overview", ""],
    ["/?w=1h", "overview", ""],
    ["/nodes", "nodes", ""],
    ["/nodes/n-1", "node", "n-1"],
    ["/nodes/", undefined, ""],
    ["/backends/%zz", undefined, ""],
    ["/events", "events", ""],
    ["/config/eu", "group", "eu"],
    ["/config/eu/diff?from=1&to=2", "diff", "eu"],
    ["/config/eu/nope", undefined, ""],
    ["/rollouts/r1", "rollout", "r1"],
    ["/traces/0af7", "trace", "0af7"],
    ["/nope", undefined, ""],
    ["/nodes/a/b", undefined, ""],
  ])("%s", (path, page, id) => expect(parseRoute(path)).toMatchObject({ page, id }));

  test("a backend's link leads to it, whatever its name", () => {
    for (const id of ["a:1", "[::1]:80", "x/y?z#%", "<b>"]) expect(parseRoute(withParams("/traffic", { backend: id })).query.get("backend")).toBe(id);
  });
});

test.each([
  ["/endpoints?group=eu", "/traffic?group=eu"],
  ["/endpoint?method=GET&route=/a&since=1h", "/traffic?method=GET&route=%2Fa&w=1h"],
  ["/consumers?show=quiet", "/traffic?show=quiet&by=consumer&w=24h"],
  ["/consumer?name=acme&w=7d", "/traffic?w=7d&consumer=acme"],
  ["/backends", "/traffic?by=backend"],
  ["/backends/%5B%3A%3A1%5D%3A80?node=n-1", "/traffic?node=n-1&backend=%5B%3A%3A1%5D%3A80"],
  ["/matrix?q=b", "/traffic?q=b&by=node%2Cbackend"],
  ["/alerts", "/incidents"],
])("the released address %s leads to %s", (path, want) => expect(withOwnWindow(path, 1e9)).toBe(want));

test("a node is found by its name", () => {
  const nodes = [{ id: "n-1", name: "gw-1" }, { id: "n-2", name: "gw-2" }, { id: "n-3", name: "gw-2" }, { id: "n-4", name: "n-1" }];
  const id = (path: string): string => routeByName(parseRoute(path), nodes).id;
  expect(id("/nodes/gw-1")).toBe("n-1");
  expect(id("/nodes/n-1")).toBe("n-1"); // an id comes before a name
  expect(id("/nodes/gw-2")).toBe("gw-2"); // two have it
  expect(id("/config/gw-1")).toBe("gw-1");
});

describe("the window", () => {
  test.each([
    ["/nodes/a", "/?w=1h", "/nodes/a?w=1h"],
    ["/nodes/a", "/?from=100&to=200", "/nodes/a?from=100&to=200"],
    ["/nodes/a?w=24h", "/?w=1h", "/nodes/a?w=24h"],
    ["/traces?service=a", "/?w=1h&from=100&to=200", "/traces?service=a&w=1h&from=100&to=200"],
    ["/requests?since=5m", "/?w=1h", "/requests?since=5m"],
    ["/requests", "/traffic", "/requests?w=15m"],
    ["/backends/b", "/?w=1h", "/traffic?backend=b&w=1h"],
    ["/tokens", "/?w=1h", "/tokens?w=1h"],
    ["/nodes", "/config/eu/diff?from=1&to=20", "/nodes"], // these are revisions
    ["/", "/nodes/a?w=1h", "/?w=1h"],
  ])("goes along to %s from %s", (to, from, want) => expect(withSameWindow(to, parseRoute(from))).toBe(want));

  const now = Date.UTC(2026, 0, 1, 12) / 1000;
  test.each([
    ["/requests?reason=dns&since=1h30m", "/requests?reason=dns&w=90m"],
    ["/requests?since=10s", "/requests?w=1m"],
    ["/requests?since=2026-01-01T11:50:00Z", "/requests?w=15m"],
    ["/?since=2026-01-01T12:50:00%2B01:00&until=5m", `/?from=${now - 600}&to=${now - 300}`],
    ["/?since=yesterday", "/?since=yesterday"],
    ["/?since=2027-01-01T00:00:00Z", "/?since=2027-01-01T00:00:00Z"],
  ])("takes the API's since and until: %s", (path, want) => expect(withOwnWindow(path, now)).toBe(want));

  const USUAL = { kind: "live", seconds: 900 };
  const parseWindow = (query: URLSearchParams) => windowOf({ page: "traffic", id: "", query });
  const q = (s: string): URLSearchParams => new URLSearchParams(s);
  test.each([
    ["", USUAL],
    ["w=5m", { kind: "live", seconds: 300 }],
    ["from=1&to=1e99", USUAL],
    ["w=24h", { kind: "live", seconds: 86400 }],
    ["w=7y", USUAL],
    ["w=90m", { kind: "live", seconds: 5400 }],
    ["w=7d", { kind: "live", seconds: 604800 }],
    ["w=5s", USUAL],
    ["w=99999d", USUAL],
    ["from=100&to=200", { kind: "fixed", from: 100, to: 200 }],
    ["from=200&to=100", USUAL],
    ["from=100&to=105", USUAL],
    ["from=x&to=y&w=1h", { kind: "live", seconds: 3600 }],
  ])("%s", (s, want) => expect(parseWindow(q(s))).toEqual(want));

  test("zoom and back keep the rest of the query", () => {
    const zoomed = withWindow(q("w=1h&q=state%3Adown"), { kind: "fixed", from: 99.6, to: 200 });
    expect(zoomed).toBe("?w=1h&q=state%3Adown&from=100&to=200");
    expect(withoutZoom(q(zoomed))).toBe("?w=1h&q=state%3Adown");
  });
  test("a length of one's own comes back as it was", () => {
    for (const w of ["15m", "90m", "6h", "24h", "2d", "30d", "61s"]) expect(withWindow(q(""), parseWindow(q(`w=${w}`)))).toBe(`?w=${w}`);
  });
  test("withKey", () => {
    expect(withKey(q("a=1"), "q", "x y")).toBe("?a=1&q=x+y");
    expect(withKey(q("q=1"), "q", "")).toBe("");
  });
});
