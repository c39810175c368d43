import { expect, test } from "vitest";
import { addToSearch, classify, searchOf, secondSearch, suggest } from "./search";
import { withKeys } from "./routes";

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
  ["method=GET&route=/a/{id}&node=n-1", "/b", { path: "/b", node: "n-1" }],
])("%s and %s", (query, text, want) => expect(searchOf(new URLSearchParams(withKeys(new URLSearchParams(query), addToSearch(classify(text), {}))))).toEqual(want));

test("a backend's reason falls back to its failed requests", () => {
  expect(secondSearch({ backend: "b:1", reason: "dns" }, true)).toEqual({ backend: "b:1", reason: "", failed: "true" });
  expect(secondSearch({ reason: "dns" }, true)).toBeUndefined();
});

test.each([["Globex", { consumer: "globex" }], ["glob", { consumer: "globex" }], ["node:gw-1", { node: "n-1" }], ["ticket-1", { request_id: "ticket-1" }]])("the box knows names: %s", (text, want) => {
  const names = [{ kind: "consumer", name: "globex", search: { consumer: "globex" } }, { kind: "node", name: "gw-10", search: { node: "n-2" } }, { kind: "node", name: "gw-1", search: { node: "n-1" } }];
  expect(suggest(text, names, false)[0]?.search).toEqual(want);
});

test("a mistyped name does not leave the traffic", () => expect(suggest("acount", [], true)).toEqual([]));
