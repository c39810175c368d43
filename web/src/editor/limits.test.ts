import { expect, test } from "vitest";
import { configSums, endpointSums } from "./limits";

const limited = (block: unknown, name = "qos/ratelimit/router") => ({ endpoint: "/a", extra_config: { [name]: block } });

test("a limit per gateway is multiplied by the gateways", () => {
  expect(endpointSums(limited({ max_rate: 10 }), 3)).toEqual(["All requests: 10 per second on each of 3 nodes: 30 per second in total."]);
  expect(endpointSums(limited({ client_max_rate: 0.1, every: "10m" }), 3)).toEqual(["Each client: 0.1 every 10m on each of 3 nodes: up to 0.3 every 10m in total."]);
  expect(endpointSums(limited({ max_rate: 10 }), 1)).toEqual(["All requests: 10 per second on each gateway. Each additional gateway adds the same amount."]);
  expect(endpointSums({ backend: [{}, limited({ max_rate: 600, every: "1m" }, "qos/ratelimit/proxy")] }, 2)).toEqual(["Calls to backend 2: 600 per minute on each of 2 nodes: 1,200 per minute in total."]);
});

test("a limit for the group is not, but its limit per client is", () => {
  expect(endpointSums(limited({ max_rate: 10, client_max_rate: 1, "@scope": "group" }), 3)).toEqual([
    "All requests: 10 per second in total, divided among the gateways by demand.",
    "Each client: 1 per second on each of 3 nodes: up to 3 per second in total.",
  ]);
  expect(endpointSums(limited({ client_max_rate: 5, every: "24h" }, "qos/ratelimit/router/redis"), 3)).toEqual(["Each client: 5 per day in total, counted in Redis."]);
});

test("what is no limit has no sum", () => {
  for (const block of [undefined, null, 7, { max_rate: "10" }, { max_rate: -1 }, { max_rate: null }]) expect(endpointSums(limited(block), 3)).toEqual([]);
  expect(configSums(undefined, 3)).toEqual([]);
});

test("a configuration lists the service and each limited endpoint", () => {
  const config = { ...limited({ max_rate: 5 }, "qos/ratelimit/service"), endpoints: [{ endpoint: "/free" }, limited({ max_rate: 1 })] };
  expect(configSums(config, 2).map((p) => p.place)).toEqual(["All endpoints together", "GET /a"]);
});
