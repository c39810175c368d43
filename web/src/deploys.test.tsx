import { expect, test } from "vitest";
import type { Deploy, Event, Me } from "./api";
import { deployPath, deploysPath, exampleParams, markOf, marksScope } from "./deploys";
import { node, NOW, overview } from "./fixtures";
import { page } from "./fixtures.render";
import { incidentPath, needs, rolloutsPath } from "./resources";
import { parseRoute, windowOf } from "./routes";

const ago = (minutes: number): string => new Date(Date.now() - minutes * 60_000).toISOString();
const as = (role: Me["role"]): Me => ({ name: "ann", role, rights: [] });
const before = { requests: 218, failed: 0, rejected: 0, latency: { p50: 0.03, p95: 0.05, p99: 0.07 } };
const after = { requests: 42, failed: 42, rejected: 0 };

const failed: Deploy = {
  id: 7,
  service: "shop",
  version: "<b>1.5.0",
  previous_version: "1.4.0",
  started: ago(30),
  detected: ago(30),
  decided: ago(29),
  result: "fail",
  reason: "POST /checkout is failing",
  harm: [
    { endpoint: "POST /checkout", what: "failing", new: { requests: 42, bad: 42 }, old: { requests: 218, bad: 0 } },
  ],
  seen: {
    text: "They had 42 requests.",
    before,
    after,
    before_since: ago(40),
    before_until: ago(30),
    after_since: ago(30),
    after_until: ago(29),
    usual_endpoints: 1,
    called_endpoints: 1,
    endpoints: [{ endpoint: "POST /checkout", before, after }],
  },
};

test("deploys and rollouts share one list, the newest first", () => {
  const rollout = (id: string, started: string) => ({ id, group: "eu", from: 1, to: 2, state: "completed", started });
  const html = page("/deploys", overview([]), NOW, as("operator"), {
    [deploysPath(windowOf(parseRoute("/deploys")))]: { items: [failed] },
    [rolloutsPath]: { items: [rollout("1", ago(60 * 24 * 40)), rollout("2", ago(40)), rollout("3", ago(20))] },
  });
  expect(html.match(/(deploy|rollout)-row-\d/g)).toEqual(["rollout-row-3", "deploy-row-7", "rollout-row-2"]);
  expect(html).toContain("1.4.0 → &lt;b>1.5.0");
});

test("a list that is cut says so", () => {
  const path = deploysPath(windowOf(parseRoute("/deploys")));
  const listOf = (length: number): string =>
    page("/deploys", overview([]), NOW, as("viewer"), {
      [path]: { items: Array.from({ length }, (_, id) => ({ ...failed, id })) },
    });
  expect(path).toMatch(/limit=250/);
  expect(path).toMatch(/brief=true/);
  expect(listOf(250)).toContain("Only the newest 250");
  expect(listOf(249)).not.toContain("Only the newest");
});

test("a viewer reads neither rollouts nor requests", () => {
  const data = new Map([[deployPath("7"), { state: "ready" as const, body: failed, problem: "", status: 200 }]]);
  const paths = (path: string, role: Me["role"]): string =>
    needs({ route: parseRoute(path), me: as(role), data, nodes: () => [], troubles: [] })
      .map((n) => n.path)
      .join(" ");
  expect(paths("/deploys", "operator") + paths("/deploys/7", "operator")).toMatch(/rollouts.*requests/);
  expect(paths("/deploys", "viewer") + paths("/deploys/7", "viewer")).not.toMatch(/rollouts|requests/);
});

test("a deploy compares the rates and shares of each endpoint", () => {
  const html = page("/deploys/7", overview([]), NOW, as("viewer"), { [deployPath("7")]: failed });
  expect(html.replaceAll(/<[^>]*>/g, "")).toMatch(/POST \/checkout0\.363\s\/s0\.7\s\/s0100\s%/);
  expect(html).toContain('data-col="Failed-after" data-label="Failed after" data-value="1"');
  expect(exampleParams(failed)).toEqual({ group: ["-"], method: "POST", route: "/checkout", failed: "true" });
});

test("harm after the verdict and excused failures are shown", () => {
  const sample = { new: { requests: 9, bad: 9 }, old: { requests: 50, bad: 0 } };
  const d: Deploy = {
    ...failed,
    reason: "GET /promo has vanished",
    harm: [{ endpoint: "GET /promo", what: "vanished", ...sample }],
    follow_up: {
      result: "fail",
      reason: "GET /cart is failing",
      harm: [{ endpoint: "GET /cart", what: "failing", ...sample }],
    },
    excused: [{ endpoint: "GET /me", what: "failing", why: "it was a burst", ...sample }],
  };
  const textOf = (html: string): string => html.replaceAll(/<[^>]*>/g, "");
  const report = textOf(page("/deploys/7", overview([]), NOW, as("viewer"), { [deployPath("7")]: d }));
  expect(report).toContain("Harm found after the verdictGET /cart is failing: 9 of 9");
  expect(report).toMatch(/GET \/me is failing: 9 of 9.*because it was a burst/);
  const list = page("/deploys", overview([]), NOW, as("viewer"), {
    [deploysPath(windowOf(parseRoute("/deploys")))]: { items: [d] },
  });
  expect(textOf(list)).toContain("GET /promo has vanished; at the other endpoints: GET /cart is failing");
});

