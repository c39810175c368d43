import { expect, test } from "vitest";
import { withoutPrefix, withPrefix } from "./prefix";

test.each([
  ["/", "/ops/"],
  ["/nodes?w=1h", "/ops/nodes?w=1h"],
  ["/ops/nodes", "/ops/nodes"],
  ["/ops?w=1h", "/ops/?w=1h"],
  ["/opsx", "/ops/opsx"],
  ["?w=1h", "?w=1h"],
  ["#main", "#main"],
  ["//grafana.example/d", "//grafana.example/d"],
  ["https://grafana.example/d", "https://grafana.example/d"],
])("the address of %s is %s", (path, address) => {
  expect(withPrefix(path, "/ops")).toBe(address);
  expect(withPrefix(path, "")).toBe(path);
});

test("only whole segments are a prefix", () => {
  const paths = ["/ops", "/ops/", "/ops/nodes", "/opsx/nodes"];
  expect(paths.map((path) => withoutPrefix(path, "/ops"))).toEqual(["/", "/", "/nodes", "/opsx/nodes"]);
});
