import { expect, test } from "vitest";
import type { Me } from "./api";
import { iso, node, NOW, overview, traffic, trafficRow } from "./fixtures";
import { answered, page, tag } from "./fixtures.render";
import { SAME_TIME, trafficHref } from "./links";
import { everPath, quotasPath } from "./resources";
import { parseRoute } from "./routes";
import { ALL_SERVICES } from "./search";
import { classify } from "./suggest";

const me = (role: Me["role"], ...rights: string[]) => ({ name: "someone", role, rights }) as Me;
const draw = (path: string, who: Me, data = {}): string => page(path, overview([node("n-1")]), NOW, who, data);

test.each(["..", "a/b", "<b>x</b>", 'a"&b=c#?+%2F', "🚀"])("the name %s stays text", (consumer) => {
  expect(parseRoute(trafficHref({ ...ALL_SERVICES, consumer }, SAME_TIME)).query.get("consumer")).toBe(consumer);
  expect(classify(`consumer:${consumer}`)).toEqual({ consumer });
  const html = draw("/consumers", me("operator"), answered("/consumers", traffic(trafficRow({ consumer }))));
  expect(html).toContain(`href="${trafficHref({ ...ALL_SERVICES, consumer }, SAME_TIME)}"`);
  expect(html).not.toContain("<b>");
});

test("requests without a consumer make the table add up", () => {
  const html = draw("/consumers", me("operator"), answered("/consumers", { ...traffic(trafficRow({ consumer: "acme", requests: 5 })), total: trafficRow({ requests: 12 }) }));
  expect(html).toMatch(/no verified consumer<\/em><\/span><\/td><td[^>]*data-value="7"/);
});

test("only those with the right see consumers", () => {
  for (const path of ["/consumers", "/consumer?name=acme", "/traffic?by=node,consumer"]) {
    expect(tag(draw(path, me("viewer", "traces:read")), "no-consumers")).not.toBe("");
    expect(tag(draw(path, me("viewer", "consumers:read")), "no-consumers")).toBe("");
  }
  expect(["edge", "core"].map((group) => tag(draw(`/traffic?group=${group}`, me("viewer", "operator@edge")), "by-consumer") !== "")).toEqual([true, false]);
});

test("operators reset quotas, and admins erase", () => {
  const data = {
    [everPath("acme")]: { total: { requests: 5 }, rows: [{ group: "edge" }] },
    [quotasPath("edge", "acme")]: { items: [{ quota: "plans", tier: "gold", unit: "day", amount: 100, used: 30, remaining: 70, refill: iso(NOW) }] },
  };
  const offers = (who: Me): string[] => ["quota-row-plans", "reset-quotas", "erase"].filter((id) => tag(draw("/consumer?name=acme&quotas=edge", who, data), id));
  expect(offers(me("viewer", "consumers:read"))).toEqual(["quota-row-plans"]);
  expect(offers(me("viewer", "operator@edge"))).toEqual(["quota-row-plans", "reset-quotas"]);
  expect(offers(me("admin"))).toEqual(["quota-row-plans", "reset-quotas", "erase"]);
});
