import { expect, test } from "vitest";
import type { QueryNotice } from "./api";
import { type Search, searchOf, secondSearch } from "./search";
import { spanTags } from "./spantags";
import { classify, type Name, suggest } from "./suggest";
import { addToSearch, admitsEndpoint, corrected, narrowed, searchFrom, singles, understood } from "./terms";

const TRACE = "0af7651916cd43dd8448eb211c80319c";

test.each([
  [" ", {}],
  [` ${TRACE} `, { trace_id: TRACE }],
  [`traceresponse: 00-${TRACE}-b7ad6b7169203331-01`, { trace_id: `00-${TRACE}-b7ad6b7169203331-01` }],
  ["401", { status: "401" }],
  ["5XX", { status: "5xx" }],
  ["203.0.113.7", { client: "203.0.113.7" }],
  ["203.0.113.7:52110", { client: "203.0.113.7" }],
  ["2001:db8::1", { client: "2001:db8::1" }],
  ["[2001:db8::1]:443", { client: "2001:db8::1" }],
  ["/orders/42?token=secret", { path: "/orders/42" }],
  ["post /orders", { method: "POST", path: "/orders" }],
  ["https://shop.example/orders/42#top", { path: "/orders/42" }],
  ["GET /orders/{id}", { method: "GET", route: "/orders/{id}" }],
  ["f47ac10b-58cc-4372-a567-0e02b2c3d479", { request_id: "f47ac10b-58cc-4372-a567-0e02b2c3d479" }],
  ["edge:7/abc", { request_id: "edge:7/abc" }],
  ["> 1.5 s", { min: "1.5s" }],
  ["<20ms", { max: "20ms" }],
  ["revision 3", { revision: "3" }],
  ["db.system=redis", { tags: "db.system=redis" }],
  ["4711", { request_id: "4711" }],
  ["X-Request-Id: 404", { request_id: "404" }],
])("the box reads %j", (text, want) => expect(classify(text)).toEqual(want));

test.each([
  ["status=401&w=1h", "203.0.113.7", { status: "401", client: "203.0.113.7" }],
  ["status=401&reason=dns", "req-1", { request_id: "req-1" }],
  ["request_id=req-1", "5xx", { status: "5xx" }],
  ["node=a", "node:b", { node: ["a", "b"] }],
  ["node=a", "node=a", { node: "a" }],
  ["not_status=5xx&not_status=404", "5xx", { status: "5xx", not_status: "404" }],
  ["method=GET&route=/a", "POST /b/{id}", { route: ["GET /a", "POST /b/{id}"] }],
  ["min=1s", ">2s", { min: "2s" }],
  ["method=GET&route=/a/{id}&node=n-1", "/b", { path: "/b", node: "n-1" }],
])("%s and %s", (query, text, want) => expect(searchFrom(addToSearch(classify(text), searchOf(new URLSearchParams(query))))).toEqual(want));

test("a backend's reason falls back to its failed requests", () => {
  expect(secondSearch({ backend: "b:1", reason: "dns" })).toEqual({ backend: "b:1", reason: "", failed: "true" });
  expect(secondSearch({ reason: "dns" })).toBeUndefined();
});

test.each([["Globex", { consumer: "globex" }], ["glob", { consumer: "globex" }], ["node:gw-1", { node: "n-1" }], ["ticket-1", { request_id: "ticket-1" }]])("the box knows names: %s", (text, want) => {
  const names = [{ kind: "consumer", name: "globex", search: { consumer: "globex" } }, { kind: "node", name: "gw-10", search: { node: "n-2" } }, { kind: "node", name: "gw-1", search: { node: "n-1" } }];
  expect(suggest(text, names, false)[0]?.search).toEqual(want);
});

test("a mistyped name does not leave the traffic", () => expect(suggest("acount", [], true)).toEqual([]));

const NAMES: Name[] = [
  ...["acme", "-x", "Smith, Jones"].map((name) => ({ kind: "consumer", name, search: { consumer: name } })),
  ...["1", "2"].map((n) => ({ kind: "node", name: `gw-${n}`, search: { node: `n-${n}` } })),
  ...[["GET", "/orders/{id}"], ["PUT", "/orders/{id}"], ["GET", "/docs/"]].map(([method = "", route = ""]) => ({ kind: "endpoint", name: `${method} ${route}`, search: { method, route } })),
];

test.each([
  [["-acme", "!acme", "not acme", "consumer != acme", "-consumer:acme"], { not_consumer: "acme" }],
  [["gw-1, gw-2", "gw-1,gw-2", "gw-1 gw-2", "gw-1 or gw-2"], { node: ["n-1", "n-2"] }],
  [["node=gw-1", "node: gw-1"], { node: "n-1" }],
  [["not 404, 5xx"], { not_status: ["404", "5xx"] }],
  [["-GET /orders/{id}"], { not_route: "GET /orders/{id}" }],
  [["/orders/{id}"], { route: "/orders/{id}" }],
  [["/orders/"], { route_prefix: "/orders/" }],
  [["-/orders/"], { not_route_prefix: "/orders/" }],
  [["/orders/7", "https://shop.example/orders/7?a=b"], { route: "/orders/7" }],
  [["/orders/1,2"], { route: "/orders/1,2" }],
  [["/docs/"], { method: "GET", route: "/docs/" }],
  [["amce", "ame", "acmee", "akme"], { consumer: "acme" }],
  [["-x"], { consumer: "-x" }],
  [["Smith, Jones"], { consumer: "Smith, Jones" }],
])("the traffic's box reads %j", (texts, want) => {
  for (const text of texts) expect(suggest(text, NAMES, true)[0]?.search, text).toEqual(want);
});

test("an id may begin with a dash", () => expect(suggest("-4Fz9", NAMES, false)[0]?.search).toEqual({ request_id: "-4Fz9" }));

test("a click on an endpoint leaves the other endpoints of a prefix", () => {
  const below = { route_prefix: "/a/", not_route: "PUT /a/1" };
  const admitted = (s: Search) => [["GET", "/a/1"], ["PUT", "/a/1"], ["GET", "/a/2"], ["GET", "/b"]].map(([method = "", route = ""]) => admitsEndpoint(s, { method, route }));
  expect(admitted(below)).toEqual([true, false, true, false]);
  expect(admitted(narrowed(below, { method: "GET", route: "/a/2" }))).toEqual([false, false, true, false]);
});

const notice = (kind: QueryNotice["kind"], parameter: string, value: string, matches: string[] = []): QueryNotice => ({ kind, parameter, value, text: "", matches });

test("cards are about what the manager has understood", () => {
  const card = (route: string, ...matches: string[]) => singles(understood({ route }, [notice("interpreted", "route", route, matches)]));
  expect(card("/orders/7", "GET /orders/{id}")).toEqual({ method: "GET", route: "/orders/{id}" });
  expect(card("/orders/*", "/orders/")).toEqual({});
});

test.each([
  ["group=a&group=defualt&w=1h", notice("unknown_value", "group", "defualt"), "default", "?group=a&w=1h&group=default"],
  ["method=GET&route=x", notice("unknown_value", "route", "x"), "", ""],
  ["endpoint=a&route=b", notice("unknown_parameter", "endpoint", ""), "route", "?route=b&route=a"],
])("a notice corrects %s", (query, n, to, want) => expect(corrected(new URLSearchParams(query), n, to)).toBe(want));

test("the search for traces names the filters that it cannot apply", () => {
  expect(spanTags({ node: ["a", "b"], status: "5xx", not_group: "eu", reason: "dns" })).toEqual({ tags: { "binnacle.reason": "dns" }, ignored: ["status", "node", "not_group"] });
});
