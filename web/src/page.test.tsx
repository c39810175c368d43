// The page as text: exact numbers, words of each state, and names of the
// user's world that must stay text.

import { renderToString } from "preact-render-to-string";
import { describe, expect, test, vi } from "vitest";
import { COUNT, figure } from "./figure";
import { manualHref } from "./manual";
import { arrange, compare } from "./components/table";
import { App } from "./app";
import { activity, backend, iso, node, NOW, overview, reason, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { retryDelay } from "./live";
import { LicensePage } from "./pages/license";
import { TokensPage } from "./pages/tokens";
import { joinBlock, managerAddress } from "./components/setup";
import { Store } from "./store";
import type { Me } from "./api";

// The form of a time depends on its age, so the clock stands two days after the fixtures.
vi.setSystemTime(NOW + 2 * 24 * 3600_000);

describe("overview", () => {
  const o = overview(
    [node("n-1", { name: "gw-1", activity: activity({ requests_total: 1200 }) }), node("n-2", { name: "gw-2", state: "down", activity: null })],
    [backend("billing:8080", { activity: activity({ errors: 1234, requests: 50_000, error_ratio: 0.02468 }) })],
    {
      health: {
        summary: [{ text: "1 of 2 nodes", severity: "critical", link: "/nodes" }, { text: " serving. Node gw-2 is down since " }, { time: iso(NOW) }, { text: "." }],
        attention: [
          { key: "node/n-2/state", severity: "critical", subject: "gw-2", text: "is down", link: "/nodes/n-2", since: iso(NOW) },
          { key: "node/n-1/draining", severity: "info", subject: "gw-1", text: "is drained", link: "/nodes/n-1" },
        ],
      },
    },
  );
  const html = page("/", o, NOW, undefined, answered("/", { ...traffic(trafficRow({ group: "default", node: "n-1", backend: "billing:8080", requests: 1200, reasons: [reason("dns", 1034)] })), total: trafficRow({ requests: 2000 }) }));

  test("shows exact numbers beside rounded ones", () => {
    expect(tag(html, "tile-requests")).toContain('data-value="2000"');
    expect(tag(html, "tile-requests")).toContain("2,000");
    expect(tag(html, "map-node-n-1")).toContain('data-count="1200"');
    const b = html.slice(html.indexOf('data-testid="map-backend-billing:8080"'));
    expect(b.match(/<span[^>]*data-col="failed"[^>]*>[^<]*/)?.[0]).toMatch(/data-value="1034".*>86.2\s%$/);
  });
  test("shows a backend's 4xx with the rejections, and links each tile to its results", () => {
    const reasons = [reason("backend_status", 10, { passed_on: 9 }), reason("role", 2, { kind: "rejected" })];
    const row = trafficRow({ method: "GET", route: "/orders", requests: 100, reasons });
    const admin: Me = { name: "admin", role: "admin", rights: [] };
    const drawn = (path: string) => page(path, o, NOW, admin, answered(path, { ...traffic(row), total: row }));
    const html = drawn("/traffic");
    expect(tag(html, "tile-rejected")).toContain('data-value="11"');
    expect(tag(html, "tile-failed")).toContain('data-value="1"');
    expect(tag(html, "requests-rejected")).toContain("/requests?result=client_error%2Crejected&");
    expect(tag(html, "requests-failed")).toContain("/requests?result=failed&");
    expect(html).toMatch(/data-col="client_errors"[^>]*data-value="9"/);
    expect(html).toContain(">client error from the backend</a>");
    expect(tag(drawn("/traffic?by=backend"), "requests-failed")).toContain("/requests?call_result=failed&");
  });
  test("says what is wrong", () => {
    expect(html).toMatch(/shape-bad.*1\sthing needs attention.*is down<.*since \w+ 23 \d\d:\d\d</);
    expect(html).toContain('<li class="item item-bad"><a href="/nodes/n-2">');
    expect(html).toContain('data-testid="notes"><ul><li class="item item-info"><a href="/nodes/n-1">');
    expect(html).toMatch(/box-bad[^>]*map-node-n-2.*down.*>no data</);
  });
  test("marks traffic that is still to come", () => {
    expect(tag(html, "incomplete")).toBe("");
    expect(tag(page("/", o, NOW, undefined, answered("/", { ...traffic(), incomplete_since: iso(NOW - 70_000) })), "incomplete")).not.toBe("");
  });
  test("before the first answer there is a frame, later words", () => {
    expect(page("/")).toContain("Overview");
  });
});

describe("hostile names stay text", () => {
  const evil = `<img src=x onerror=alert(1)>"'&`;
  const o = overview(
    [node("n-1", { name: evil, id: evil, group: evil, address: evil, version: evil, state: "down", state_cause: evil, labels: { [evil]: evil }, conditions: [{ kind: evil, cause: evil, since: iso(NOW) }] })],
    [backend(evil, { activity: activity({ errors: 6000, error_ratio: 1 }), nodes: [{ node: evil, activity: activity({ errors: 9 }) }], endpoints: [evil] })],
    {
      license: { plan: evil, state: "expired", seats: 1, seats_used: 1 },
      health: { summary: [{ text: evil, link: "/nodes" }], attention: [{ key: evil, severity: "warning", subject: evil, text: evil, link: "/nodes" }] },
    },
  );
  test.each(["/", "/nodes", "/backends", `/nodes/${encodeURIComponent(evil)}`, `/backends/${encodeURIComponent(evil)}`, "/events"])("on %s", (path) => {
    const html = page(path, o, NOW, undefined, answered(path, traffic(trafficRow({ node: evil, backend: evil, route: evil }))));
    expect(html.includes("&lt;img src=x") || path === "/events").toBe(true);
    const markup = html.replaceAll(/"[^"]*"/g, '""'); // what is quoted is a value
    expect(markup.includes("<img src=x")).toBe(false);
    expect(/<[^>]*\son[a-z]+=/.test(markup)).toBe(false);
  });
  test("links lead to nothing but paths of the page", () => {
    for (const [, href] of page("/", o).matchAll(/href="([^"]*)"/g)) if (href !== manualHref()) expect(href).toMatch(/^[/#]/);
  });
});

describe("states that are easily forgotten", () => {
  test("empty: the block to paste", () => {
    const html = page("/", overview([]));
    expect(html).toContain("waiting for the first gateway");
    expect(html).toContain("manager.example:9899");
  });
  test("gone", () => {
    expect(page("/nodes/n-9", overview([node("n-1")]))).toContain("There is no gateway n-9");
    expect(page("/nope", overview([node("n-1")]))).toContain("Page not found");
  });
  test("lost before anything came", () => {
    const store = new Store("/", NOW);
    store.lose("the manager cannot be reached", NOW);
    expect(renderToString(<App store={store} />)).toContain("the manager cannot be reached");
  });
});

describe("the store", () => {
  test("events are kept once, newest first", () => {
    const store = new Store("/", NOW);
    const e = (id: number) => ({ id, time: iso(NOW), kind: "k", actor: "a", message: "m" });
    store.addEvents([e(2), e(1)]);
    store.addEvents([e(3), e(2)]);
    expect(store.state.events.map((x) => x.id)).toEqual([3, 2, 1]);
  });
  test("a manager with another clock gives its own time", () => {
    const store = new Store("/", NOW);
    const me = { name: "admin", role: "admin" as const, rights: [] };
    store.takeVisitor(me, NOW, NOW - 60_000);
    expect(store.state.skew).toBe(60_000);
    store.takeVisitor(me, NOW, NOW - 500);
    expect(store.state.skew).toBe(0);
    store.takeVisitor(me, undefined, NOW);
    expect(store.state.skew).toBe(0);
  });
  test("a loss keeps its beginning", () => {
    const store = new Store("/", NOW);
    store.lose("a", 100);
    store.lose("b", 200);
    expect(store.state.link).toEqual({ state: "lost", since: 100, problem: "b" });
  });
});

describe("tables", () => {
  const rows = [{ n: 3, s: "gw-10" }, { n: null, s: "gw-2" }, { n: 1, s: "gw-1" }];
  const columns = [
    { key: "n", label: "N", figure: (r: (typeof rows)[0]) => figure(COUNT, r.n) },
    { key: "s", label: "S", sort: (r: (typeof rows)[0]) => r.s, cell: () => "" },
  ];
  test.each([
    ["n", [1, 3, null]],
    ["-n", [3, 1, null]],
    ["s", [1, null, 3]],
    ["", [3, null, 1]],
    ["unknown", [3, null, 1]],
  ])("sorted by %s", (sort, want) => expect(arrange({ rows, columns, sort, filter: "" }).map((r) => r.n)).toEqual(want));
  test("names with numbers are in natural order", () => expect(compare("gw-2", "gw-10", false)).toBeLessThan(0));
});

describe("small things", () => {
  test.each([
    [[], "h:9899"],
    [[{ name: "m", address: "x:9897", leader: true }], "h:9899"],
    [[{ name: "m", address: "x:9897", node_address: "0.0.0.0:19899", leader: true }], "h:19899"],
    [[{ name: "m", address: "x:9897", node_address: "[::]:19899", leader: true }], "h:19899"],
    [[{ name: "a", address: "", node_address: "10.0.0.4:9899", leader: false }, { name: "b", address: "", node_address: "10.0.0.5:9899", leader: true }], "10.0.0.5:9899"],
  ])("managerAddress %#", (managers, want) => expect(managerAddress(managers, "h")).toBe(want));
  test("the block is JSON", () => {
    const parsed = JSON.parse(`{${joinBlock("10.0.0.5:9899")}}`) as Record<string, unknown>;
    expect(parsed["@cluster"]).toEqual({ manager: "10.0.0.5:9899", token_file: "/etc/binnacle/join.token" });
  });
  test("retries grow to a ceiling, with jitter", () => {
    expect(retryDelay(0, 0)).toBe(500);
    expect(retryDelay(0, 0.999)).toBeLessThan(1000);
    expect(retryDelay(50, 0.999)).toBeLessThanOrEqual(15_000);
    expect(retryDelay(50, 0)).toBe(7500);
  });
});

describe("roles", () => {
  const o = overview([node("n-1", { name: "gw-1" })]);
  const me = (role: Me["role"], name: string = role): Me => ({ name, role, rights: [] });
  const links = (html: string): string[] => [...html.slice(html.indexOf("<nav"), html.indexOf("</nav>")).matchAll(/>([A-Z][a-z]+)</g)].map((m) => m[1] ?? "");
  test("what a role may not do is not offered", () => {
    expect(links(page("/", o, NOW, me("viewer")))).toEqual(["Overview", "Incidents", "Deploys", "Traffic", "Cluster"]);
    expect(links(page("/", o, NOW, me("admin")))).toEqual(["Overview", "Incidents", "Deploys", "Traffic", "Requests", "Configuration", "Cluster"]);
    expect([me("operator"), me("admin")].map((who) => page("/nodes", o, NOW, who).includes('href="/tokens"'))).toEqual([false, true]);
    expect(page("/nodes/n-1", o, NOW, me("viewer"))).not.toContain("node-actions");
    expect(page("/nodes/n-1", o, NOW, me("operator"))).toContain("Drain gw-1");
    expect(page("/nodes/n-1", o, NOW, me("operator"))).not.toContain("Forget gw-1");
    expect(page("/nodes/n-1", o, NOW, me("admin"))).toContain("Forget gw-1");
  });
  test("an operator of one group steers no rollout of another", () => {
    const rollout = { id: "r1", group: "eu", from: 1, to: 2, strategy: "steps", state: "running", author: "a", started: iso(NOW), confirmed: ["n-1"], pending: [], step: 0, steps: [{ nodes: 1, bake: 60, state: "baking", added: ["n-1"] }] };
    const eu = { "/v1/rollouts/r1": rollout, "/v1/rollouts": { items: [rollout] }, "/v1/groups": { items: [{ name: "eu", format: "krakend", desired: 2, revisions: 2, nodes: 1, rollback_to: 1, activity: null }] }, "/v1/groups/eu/revisions": { items: [] } };
    const of = (group: string): Me => ({ name: "ann", role: "viewer", rights: [`operator@${group}`] });
    const buttons = (path: string, group: string): string[] => ["promote", "pause", "abort", "rollback", "restart-group"].filter((b) => tag(page(path, o, NOW, of(group), eu), b) !== "");
    expect(buttons("/rollouts/r1", "eu")).toEqual(["promote", "pause", "abort"]);
    expect(buttons("/config/eu", "eu")).toEqual(["rollback", "restart-group"]);
    expect([...buttons("/rollouts/r1", "shop"), ...buttons("/config/eu", "shop")]).toEqual([]);
  });
  test("each revision has its state", () => {
    const revision = (number: number, state: string) => ({ number, state, sha256: "ab", group: "eu", parent: 0, created: iso(NOW), bytes: 1 });
    const html = page("/config/eu", o, NOW, me("operator"), {
      "/v1/groups": { items: [{ name: "eu", format: "krakend", desired: 1, current: 3, revisions: 3, nodes: 1, activity: null }] },
      "/v1/groups/eu/revisions": { items: [revision(1, "desired"), revision(2, "rolled_back"), revision(3, "draft")] },
    });
    expect([...html.matchAll(/"revision-state">([^<]*)/g)].map((m) => m[1])).toEqual(["draft", "rolled back", "desired"]);
  });
  test("a rollout offers the rollback only while its group runs its revision", () => {
    const rollout = { id: "r1", group: "eu", from: 5, to: 6, strategy: "all", state: "completed", started: iso(NOW), confirmed: ["n-1"], pending: [] };
    const on = (desired: number, back: number): string => {
      const group = { name: "eu", format: "krakend", desired, revisions: 6, nodes: 1, rollback_to: back, activity: null };
      return page("/rollouts/r1", o, NOW, me("operator"), { "/v1/rollouts/r1": rollout, "/v1/groups": { items: [group] } });
    };
    expect(on(6, 5)).toContain("from 6 to 5");
    expect(on(5, 6)).not.toContain("Roll back");
  });
  test("a view behind a role says which, and the way in", () => {
    const html = page("/tokens", o, NOW, me("viewer", "anonymous"));
    expect(html).toContain("needs the role admin");
    expect(html).toContain("/login?next=%2Ftokens");
  });
});

describe("the evidence of a gate", () => {
  const sample = (requests: number, bad: number) => ({ requests, bad });
  const rollout = (history: object) => ({
    id: "r1", group: "eu", from: 1, to: 2, strategy: "steps", state: "running", author: "a", started: iso(NOW), confirmed: ["n-1"], pending: [], step: 0,
    steps: [{ nodes: 1, bake: 60, state: "baking", added: ["n-1"], verdict: {
      result: "pass", reason: "fine", at: iso(NOW), from: iso(NOW - 60_000), canaries: ["n-1"], looks: 26, test: "t", history,
      saturation: [{ what: "memory", canary: 314572800, control: 104857600, limit: 478150656, canary_query: "c", control_query: "d", control_at: iso(NOW), result: "pass" }, { what: "cpu", canary: 0.125, control: 0.1, limit: 0.45, canary_query: "c", control_query: "d", control_at: iso(NOW), result: "pass" }],
      comparisons: [{ what: "errors", canary_query: "q", control_query: "q", canary: sample(520, 1), control: sample(520, 0), evidence: 1, needed: 10_000, result: "pass", exact: { canary: sample(500, 1), control: sample(520, 0), fails_from: 6, alpha: 0.0082, ceiling: 0.041, usual: 0.001, power: 0.963 } }],
    } }],
  });
  const hours = { from: iso(NOW - 21_600_000), to: iso(NOW), query: "sum(x)", spell_seconds: 120, spells: 180, sum: sample(200_000, 200), worst: 0.004, used: true };
  const html = (history: object) => page("/rollouts/r1", overview([node("n-1")]), NOW, { name: "a", role: "admin", rights: [] }, { "/v1/rollouts/r1": rollout(history), "/v1/groups/eu/revisions": { items: [] } }).replaceAll("\u00a0", " ");
  test("the hours before, and what the test is worth", () => {
    const text = html(hours);
    expect(text).toContain("0.1 % (200 of 200,000) failed, and 0.4 % in the worst of 180 windows");
    expect(text).toContain("False alarm rate: 0.82 % (4.1 % in the worst case). Chance of detecting a failure rate 2 points above the usual 0.1 %: 96.3 %");
    const start = NOW / 1000 - 21_600 + 120;
    expect(text).toContain(`start=${start}&amp;end=${NOW / 1000}&amp;step=120`);
  });
  test("the statistics are behind a click", () => {
    const [shown, hidden] = html(hours).split('<details class="statistics" data-testid="statistics">');
    expect(shown).not.toContain("False alarm rate");
    expect(hidden).toContain("False alarm rate");
  });
  test("what answering costs a node of each side", () => {
    const text = html(hours);
    expect(text).toContain("0.125 cores");
    expect(text).toContain("300 MiB");
    expect(text).toContain("456 MiB");
  });
  test("hours that did not count say why", () => {
    expect(html({ ...hours, used: false, note: "too few spells" })).toContain("before the rollout were not used as a baseline: too few spells");
  });
});

describe("hostile values from other parts of the API stay text", () => {
  const evil = `<img src=x onerror=alert(1)>"'&`;
  const o = overview([node("n-1", { name: evil })], [backend(evil, { callers: 1, nodes: [{ node: "n-1", activity: activity({ requests: 10, errors: 9 }) }] })]);
  const admin: Me = { name: evil, role: "admin", rights: [] };
  const rollout = {
    id: "r1", group: "eu", from: 1, to: 2, strategy: "steps", state: "running", author: evil, started: iso(NOW), confirmed: ["n-1"], pending: [], refused: { "n-2": evil }, reason: evil, step: 0,
    steps: [{ nodes: 1, bake: 60, state: "baking", added: ["n-1"], verdict: { result: "fail", reason: evil, at: iso(NOW), from: iso(NOW - 60_000), canaries: ["n-1"], looks: 1, test: evil, history: { from: iso(NOW - 21_600_000), to: iso(NOW), query: evil, spell_seconds: 120, spells: 3, sum: { requests: 300, bad: 1 }, worst: 0.01, used: false, note: evil }, comparisons: [{ what: evil, endpoint: evil, canary_query: evil, control_query: evil, canary: { requests: 1, bad: 1 }, control: { requests: 1, bad: 0 }, evidence: 1, needed: 2, result: "fail", note: evil, exact: { canary: { requests: 500, bad: 1 }, control: { requests: 520, bad: 0 }, fails_from: 5, alpha: 0.0092, ceiling: 0.0092, power: 0.97 } }], saturation: [{ what: evil, canary: 1, control: 1, limit: 1, canary_query: evil, control_query: evil, control_at: iso(NOW), result: "fail" }] } }],
  };
  const data = {
    ...answered("/matrix", traffic(trafficRow({ node: "n-1", backend: evil }))),
    "/v1/groups": { items: [{ name: "eu", format: evil, desired: 1, revisions: 1, nodes: 1, activity: null }] },
    "/v1/rollouts": { items: [rollout] },
    "/v1/rollouts/r1": rollout,
    "/v1/groups/eu/revisions": { items: [{ number: 1, sha256: "aa", group: "eu", parent: 0, author: evil, message: evil, created: iso(NOW), bytes: 5, warnings: [{ stage: "build", message: evil }] }, { number: 2, sha256: "bb", group: "eu", parent: 1, message: evil, created: iso(NOW), bytes: 5 }] },
    "/v1/groups/eu/diff?from=1&to=2": { endpoints: [{ endpoint: evil, change: "changed", fields: [{ path: evil, before: evil, after: evil }], traffic: null }], service: [{ path: evil, after: evil }], removes_traffic: true, note: evil },
    "/v1/configs/aa": `a\n${evil}`,
    "/v1/configs/bb": `b\n${evil}`,
    "/jaeger/api/services": { data: [evil] },
    "/jaeger/api/traces?limit=50&excludeService=binnacle-manager&lookback=3600s": { data: [{ traceID: "t1", processes: { p1: { serviceName: evil, tags: [] } }, spans: [{ spanID: "s1", operationName: evil, references: [], startTime: 1, duration: 2, tags: [{ key: evil, type: "string", value: evil }], processID: "p1" }], warnings: [evil] }] },
    "/jaeger/api/traces/t1": { data: [{ traceID: "t1", processes: { p1: { serviceName: evil, tags: [{ key: evil, type: "string", value: evil }] } }, spans: [{ spanID: "s1", operationName: evil, references: [], startTime: 1, duration: 2, tags: [{ key: evil, type: "string", value: evil }], logs: [{ timestamp: 1, fields: [{ key: evil, type: "string", value: evil }] }], processID: "p1", warnings: [evil] }] }] },
    "/v1/managers": { writable: false, summary: evil, managers: [{ name: evil, address: evil, node_address: evil, version: evil, leader: true }], attention: [{ key: evil, severity: "warning", subject: evil, text: evil, link: "/managers" }] },
    "/v1/license": { plan: evil, state: "valid", seats: 1, seats_used: 1, id: evil, customer: evil, issuer: evil, features: [evil], grace: 1, fallback_rate: 5, problem: evil },
    "/v1/tokens": { items: [{ id: evil, kind: "api", name: evil, role: evil, rights: [evil], created: iso(NOW), uses: 0, uses_max: 0 }] },
  };
  test.each(["/matrix", "/config", "/config/eu", "/config/eu?rollout=2", "/config/eu/upload", "/config/eu/diff?from=1&to=2", "/rollouts/r1", "/traces", "/traces/t1", "/license", "/managers", "/tokens"])("on %s", (path) => {
    const loadedLater = { "/license": LicensePage, "/tokens": TokensPage }[path];
    const html = page(path, o, NOW, admin, data, loadedLater);
    expect(html).toContain("&lt;img src=x");
    const markup = html.replaceAll(/"[^"]*"/g, '""');
    expect(markup.includes("<img src=x")).toBe(false);
    expect(/<[^>]*\son[a-z]+=/.test(markup)).toBe(false);
    for (const [, href] of html.matchAll(/href="([^"]*)"/g)) if (href !== manualHref()) expect(href).toMatch(/^[/#?]/);
  });
});

describe("long lists have a filter box", () => {
  test("a diff shows its busiest endpoints", () => {
    const endpoints = Array.from({ length: 1500 }, (_, i) => ({ endpoint: `GET /r${i}`, change: "added", traffic: null }));
    const html = page("/config/eu/diff?from=1&to=2", overview([node("n-1")], []), NOW, { name: "admin", role: "admin", rights: [] }, { "/v1/groups/eu/diff?from=1&to=2": { endpoints, service: [] } });
    expect(html).toContain('type="search"');
    expect(html.match(/class="change-added"/g)).toHaveLength(50);
  });

  test("the matrix finds a backend beyond its columns", () => {
    const cells = answered("/matrix", traffic(...Array.from({ length: 80 }, (_, i) => trafficRow({ node: "n-1", backend: `b${i}:80` }))));
    const drawn = (path: string): boolean => page(path, overview([node("n-1")]), NOW, undefined, cells).includes('title="b79:80"><span>');
    expect(["/matrix", "/matrix?q=b79"].map(drawn)).toEqual([false, true]);
  });
});

test("a backend's endpoints have the reason of its tile", () => {
  const path = "/traffic?backend=b%3A1&by=endpoint";
  const list = { ...traffic(trafficRow({ route: "/a", reasons: [reason("no_response", 5)] })), total: trafficRow({ reasons: [reason("connection_refused", 5)] }) };
  expect(page(path, overview([node("n-1")]), NOW, undefined, answered(path, list))).toMatch(/data-col="why"[^>]*>connection_refused</);
});
