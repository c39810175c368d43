import { expect, test } from "vitest";
import { type Snapshot, withEndpoint } from "./subject";
import { headersOf, placeIn, type Tried, withExample } from "./trying";

const base = { about: undefined } as Snapshot;
const draft = '{\n  "endpoint": "/b",\n  "input_headers": []\n}\n';
const tried = (endpoint: string): Tried => ({ root: "/endpoints/1", files: { "endpoint.json": draft }, result: { revision: 1, endpoint: { name: "", path: endpoint }, example: '{"name":"n"}' } });

test("headers", () => {
  expect(headersOf("A: 1:2\n\nA:3\nconstructor: x")).toEqual({ A: ["1:2", "3"], constructor: ["x"] });
  expect(() => headersOf("A: 1\nB")).toThrow("line 2");
});

test("an endpoint takes its place in the configuration", () => {
  const config = '{"endpoints": [{"endpoint": "/a", "n": 12345678901234567891}, {"endpoint": "old"}]}';
  expect(withEndpoint(config, "GET", "/old", '{"x": "$&"}')).toEqual({ root: "/endpoints/1", config: config.replace('{"endpoint": "old"}', () => '{"x": "$&"}') });
  expect(withEndpoint(config, "GET", "", "{}").root).toBe("/endpoints/2");
});

test("a result has places and an example only in its own endpoint", () => {
  expect(placeIn(tried(""), { path: "/endpoints/1/input_headers", line: 40 })?.line).toBe(3);
  expect(placeIn(tried(""), { path: "/endpoints/10/input_headers", line: 40 })).toBeUndefined();
  expect(JSON.parse(withExample(tried("/endpoints/1"), base)?.[1] ?? "").extra_config).toEqual({ "@examples": [{ name: "n" }] });
  expect(withExample(tried("/endpoints/0"), base)).toBeUndefined();
});
