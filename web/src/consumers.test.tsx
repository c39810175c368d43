import { expect, test } from "vitest";
import type { ConsumerList, ConsumerRow, Me } from "./api";
import { courseOf, courseStep } from "./consumers";
import { iso, NOW, overview } from "./fixtures";
import { page, tag } from "./fixtures.render";
import { consumerPaths, consumersPath, quotasPath } from "./resources";
import { consumerHref, parseRoute, parseWindow } from "./routes";
import { classify } from "./search";

const usage = { requests: 5, failures: 0, reasons: [], latency: null };
const row = (more: Partial<ConsumerRow>): ConsumerRow => ({ ...usage, last_request: iso(NOW), ...more });
const list = (rows: ConsumerRow[], more: Partial<ConsumerList> = {}): ConsumerList =>
  ({ since: iso(NOW - 25_000), until: iso(NOW), final: false, total: usage, consumers: rows.length, failing: 0, new: 0, rows, more: 0, ...more });
const me = (role: Me["role"], ...rights: string[]) => ({ name: "someone", role, rights }) as Me;
const draw = (path: string, who: Me, data = {}): string => page(path, overview([], []), NOW, who, data);
const NO_QUERY = new URLSearchParams();

test.each(["..", "a/b", "<b>x</b>", 'a"&b=c#?+%2F', "🚀"])("the name %s stays text", (consumer) => {
  expect(parseRoute(consumerHref(consumer)).query.get("name")).toBe(consumer);
  expect(classify(`consumer:${consumer}`)).toEqual({ consumer });
  const html = draw("/consumers", me("operator"), { [consumersPath(NO_QUERY)]: list([row({ consumer })]) });
  expect(html).toContain(`href="${consumerHref(consumer)}"`);
  expect(html).not.toContain("<b>");
});

test("only those with the right see consumers", () => {
  for (const path of ["/consumers", "/consumer?name=acme", "/endpoint?method=GET&route=/a"]) {
    expect(tag(draw(path, me("viewer", "traces:read")), "no-consumers")).not.toBe("");
    expect(tag(draw(path, me("viewer", "consumers:read")), "no-consumers")).toBe("");
  }
  expect(tag(draw("/endpoint?method=GET&route=/a&group=core", me("viewer", "operator@edge")), "no-consumers")).not.toBe("");
});

test("operators reset quotas, and admins erase", () => {
  const data = {
    [consumerPaths("acme", parseWindow(NO_QUERY)).ever]: list([row({ group: "edge" })]),
    [quotasPath("edge", "acme")]: { items: [{ quota: "plans", tier: "gold", unit: "day", amount: 100, used: 30, remaining: 70, refill: iso(NOW) }] },
  };
  const offers = (who: Me): string[] => ["quota-row-plans", "reset-quotas", "erase"].filter((id) => tag(draw("/consumer?name=acme&quotas=edge", who, data), id));
  expect(offers(me("viewer", "consumers:read"))).toEqual(["quota-row-plans"]);
  expect(offers(me("viewer", "operator@edge"))).toEqual(["quota-row-plans", "reset-quotas"]);
  expect(offers(me("admin"))).toEqual(["quota-row-plans", "reset-quotas", "erase"]);
});

test("incomplete counts and cut lists are marked", () => {
  const marks = (l: ConsumerList): string[] => ["incomplete", "more"].filter((id) => tag(draw("/consumers", me("admin"), { [consumersPath(NO_QUERY)]: l }), id));
  expect(marks(list([]))).toEqual([]);
  expect(marks(list([], { incomplete_since: iso(NOW), more: 9800 }))).toEqual(["incomplete", "more"]);
});

test("a course has each step, also without requests", () => {
  const points = courseOf(list([row({ time: iso(NOW - 20_000) })], { step: 10 }));
  expect(points.map((p) => [Math.round(p.time - NOW / 1000) + 25, p.row?.requests ?? 0])).toEqual([[0, 0], [5, 0], [5, 5], [15, 5], [15, 0], [25, 0]]);
  expect(courseOf(list([row({ time: iso(NOW - 30_000) })], { step: 10 }))[0]?.row?.requests).toBe(5);
  expect([300, 86_400, 400 * 86_400].map((seconds) => courseStep({ kind: "live", seconds }))).toEqual([10, 900, 4 * 86_400]);
});
