// What the rate limits of a configuration add up to over the nodes of its group.

import { exact } from "../format";
import { blockPath, nameOf } from "./endpoint";
import { valueAt } from "./jsontext";

const PERIODS: Record<string, string> = { "1s": "per second", "1m": "per minute", "1h": "per hour", "24h": "per day" };

const amount = (n: number): string => (Number.isInteger(n) ? exact(n) : String(Number(n.toPrecision(4))));

/** One sentence for each rate of a block. all and each begin the sentences about max_rate and client_max_rate. */
function sums(block: unknown, nodes: number, onRedis: boolean, all: string, each: string): string[] {
  const every = String(valueAt(block, ["every"]) || "1s");
  const per = (n: number): string => `${amount(n)} ${PERIODS[every] ?? `every ${every}`}`;
  return (["max_rate", "client_max_rate"] as const).flatMap((key) => {
    const rate = valueAt(block, [key]);
    if (typeof rate !== "number" || rate <= 0) return [];
    const who = key === "max_rate" ? all : each;
    if (onRedis) return `${who}: ${per(rate)} in total, counted in Redis.`;
    if (key === "max_rate" && valueAt(block, ["@scope"]) === "group") return `${who}: ${per(rate)} in total, divided among the gateways by demand.`;
    if (nodes <= 1) return `${who}: ${per(rate)} on each gateway. Each additional gateway adds the same amount.`;
    return `${who}: ${per(rate)} on each of ${exact(nodes)} nodes: ${key === "max_rate" ? "" : "up to "}${per(rate * nodes)} in total.`;
  });
}

const blockSums = (owner: unknown, local: unknown, redis: string, nodes: number): string[] => [
  ...sums(local, nodes, false, "All requests", "Each client"),
  ...sums(valueAt(owner, ["extra_config", redis]), nodes, true, "All requests", "Each client"),
];

const listAt = (owner: unknown, key: string): unknown[] => [valueAt(owner, [key]) ?? []].flat();

/** The sums of the limits of an endpoint and its backends. */
export function endpointSums(endpoint: unknown, nodes: number): string[] {
  return [
    ...blockSums(endpoint, valueAt(endpoint, blockPath(endpoint, "qos/ratelimit/router")), "qos/ratelimit/router/redis", nodes),
    ...listAt(endpoint, "backend").flatMap((b, i) => sums(valueAt(b, blockPath(b, "qos/ratelimit/proxy")), nodes, false, `Calls to backend ${i + 1}`, "")),
  ];
}

/** The sums of all limits of a configuration, by their place. */
export function configSums(config: unknown, nodes: number): { place: string; sums: string[] }[] {
  return [
    { place: "All endpoints together", sums: blockSums(config, valueAt(config, ["extra_config", "qos/ratelimit/service"]), "qos/ratelimit/service/redis", nodes) },
    ...listAt(config, "endpoints").map((e) => ({ place: `${nameOf(e).method} ${nameOf(e).path}`, sums: endpointSums(e, nodes) })),
  ].filter((p) => p.sums.length > 0);
}