test("the marks of a deploy lead to it", () => {
  const event = { time: ago(1), actor: "manager", message: "" };
  const { id: _, ...started } = failed;
  expect(markOf({ ...event, id: 7, kind: "deploy.started", data: started })).toEqual({
    href: "/deploys/7",
    label: "<b>1.5.0",
  });
  expect(markOf({ ...event, id: 9, kind: "deploy.failed", data: failed })).toEqual({ href: "/deploys/7" });
});

test("an incident leads with the deploy that it began with", () => {
  const sentence = [{ text: "Began with " }, { text: "the deploy", link: "/deploys/7" }];
  const brief = { headline: "all requests fail", lines: [{ label: "Cause", text: [{ text: "status 500" }] }] };
  const incident = { id: "2", brief, severity: "critical", since: ago(5), began_with: { sentence } };
  const html = page("/incidents/2", overview([]), NOW, as("viewer"), { [incidentPath("2")]: incident });
  expect(html).toMatch(/Began with .*href="\/deploys\/7".*data-testid="cause"/);
});

const side = { since: ago(40), until: ago(30), requests: 200, failed: 0, rejected: 0 };
const ofBilling = {
  backend: "billing",
  version: "<b>2.0",
  started: ago(30),
  detected: ago(30),
  hosts: ["apps:9000"],
  endpoints: ["/invoices", "POST /checkout"],
};

test("the deploy of a backend has its traffic and its link, and no verdict", () => {
  const traffic = { text: "It was calm.", of: "calls", before: side, after: { ...side, failed: 50 } };
  const deployWith = (link: string): Deploy => ({
    ...{ id: 8, service: "billing", version: "<b>2.0", started: ago(30), detected: ago(30) },
    of_backend: { ...ofBilling, traffic, link },
  });
  const viewOf = (link: string): string =>
    page("/deploys/8", overview([]), NOW, as("viewer"), { [deployPath("8")]: deployWith(link) });
  const list = page("/deploys", overview([]), NOW, as("viewer"), {
    [deploysPath(windowOf(parseRoute("/deploys")))]: { items: [deployWith("")] },
  });
  expect(list).toMatch(/Backend billing: &lt;b>2\.0.*not judged.*It was calm\./);
  expect(viewOf("https://ci.test/7")).toMatch(/href="https:\/\/ci\.test\/7".*data-label="Failed" data-value="0\.25"/);
  expect(viewOf("javascript:alert(1)")).not.toContain("javascript:");
  expect(list + viewOf("")).not.toContain("pending");
});

test("the deploy of a backend marks only the charts of what calls it", () => {
  const event = { id: 8, kind: "backend.deployed", groups: [""], data: ofBilling } as Event;
  const isMarked = (filters: Record<string, string>): boolean => marksScope([], filters).isOwn(event);
  const marked = [{}, { method: "PUT", route: "/invoices" }, { route: "/checkout" }, { route_prefix: "/inv" }];
  const unmarked = [{ route: "/orders" }, { method: "GET", route: "/checkout" }, { group: "shop-staging" }];
  expect([...marked, { backend: "billing" }, { backend: "apps" }].filter((f) => !isMarked(f))).toEqual([]);
  expect([...unmarked, { backend: "orders" }, { not_backend: "apps:9000" }].filter(isMarked)).toEqual([]);
  expect(markOf(event)).toEqual({ href: "/deploys/8", label: "billing <b>2.0" });
});

test("a chart has only the marks of its services", () => {
  const nodes = [node("first", { group: "" }), node("staging", { group: "shop-staging" })];
  const deployOf = (group: string) => ({ groups: [group] }) as Event;
  const marked = (filters: Record<string, string>) => {
    const { isOwn, hasSeveral } = marksScope(nodes, filters);
    return [isOwn(deployOf("")), isOwn(deployOf("shop-staging")), hasSeveral];
  };
  expect(marked({})).toEqual([true, true, true]);
  expect(marked({ group: "-" })).toEqual([true, false, false]);
  expect(marked({ group: "shop-staging" })).toEqual([false, true, false]);
  expect(marked({ node: "first" })).toEqual([true, false, false]);
});
