// The top of the overview, and what a team without managed gateways is offered.

import { expect, test } from "vitest";
import type { Headline, Me, Node, Overview, ServiceHeadline, Trouble, UsageGap } from "./api";
import { exportedName } from "./components/column";
import { iso, node, NOW, overview, reason, service, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { answerNeed, questionOf } from "./question";
import { headlineNeed, type Loaded, needs } from "./resources";
import { parseRoute } from "./routes";
import { receiversOf } from "./services";

const ADMIN: Me = { name: "admin", role: "admin", rights: [] };
const STOCK = node("shop@10.0.0.1", { managed: false, group: "", ledger: null });

function overviewOf(...nodes: Node[]): Overview {
  const health = { summary: [{ text: "There are no managed nodes." }], attention: [] };
  return { ...overview(nodes, [], { health }), news: [{ text: " All else is well." }] };
}

const HEADLINE: Headline = {
  services: [service("shop", { group: "", state: "failures" })],
  news: [],
  last_minute: { until: iso(NOW), traffic: trafficRow({ requests: 600, reasons: [reason("dns", 600)] }) },
};

function drawnOverview(headline = HEADLINE): string {
  const busy = trafficRow({ method: "GET", route: "/busy", requests: 2400 });
  const broken = trafficRow({ method: "GET", route: "/broken", requests: 600, reasons: [reason("dns", 600)] });
  const total = trafficRow({ requests: 3000, reasons: [reason("dns", 600)] });
  const data = { ...answered("/", { ...traffic(busy, broken), total }), [headlineNeed([]).path]: headline };
  return page("/", overviewOf(STOCK), NOW, ADMIN, data);
}

test("the overview begins with the service, and has the worst endpoint before the events", () => {
  const html = drawnOverview();
  expect(html).toMatch(
    /shop has failures, but no incident is open.*1\.4\.0.*1\sgateway.*GET \/broken.*GET \/busy.*latest-title/s,
  );
  expect(html).not.toContain("no managed nodes");
});

test("a service whose first counts have not arrived is waited for", () => {
  const html = drawnOverview({ ...HEADLINE, services: [service("shop", { group: "", state: "waiting" })] });
  expect(html).toMatch(/Waiting for the first counts of shop.*waiting for counts/s);
});

interface Scene {
  services?: ServiceHeadline[];
  attention?: Trouble[];
  receivers?: object[];
  gaps?: UsageGap[];
  path?: string;
}

/** Draws a view of two healthy services, or of what a scene changes. */
function drawn({
  services = [service("shop"), service("admin")],
  attention = [],
  receivers = [],
  gaps = [],
  path = "/",
}: Scene) {
  const fleet = overview([STOCK], [], { health: { summary: [], attention } });
  const data = {
    ...answered(path, { ...traffic(), gaps }),
    [headlineNeed(attention).path]: { services, news: [] },
    "/v1/alerts": { firing: [], receivers },
  };
  return page(path, fleet, NOW, ADMIN, data);
}

const count = (html: string, text: string | RegExp): number => html.split(text).length - 1;
const COLOR = /(item|service|shape|tone)-(warn|bad)|class="note"/;

test("twenty healthy services have a row each and no color, and their receiver stands once", () => {
  const html = drawn({ services: Array.from({ length: 20 }, (_, i) => service(`s${i}`)) });
  expect(count(html, 'data-testid="service"')).toBe(20);
  expect(html).toContain("All 20 services are healthy. Nothing needs attention.");
  expect(count(html, "Slack")).toBe(1);
  expect(html).not.toMatch(COLOR);
});

test("a receiver of some services is named with them", () => {
  const paged = service("shop", { receivers: ["Slack", "PagerDuty"] });
  expect(receiversOf([paged, service("admin")])).toEqual([
    "Alerts go to Slack.",
    "Alerts of shop also go to PagerDuty.",
  ]);
  expect(receiversOf([service("shop"), service("admin", { receivers: [] })]).at(-1)).toBe(
    "Alerts of admin reach nobody.",
  );
});

const warning = (key: string, text: string): Trouble => ({
  key,
  severity: "warning",
  subject: "It",
  text,
  link: "/incidents",
});
const refusing = [{ name: "slack-1", error: "status 404" }];

test.each<[string, Scene, string]>([
  ["a dead watchdog", { attention: [warning("heartbeat/watchdog", "is deaf")] }, "is deaf"],
  [
    "a receiver with waiting messages",
    { attention: [warning("receiver/slack-1", "status 404")], receivers: refusing },
    "status 404",
  ],
  ["a receiver without any", { receivers: refusing }, "status 404"],
  [
    "counts that stay away",
    { attention: [{ ...warning("counts/shop/left", "is not known"), severity: "info" }] },
    "is not known",
  ],
])("%s is amber, once, above the services", (_, scene, text) => {
  const html = drawn(scene);
  expect(count(html, text)).toBe(1);
  expect(html).toMatch(new RegExp(`1\\sthing needs attention.*item-warn.*${text}.*data-testid="service"`));
});

test("a failed deploy that still runs colors its row", () => {
  const last_change = { kind: "deploy", started: iso(NOW), outcome: "failed, and still runs", link: "/deploys/7" };
  const html = drawn({
    services: [service("shop", { state: "bad_deploy", severity: "warning", last_change }), service("admin")],
  });
  expect(html).toMatch(/shop needs attention\..*service-warn.*still runs.*service-calm/);
});

test("a change that its gate has caught needs nobody", () => {
  const html = drawn({ attention: [{ ...warning("rollout/r1", "was stopped"), severity: "critical", averted: true }] });
  expect(html).toMatch(/Nothing needs attention.*A harmful change was caught/);
  expect(html).not.toMatch(COLOR);
});

test("a stop is a footnote of its service, unless its gateway is missed", () => {
  const gaps: UsageGap[] = [{ since: iso(NOW - 9000), until: iso(NOW), cause: "stopped", stops: 2, groups: ["admin"] }];
  const html = drawn({ gaps });
  expect(html).not.toMatch(COLOR);
  expect(html.split('data-testid="service"').map((row) => row.includes(">*</span>"))).toEqual([false, false, true]);
  expect(tag(drawn({ gaps, path: "/traffic" }), "stops")).toContain("A few requests of admin may be missing");
  const attention = [{ ...warning("counts/admin/left", ""), group: "admin" }];
  expect(tag(drawn({ gaps, path: "/traffic", attention }), "incomplete")).toContain('class="note"');
});

test("charts with less than the last minute are read again at once, and no tile has their count", () => {
  const route = parseRoute("/");
  const outdatedBy = (requests: number) => {
    const bodies = {
      ...answered("/", traffic(trafficRow({ requests, reasons: [reason("dns", requests)] }))),
      [headlineNeed([]).path]: HEADLINE,
    };
    const ready = (body: unknown): Loaded<unknown> => ({ state: "ready", body, problem: "", status: 200 });
    const data = new Map(Object.entries(bodies).map(([path, body]) => [path, ready(body)]));
    const all = needs({ route, me: ADMIN, data, nodes: () => [STOCK], troubles: [] });
    expect(tag(page("/", overviewOf(STOCK), NOW, ADMIN, bodies), "tile-requests") === "").toBe(requests === 0);
    return all.find((n) => n.path === answerNeed(questionOf(route)).path)?.outdatedBy;
  };
  expect(outdatedBy(0)).toBeDefined();
  expect(outdatedBy(600)).toBeUndefined();
});

test("a tile has the last minute large, and the range beside its link", () => {
  const html = drawnOverview();
  expect(tag(html, "minute-failed")).toMatch(/^<strong.*>100\s%$/);
  expect(tag(html, "minute-requests")).toMatch(/>10\s\/s$/);
  expect(tag(html, "tile-failed")).toMatch(/^<span.*>600$/);
});

test("a part of a minute gives a count instead of a rate", () => {
  const minute = { until: iso(NOW), partial: true, traffic: trafficRow({ requests: 45 }) };
  expect(tag(drawnOverview({ ...HEADLINE, last_minute: minute }), "minute-requests")).toMatch(/>45$/);
});

test.each([
  ["only stock gateways", overviewOf(STOCK), false],
  ["a node", overviewOf(STOCK, node("n-1")), true],
  ["revisions without a node", { ...overviewOf(STOCK), has_revisions: true }, true],
])("what needs a managed gateway, with %s", (_, fleet, isOffered) => {
  const nodes = page("/nodes", fleet, NOW, ADMIN);
  expect(nodes.includes(">Configuration</a>")).toBe(isOffered);
  expect(nodes.includes(">License</a>")).toBe(isOffered);
  const config = page("/config", fleet, NOW, ADMIN, { "/v1/groups": { items: [{ name: "default" }] } });
  expect(config.includes("upload-default")).toBe(isOffered);
  expect(config.includes("needs-node")).toBe(!isOffered);
});

test("only a managed gateway has a badge", () => {
  expect(page("/nodes", overviewOf(STOCK, node("n-1")), NOW, ADMIN).match(/>managed</g)).toHaveLength(1);
});

test("exports keep the names of their columns", () => {
  expect(["Gateway", "Gateways", "Failed"].map(exportedName)).toEqual(["Node", "Nodes", "Failed"]);
});

test("a row says if nobody would hear of its outage", () => {
  const silenced = service("shop", { silenced_until: iso(NOW + 3_600_000) });
  const html = drawn({ services: [silenced, service("admin", { unheard: true, receivers: [] }), service("pay")] });
  expect(count(html, 'data-testid="unwatched"')).toBe(2);
  expect(html).toMatch(/silenced until.*alerts reach nobody/s);
});

test("a failed request does not take the headline from a warning", () => {
  const html = drawn({ services: [service("shop", { state: "failures" })], attention: [warning("disk", "is full")] });
  expect(html).toContain("1 thing needs attention. shop has failures");
});
