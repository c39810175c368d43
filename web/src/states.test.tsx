// The page shows the states that the manager names.

import { expect, test } from "vitest";
import type { Me, Node, RolloutStep } from "./api";
import { iso, node, NOW, overview } from "./fixtures";
import { page } from "./fixtures.render";
import { drainWords } from "./pages/node";
import { apiKeysPath, auditPath, eventsPath } from "./resources";
import { stepWords } from "./rollouts";
import { parseRoute, windowOf } from "./routes";

const admin: Me = { name: "ann", role: "admin", rights: [] } as unknown as Me;
const textOf = (html: string): string => html.replace(/<[^>]*>/g, " ").replace(/\s+/g, " ");
const view = (path: string, data: Record<string, unknown>, nodes: Node[] = [node("gw-1")]): string =>
  page(path, overview(nodes), NOW, admin, data);

test("an unavailable node is only that", () => {
  const conditions = ["unavailable", "not_ready", "draining"].map((kind) => ({
    kind,
    cause: "",
    since: iso(NOW),
    implied: true,
  }));
  const ledger = { desired: null, attempted: null, applied: null, last_good: null };
  const nodes = [node("gw-1", { phase: "unavailable", runs: "nothing", conditions, ledger })];
  for (const path of ["/nodes", "/nodes/gw-1"]) {
    const text = textOf(view(path, {}, nodes));
    expect(text).toContain("unavailable");
    expect(text).not.toMatch(/alive|draining|not ready|own file|Undrain/);
  }
});

test.each([
  ["alive", false, "Waiting for gw-1 to confirm."],
  ["resuming", true, "Waiting for gw-1 to confirm."],
  ["alive", true, "gw-1 takes traffic again."],
  ["unreachable", true, "The order is stored, and gw-1 is unreachable."],
] as const)("an order to a node that is %s", (phase, isSeenSince, want) => {
  expect(drainWords(node("gw-1", { phase }), isSeenSince)).toBe(want);
});

test("an aborted step does not bake", () => {
  const step: RolloutStep = { bake: 300, state: "baking", phase: "aborted", bake_started: iso(NOW - 60_000) };
  expect(stepWords(step, NOW)).toBe("aborted");
});

test("an expired key is listed, and cannot be revoked", () => {
  const key = { name: "acme", issued: true, revoked: false, state: "expired", expires: iso(NOW - 7200_000) };
  const html = view("/config/eu/credentials", { [apiKeysPath("eu")]: { items: [key], coverage: {} } });
  expect(textOf(html)).toMatch(/acme .* expired .* ago/);
  expect(html).not.toContain("revoke-key-acme");
});

test.each([
  ["bad", true],
  ["recovered", false],
])("a deploy that is %s", (state, canDismiss) => {
  const aftermath = { state, since: iso(NOW), text: "What has become of it." };
  const d = { id: 7, service: "shop", started: iso(NOW), detected: iso(NOW), result: "fail", aftermath };
  const html = view("/deploys/7", { "/v1/deploys/7": d });
  expect(html).toContain(aftermath.text);
  expect(html.includes('data-testid="dismiss"')).toBe(canDismiss);
});

test.each([true, false])("the manager searches the audit log, which has more: %s", (more) => {
  const record = { seq: 1, time: iso(NOW), actor: "ann", status: 200, description: "ann drained node gw-1." };
  const html = view("/audit?q=who:ann", { [auditPath("who:ann")]: { items: [record], more } });
  expect(html).toContain(record.description);
  expect(html.includes("These are the newest")).toBe(more);
  expect(html.includes('href="/v1/audit/csv?filter=who')).toBe(more);
});

test("no events are claimed before the manager has searched", () => {
  const path = "/events?q=actor:ann";
  const searched = eventsPath(windowOf(parseRoute(path)), { filter: "actor:ann" });
  expect(view(path, {})).toContain("Loading events…");
  expect(view(path, { [searched]: { items: [] } })).toContain("No events.");
});
