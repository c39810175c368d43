// A search in the terms of the Jaeger API.

import { type Condition, type Search, splitBackend } from "./search";
import { plurals, singles } from "./terms";

/** A search as the attributes of one span, and the conditions that no attribute stands for. The manager reads environment and group itself. */
export function spanTags(search: Search): { tags: Record<string, string>; ignored: Condition[] } {
  const s = singles(search);
  const { address, port } = splitBackend(s.backend ?? "");
  const ignored = [...plurals(search).filter((key) => key !== "environment"), ...(["program", "incident", "harm", "episode", "kind", "result", "call_result", "failed"] as const).filter((key) => s[key] && (s[key] !== "failed" || key === "harm"))];
  const tags = Object.entries({
    "http.request.header.x-request-id": s.request_id && JSON.stringify([s.request_id]), "client.address": s.client, "url.path": s.path, "http.route": s.route,
    "http.request.method": s.method, "http.response.status_code": s.status, error: [s.kind, s.result, s.call_result].includes("failed") && "true",
    "binnacle.consumer": s.consumer, "binnacle.reason": s.reason, "binnacle.slow": s.slow, "binnacle.revision": s.revision,
    "service.instance.id": s.node, "server.address": address, "server.port": port,
  }).filter(([, value]) => value);
  const typed = [...(s.tags ?? "").matchAll(/([^\s=]+)=("[^"]*"|\S*)/g)].map((m) => [m[1], m[2]?.replaceAll('"', "")]);
  return { tags: Object.fromEntries([...tags, ...typed]), ignored };
}
