// The way from an incident to its cause, and the window of time, as the views draw them.

import { describe, expect, test } from "vitest";
import { manualHref } from "./manual";
import type { Brief, BriefLabel, HarmCount, Incident, IncidentCard, KeptRequest, Me } from "./api";
import { parseMatchers } from "./matchers";
import { activity, backend, iso, node, NOW, overview, reason, service, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { oncePerIncident } from "./recap";
import { headlineNeed, needs } from "./resources";
import { parseRoute } from "./routes";

const evil = `<img src=x onerror=alert(1)>"'&`;
const admin: Me = { name: "ann", role: "admin", rights: [] };
const viewer: Me = { name: "vic", role: "viewer", rights: [] };
const ENDPOINT = "/endpoint?method=GET&route=%2Faccount";
const PAST = "from=1795300000&to=1795303600";

const LINK = "/requests?group=default&harm=failed&incident=7&since=2026-11-21T22%3A00%3A00Z";
const failed: HarmCount = { kind: "failed", name: "Failed requests", requests: 1234, link: LINK };
const harm = { counts: [failed], all: failed, requests: "1,234 requests", who: `${evil} and 6 others`, sentence: "Affected: 1,234 requests and 7 consumers." };
const card: IncidentCard = { state: "ongoing", worst: "critical", times: "about", cause: evil, harm };
const briefOf = (lines: Partial<Record<BriefLabel, string>>): Brief => ({
  headline: evil, lines: Object.entries(lines).map(([label, text]) => ({ label: label as BriefLabel, text: [{ text }] })),
});
const incident: Incident = {
  id: "7", title: evil, groups: ["default"], key: "k", kind: "failing", severity: "critical", summary: [{ text: evil, link: ENDPOINT }], since: iso(NOW - 60_000), cause: evil, requests: 1234,
  counts: { failed: 1234 }, card, brief: briefOf({ Impact: "1,234 requests", Cause: evil }),
  consumer_count: 7, consumers: [{ name: evil, requests: 900 }], returns: 2,
  endpoints: [{ group: "default", method: "GET", route: "/account" }], backends: ["b:1"], nodes: ["n-1"],
  link: ENDPOINT, examples: "/requests?reason=unknown_key",
};
const troubles = [{ key: "k", severity: "critical" as const, subject: "s", text: "t", link: ENDPOINT, incident }];
const summary = [{ text: "It is broken." }];
const o = overview([node("n-1")], [backend("b:1")], { health: { summary, attention: troubles, incidents: [incident] } });
const request: KeptRequest = {
  time: iso(NOW), trace_id: "t1", span_id: "s1", duration: 0.1, method: "GET", path: evil, route: "/account", status: 401,
  client: evil, request_id: evil, node: "n-1", reason: "unknown_key", reason_text: "unknown signing key", error: evil,
};
const row = trafficRow({
  node: "n-1", backend: "b:1", method: "GET", route: "/account", reason: "unknown_key", requests: 777, failures: 700, statuses: { 401: 700 },
  reasons: [reason("unknown_key", 700, { text: evil, backends: [evil] })],
});
const origin = { service: evil, call: "Redis", path: ["orders", evil, "Redis"], traces: 24, examined: 25, trace_id: "t2", error_text: evil };
const ranking = { total: 9, items: [{ address: evil, count: 5 }], max_unlisted: 1 };
const span = { spanID: "s1", operationName: "GET /account", references: [], startTime: 1, duration: 2, tags: [], processID: "p" };

const RESPONSES: Record<string, unknown> = {
  "/v1/traffic": traffic(row),
  "/v1/requests": { items: [request] },
  "/v1/incidents": { items: [{ ...incident, since: iso(1795301000_000), until: iso(1795301300_000) }] },
  "/v1/incidents/7": { ...incident, origins: [origin], example_requests: [request], timeline: [{ time: iso(NOW), kind: "note", actor: evil, text: evil }] },
  "/v1/requests/summary": { requests: 200, counted: 1234, difference: "Some have expired.", traffic_link: "/traffic?status=500&until=1m", traffic_is_same: true },
  "/v1/clients": { since: iso(NOW), busiest: ranking, rejected: ranking },
  "/v1/nodes/n-1/logs": { items: [{ first: iso(NOW), last: iso(NOW), count: 3, level: "error", source: "worker", message: evil }] },
  "/jaeger/api/traces/t1": { data: [{ traceID: "t1", processes: {}, spans: [span] }] },
};

const read = (path: string, me: Me): string[] =>
  needs({ route: parseRoute(path), me, data: new Map(), nodes: () => o.nodes ?? [], troubles }).filter((n) => !n.read).map((n) => n.path);

/** Draws a view with a response to each address that it needs. So a view that shows what it does not ask for stays empty. */
const draw = (path: string, me = admin): string =>
  page(path, o, NOW, me, { ...answered(path, traffic(row)), ...Object.fromEntries(read(path, me).map((p) => [p, RESPONSES[p.split("?")[0] ?? ""] ?? {}])) });

describe("during an incident", () => {
  test("the path leads from the gateway to the origin", () => {
    expect(draw("/incidents/7")).toMatch(/>gateway<.*>orders<.*hop-origin">Redis<.*href="\/traces\/t2\?during=/);
    expect(draw("/incidents/7")).not.toContain("<img src=x");
  });
  test.each(["/", "/incidents/7", ENDPOINT, "/backends/b%3A1", "/nodes/n-1"])("%s links to an example request", (path) => {
    expect(tag(draw(path), "example")).toMatch(/href="\/traces\/t1\?span=s1&amp;during=w%3D\d+m"/);
  });
  test.each([
    [ENDPOINT, "method=GET&amp;route=%2Faccount"], ["/backends/b%3A1", "backend=b%3A1"], ["/nodes/n-1", "node=n-1"],
  ])("%s keeps its filter on the way to a reason and to the requests", (path, filter) => {
    expect(draw(path)).toMatch(new RegExp(`href="/traffic\\?${filter}[^"]*&amp;reason=unknown_key"`));
    const result = filter.startsWith("backend") ? "call_result" : "result";
    expect(draw(path)).toContain(`href="/requests?${filter}&amp;${result}=failed&amp;w=15m"`);
  });
  test("a store that is waited for is not blamed", () => {
    const origins = [{ ...origin, service: "ledger", waits: "connection", calls: 40, usual_calls: 1, no_longer_calls: "Memcached" }];
    const html = page("/incidents/7", o, NOW, admin, { "/v1/incidents/7": { ...incident, origins } });
    expect(html).toMatch(/Where requests wait.*ledger waits for a connection to Redis, with 40\scalls instead of 1, and its usual call to Memcached is gone/);
    expect(html).not.toContain("hop-origin");
  });
  test("an end without a recovery says so", () => {
    const closed = { ...incident, until: iso(Date.now()), ending: "It has not recovered.", card: { ...card, state: "closed" } };
    const data = { "/v1/incidents/7": closed, [read(`/alerts?${PAST}`, admin)[0] ?? ""]: { items: [closed] } };
    expect(page("/incidents/7", o, NOW, admin, data)).toContain(closed.ending);
    expect(page(`/?${PAST}`, o, NOW, admin, data)).toContain("closed, no recovery seen");
  });
  test("the overview leads with who is harmed", () => {
    expect(draw("/")).toMatch(/1\sthing needs attention.*href="\/incidents\/7".*and 6\sothers.*1,234\srequests.*class="charts"/);
    expect(draw("/")).not.toContain('data-testid="attention"');
  });
  test("its card has the origin, and nothing is said twice", () => {
    const sentence = ["All requests", " have failed", " on gw-1: ", "timeout", ".", " Root cause in payments."].map((text) => ({ text }));
    const change = [{ text: " It began with a rollout." }];
    const brief = briefOf({ Cause: "on gw-1: timeout. Root cause in payments", Change: "It began with a rollout" });
    const incidents = [{ ...incident, cause: "timeout", summary: sentence, change, brief }];
    const html = page("/", overview([node("n-1")], [], { health: { summary: [...sentence, ...change, ...summary], attention: [], incidents } }), NOW, admin);
    expect(html).toMatch(/on gw-1: timeout.*cause in payments.*with a rollout/);
    for (const text of ["timeout", "cause in payments", "with a rollout"]) expect(html.split(text)).toHaveLength(2);
    const events = ["7", "8", "7"].map((id, n) => ({ id: n, kind: "incident.updated", time: "", actor: "", message: "", data: { id } }));
    expect(oncePerIncident(events).map((e) => e.id)).toEqual([0, 1]);
  });
  test.each(["/", ENDPOINT])("%s has the count of the chart's moment", (path) => {
    const data = Object.entries(answered(path, traffic(row))).map(([key, answer]) => [key, { ...(answer as object), incidents: [{ ...incident, brief: briefOf({ Impact: "700 requests" }), card: { harm: { requests: "700 requests", sentence: "700 requests" } } }] }]);
    const html = page(path, o, NOW, admin, Object.fromEntries(data));
    expect(html).toMatch(/700\srequests/);
    expect(html).not.toContain("1,234");
  });
  test("only its operators are offered to act", () => {
    const offered = (me: Me) => ["acknowledge", "silence", "add-note", "report"].filter((id) => tag(draw("/incidents/7", me), id) !== "");
    expect(offered({ ...viewer, rights: ["operator@default"] })).toHaveLength(4);
    expect(offered({ ...viewer, rights: ["operator@other"] })).toEqual(["report"]);
  });
  test("its episodes are told in order, and its operators can declare it usual", () => {
    const first = { kind: "failing", severity: "critical", summary: [{ text: evil }], since: iso(NOW - 60_000), harm: [{ ...failed, requests: 177 }] };
    const data = { "/v1/incidents/7": { ...incident, episodes: [first, { ...first, since: iso(NOW), severity: "warning", harm: [{ name: "Slow requests", requests: 40, certainty: "at_least" }] }] } };
    const html = page("/incidents/7", o, NOW, admin, data);
    expect(html).toMatch(/data-testid="usual".*critical.*failed requests: <a [^>]*data-count="177".*warning.*slow requests: ≥\s40</);
    expect(html).not.toContain("<img src=x");
    expect(tag(page("/incidents/7", o, NOW, viewer, data), "usual")).toBe("");
  });
  test("causes that began together are declared usual one by one", () => {
    const first = { kind: "slow", severity: "warning", summary: [{ text: "slow" }], since: iso(NOW - 60_000) };
    const data = { "/v1/incidents/7": { ...incident, episodes: [first, { ...first, cause: "other", key: "incident/slow/backend/b" }] } };
    const html = page("/incidents/7", o, NOW, admin, data);
    expect(html).toMatch(/data-testid="usual-1".*data-testid="usual-2"/);
    expect(tag(html, "usual")).toBe("");
  });
  test("one with pauses gives its time in harm, and its last return", () => {
    const paused = { ...card, paused_seconds: 540, returned: iso(NOW - 60_000) };
    const returned = { ...incident, since: iso(NOW - 720_000), until: iso(NOW), card: paused };
    const data = { "/v1/incidents/7": returned, [read("/incidents", admin)[0] ?? ""]: { items: [returned] } };
    expect(page("/incidents", o, NOW, admin, data)).toMatch(/about 3\smin in harm.*data-testid="returned"/);
    expect(page("/incidents/7", o, NOW, admin, data)).toMatch(/about 3\smin in harm.*Last return/);
  });
  test.each(["/", ENDPOINT, "/incidents/7"])("%s follows only the manager's link to the counted requests", (path) => {
    expect(draw(path)).toContain(`href="${LINK.replaceAll("&", "&amp;")}" data-count="1234"`);
    expect(draw(path, viewer)).not.toContain("incident=7");
  });
  test("the list of its requests says how many it has, and why", () => {
    const path = "/requests?group=default&incident=7&harm=failed";
    expect(read(path, admin)).toContain("/v1/requests/summary?group=default&incident=7&harm=failed&limit=1&since=3600s");
    expect(draw(path)).toMatch(/data-selected="200".*data-testid="why-fewer">Some have expired.*href="\/traffic\?status=500[^>]*data-count="1234"/);
  });
  test("its card, its row and its page keep a critical outage that slowness has followed", () => {
    const slow: Incident = { ...incident, severity: "warning", card: { ...card, earlier: "Earlier, it was critical." } };
    const data = { "/v1/incidents/7": slow, [read("/incidents", admin)[0] ?? ""]: { items: [slow] } };
    const during = overview([node("n-1")], [], { health: { summary, attention: [], incidents: [slow] } });
    for (const path of ["/", "/incidents", "/incidents/7"]) expect(page(path, during, NOW, admin, data)).toMatch(/Earlier, it was critical.*, was critical.*about \d/);
  });
  test("traces are searched by environment and group", () => {
    expect(read("/traces?environment=staging&group=shop", admin).join()).toContain("environment=staging&group=shop");
    expect(draw("/traces?environment=staging")).not.toContain("not filtered");
  });
  test("missing traffic can be declared usual after its end, once", () => {
    const ended = { ...incident, until: iso(NOW), counts: { missing: 900 } };
    const offer = (i: object) => tag(page("/incidents/7", o, NOW, admin, { "/v1/incidents/7": i }), "usual") !== "";
    const declared = { ...ended, declared: { by: "admin", at: iso(NOW) } };
    expect([ended, declared, { ...ended, counts: { failed: 1 } }].map(offer)).toEqual([true, false, false]);
  });
  test("a mistyped matcher does not widen a silence", () => {
    expect(parseMatchers('group = "a b"\nnode!~gw.*\n')).toEqual([{ name: "group", op: "=", value: "a b" }, { name: "node", op: "!~", value: "gw.*" }]);
    expect(parseMatchers("group=a\nnode")).toEqual([]);
  });
  test("a trace leads with its reason", () => {
    const html = draw("/traces/t1");
    expect(html.slice(0, html.indexOf('data-testid="waterfall"'))).toContain("got 401: <strong>unknown signing key</strong>");
  });
  test("a viewer sees reasons, and is told what single requests need", () => {
    expect(draw(ENDPOINT, viewer)).toContain('data-testid="reason-row-unknown_key"');
    for (const path of ["/requests", "/clients", "/traces/t1"]) expect(draw(path, viewer)).toContain("<code>traces:read</code>");
    for (const path of ["/", ENDPOINT, "/nodes/n-1"]) expect(read(path, viewer).filter((p) => /requests|logs|groups/.test(p))).toEqual([]);
  });
});

describe("between two outages", () => {
  const calm = overview([node("n-1")], [], { health: { summary: [{ text: " Nothing needs attention." }], attention: [] } });
  const healthy = { [headlineNeed([]).path]: { services: [service("shop")] } };
  test.each([[{}, false], [{ redundant: true }, true], [{ silenced_by: ["s"] }, true], [{ labels: { severity: "warning" } }, true]])("with the alert %j, calm is %s", (more, want) => {
    const firing = [{ labels: { severity: "critical" }, annotations: {}, since: iso(NOW), ...more }];
    expect(page("/", calm, NOW, admin, { ...healthy, "/v1/alerts": { firing } }).includes("Nothing needs attention")).toBe(want);
  });
  test("the alert of an incident that has ended is held, not open", () => {
    const firing = [{ labels: { alertname: "BinnacleIncident", incident: "k", severity: "critical" }, annotations: {}, since: iso(NOW) }];
    const html = page("/", calm, NOW, admin, { ...healthy, "/v1/alerts": { firing } });
    expect(html).toContain("its alert is held");
    expect(html).not.toMatch(/item-bad|needs attention/i);
  });
  test.each([[1, true], [11, false]])("%d minutes after its end, an incident is on the overview and has its buttons: %s", (minutes, want) => {
    const ended = { ...incident, until: iso(Date.now() - minutes * 60_000), card: { ...card, state: "ended" } };
    const data = { "/v1/incidents/7": ended, "/v1/incidents?since=900s": { items: [ended] }, "/v1/alerts": {} };
    const html = page("/incidents/7", calm, NOW, admin, data);
    expect(tag(html, "acknowledge") !== "").toBe(want);
    expect(tag(html, "silence")).not.toBe(""); // What it was about can still be silenced.
    expect(/may return.*class="course"/.test(page("/", calm, NOW, admin, data))).toBe(want);
  });
  test("the overview lists each incident once, also while the stream lags", () => {
    const endedAgo = (id: string, minutes: number) => ({ ...incident, id, since: iso(NOW - minutes), until: iso(Date.now() - minutes * 60_000) });
    const data = { "/v1/incidents?since=900s": { items: [endedAgo("7", 0), endedAgo("6", 1), endedAgo("5", 12)] } };
    const listed = [...page("/", o, NOW, admin, data).matchAll(/href="\/incidents\/(\d)"[^>]*data-testid="incident"/g)];
    expect(listed.map(([, id]) => id)).toEqual(["7", "6", "5"]);
  });
});

describe("one judge", () => {
  const flaky = activity({ requests: 2000, errors: 600, error_ratio: 0.3 });
  const fleet = (incidents: Incident[]) =>
    overview([node("n-1", { activity: flaky })], [backend("b:1", { activity: flaky, nodes: [{ node: "n-1", activity: flaky }] })], { health: { summary, attention: [], incidents } });
  const colored = (html: string): boolean => /(tone|shape|named)-(bad|warn)|<td class="shade-(bad|warn)/.test(html);

  test.each(["/", "/nodes", "/backends", "/matrix"])("errors alone leave %s calm", (path) => expect(colored(page(path, fleet([]), NOW, admin, answered(path, traffic(row))))).toBe(false));
  test.each(["/nodes", "/backends", "/matrix"])("%s marks what an incident names", (path) => {
    expect(page(path, fleet([{ ...incident, kind: "slow", severity: "warning" }]), NOW, admin, answered(path, traffic(row)))).toContain("shape-warn");
  });
  test.each([["default", true], ["other", false]])("the same endpoint in the group %s is marked: %s", (group, want) => {
    const path = `/traffic?group=${group}`;
    expect(page(path, fleet([incident]), NOW, admin, answered(path, traffic({ ...row, group }))).includes("shape-bad")).toBe(want);
  });
  test.each(["/nodes", "/backends", "/endpoints"])("%s follows the incidents of a past window", (path) => expect(draw(`${path}?${PAST}`)).toContain("shape-bad"));
  test.each([ENDPOINT, "/backends/b%3A1"])("%s says who is harmed", (path) => {
    expect(draw(path)).toMatch(/1,234\srequests and 7\sconsumers.*?href="\/traffic\?group=default&amp;consumer=%3Cimg[^>]*><bdi>&lt;img.*?900.*?2\stimes/);
  });
});

describe("a past window", () => {
  test.each(["/?", "/endpoints?", `${ENDPOINT}&`, "/nodes?", "/nodes/n-1?", "/backends?", "/backends/b%3A1?"])("governs %s", (path) => {
    const html = draw(path + PAST);
    expect(html).toContain(">777<");
    expect(html).not.toContain("123,456"); // the live total
    expect(html).not.toContain('data-testid="concern"');
    for (const p of read(path + PAST, admin).filter((x) => /^\/v1\/(traffic|requests|incidents)/.test(x))) expect(p).toContain("until=2026-11-21T23%3A26%3A40");
  });
  test.each(["/", "/alerts", "/incidents"])("%s lists its incidents, with links to their pages", (path) => {
    const html = draw(`${path}?${PAST}`);
    expect(html).toContain('href="/incidents/7"');
    expect(html).not.toContain("It is broken.");
  });
  test("is summed up by its worst incident", () => {
    const other = (severity: Incident["severity"], requests: number): Incident => ({ ...incident, severity, requests, summary: [{ text: "Minor." }] });
    const items = [other("warning", 9999), other("critical", 5), { ...incident, summary: [{ text: "Major." }] }];
    const html = page(`/?${PAST}`, o, NOW, admin, { [read(`/alerts?${PAST}`, admin)[0] ?? ""]: { items } });
    expect(html).toMatch(/data-testid="past-sentence"><span>Major\.<\/span>.*?has 2 more/);
  });
  test("stays in the tabs", () => expect(draw(`/?${PAST}`)).toContain(`href="/requests?${PAST.replace("&", "&amp;")}"`));
});

test.each([
  "/", "/incidents", "/incidents/7", "/alerts", "/endpoints", ENDPOINT, "/requests?client=x", "/clients", "/traces/t1", "/nodes/n-1", "/backends/b%3A1",
])("texts stay text on %s", (path) => {
  const html = draw(path);
  expect(html).toContain("&lt;img src=x");
  expect(html).not.toMatch(/>[^<>]*<img src=x/);
  for (const [, href] of html.matchAll(/href="([^"]*)"/g)) if (href !== manualHref()) expect(href).toMatch(/^[/#?]/);
});

test("a group in YAML offers no form", () => {
  const data = (source: string) => ({
    "/v1/groups": { items: [{ name: "eu", format: "krakend", desired: 1, current: 1, revisions: 1, nodes: 1, activity: null }] },
    "/v1/groups/eu/endpoints": { revision: 1, items: [] },
    "/v1/groups/eu/revisions": { items: [{ number: 1, source }] },
  });
  const offered = (source: string): boolean => tag(page("/config/eu/endpoints", o, NOW, admin, data(source)), "add-endpoint") !== "";
  expect(["template", "yaml", "toml"].map(offered)).toEqual([true, false, false]);
});
