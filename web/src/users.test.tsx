// The search for a user, and the way from an incident to all of its users.

import { expect, test } from "vitest";
import type { Incident, Me } from "./api";
import { iso, node, NOW, overview, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { decided, guessHref } from "./guess";
import { questionAbout } from "./question";
import { callersPath, searchPaths } from "./resources";
import { parseRoute } from "./routes";

const ADMIN: Me = { name: "admin", role: "admin", rights: [] };
const stock = (id: string, group: string) => node(id, { managed: false, group, ledger: null });
const FLEET = overview([stock("a", ""), stock("b", "shop-staging")], []);

test("a user keeps the filters and the range, and an id drops the filters", () => {
  const { query } = parseRoute(guessHref(parseRoute("/requests?status=500&w=6h"), " user-17 "));
  expect(decided(query, true)).toBe("?status=500&w=6h&consumer=user-17&typed=user-17");
  expect(decided(query, false)).toBe("?w=6h&request_id=user-17");
});

test("a search for a user shows its range, also if it finds nothing", () => {
  const path = "/requests?consumer=user-17&typed=user-17";
  const [search = ""] = searchPaths(parseRoute(path), new Map());
  const html = page(path, FLEET, NOW, ADMIN, { [search]: { items: [] } });
  expect(html).toMatch(/w=24h.*user <strong><bdi>user-17.*last 1\sh.*Search the last 7 days.*none in this range/);
  expect(html).not.toContain("at any time");
});

test("a list of users says where it ends, and exports plain names", () => {
  const path = "/requests?show=callers";
  const consumers = [{ name: "user-4", unverified: true, requests: 3, rejected: 0, failed: 3 }];
  const summary = { requests: 900, clients: [], client_count: 0, consumers, consumer_count: 700 };
  const html = page(path, FLEET, NOW, ADMIN, { [callersPath(parseRoute(path)) ?? ""]: summary });
  expect(html).toMatch(/busiest 1 of 700\susers.*data-value="user-4".*end at 1 names/);
});

const incident: Incident = {
  id: "7",
  key: "k",
  kind: "failing",
  severity: "critical",
  title: "Checkout fails",
  summary: [],
  groups: [""],
  since: iso(1795301000_000),
  until: iso(1795301300_000),
  reported_users: 52,
  user_links: ["/requests?route=GET+%2Fa&show=callers&status=500&status=503"],
};

test("the number of users leads to those of the incident's time and group, for those who may read them", () => {
  const link = (me: Me) => tag(page("/incidents/7", FLEET, NOW, me, { "/v1/incidents/7": incident }), "all-users");
  const query = "route=GET+%2Fa&status=500&status=503&group=-&show=callers&from=1795301000&to=1795301300";
  expect(link(ADMIN).replaceAll("&amp;", "&")).toContain(`href="/requests?${query}"`);
  expect(link({ name: "vic", role: "viewer", rights: ["traces:read"] })).toBe("");
});

test("the chart of an incident of the first service has no other environment", () => {
  const detail = { ...incident, endpoints: [{ group: "", method: "GET", route: "/a" }], endpoint_count: 1 };
  expect(questionAbout(detail).filters).toMatchObject({ group: "-" });
});

test("an ended incident says so first, also if it was acknowledged", () => {
  const ended = {
    ...incident,
    card: { state: "ended", worst: "critical" },
    until: iso(Date.now()),
    acknowledged: { by: "ann", at: iso(NOW) },
  };
  const html = page("/", FLEET, NOW, ADMIN, { "/v1/incidents?since=900s": { items: [ended] } });
  expect(html).toMatch(/Ended: <\/span><strong>Checkout fails.*?ended .*?was critical/);
  expect(html).not.toContain("shape-bad");
});

test.each([
  [FLEET, false],
  [overview([node("n-1")], []), true],
])("only a cluster with nodes is told of @consumer", (fleet, isTold) => {
  const path = "/traffic?by=consumer";
  const html = page(path, fleet, NOW, ADMIN, answered(path, { ...traffic(), total: trafficRow({ requests: 9 }) }));
  expect(html.includes("@consumer")).toBe(isTold);
  expect(html.includes("no verified consumer")).toBe(isTold);
  expect(html.includes("List the busiest users")).toBe(!isTold);
});
