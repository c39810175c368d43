// The top of the overview, and what a team without managed gateways is offered.

import { expect, test } from "vitest";
import type { Headline, Me, Node, Overview } from "./api";
import { exportedName } from "./components/table";
import { iso, node, NOW, overview, reason, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { headlineNeed } from "./resources";

const ADMIN: Me = { name: "admin", role: "admin", rights: [] };
const STOCK = node("shop@10.0.0.1", { managed: false, group: "", ledger: null });

function overviewOf(...nodes: Node[]): Overview {
  const health = { summary: [{ text: "There are no managed nodes." }], attention: [] };
  return { ...overview(nodes, [], { health }), news: [{ text: " All else is well." }] };
}

const HEADLINE: Headline = {
  services: [{ group: "", traffic: [{ text: "shop has failures." }], gateways: [{ text: "1 gateway serves." }] }],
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
    /shop has failures.*1 gateway serves.*All else is well.*GET \/broken.*GET \/busy.*latest-title/s,
  );
  expect(html).not.toContain("no managed nodes");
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
