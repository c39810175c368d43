import { renderToString } from "preact-render-to-string";
import { expect, test } from "vitest";
import type { Availability, Me } from "./api";
import { availabilityPath, rangeOf, trialPath } from "./availability";
import { NOW } from "./fixtures";
import { membersPath } from "./members";
import { ObjectivesPage } from "./pages/objectives";
import { objectiveHref } from "./routes";
import { Store } from "./store";

const iso = (year: number, month: number, day: number): string => new Date(year, month - 1, day).toISOString();
const textOf = (html: string): string => html.replaceAll(/<[^>]*>/g, " ").replaceAll(/\s+/g, " ");

function page(path: string, role: Me["role"], data: Record<string, unknown>): string {
  const store = new Store(path, NOW);
  store.set({ me: { name: "ann", role, rights: [] } });
  for (const [p, body] of Object.entries(data)) store.takeData(p, { state: "ready", body, problem: "", status: 200 });
  Object.assign(globalThis, { matchMedia: () => ({ matches: false }) });
  return renderToString(<ObjectivesPage store={store} />);
}

test("a range is a local month, or whole local days", () => {
  const range = (query: string) => Object.values(rangeOf(new URLSearchParams(query), new Date(2026, 11, 15).getTime()));
  expect(range("")).toEqual([iso(2026, 12, 1), iso(2027, 1, 1)]);
  expect(range("month=2026-02")).toEqual([iso(2026, 2, 1), iso(2026, 3, 1)]);
  expect(range("month=soon")).toEqual(range(""));
  expect(range("month=2026-02&since=2026-03-05&until=2026-03-31")).toEqual([iso(2026, 3, 5), iso(2026, 4, 1)]);
});

test("the availability has its unreported time and the backends' 4xx beside it", () => {
  const shop: Availability = {
    group: "",
    service: "<b>shop",
    since: iso(2026, 11, 1),
    until: iso(2026, 12, 1),
    final: true,
    requests: 1_000_000,
    failed: 1001,
    good: 0.998_999,
    unreported_seconds: 7200,
    caveats: { backend_4xx: 1, unreported_estimated: true },
    incidents: [{ id: "7", title: "Failed requests", since: iso(2026, 11, 3), bad: 900, spent: 0.9 }],
  };
  const path = availabilityPath(new URLSearchParams(), Date.now());
  const text = textOf(page("/objectives", "viewer", { [path]: { items: [shop] } }));
  expect(text).toContain("&lt;b>shop 99.899 % about 2 h");
  expect(text).toContain("1 had a backend's 4xx that the gateway turned into 500. If those counted as good, 99.9 %");
  expect(text).toMatch(/Failed requests .* 900 90 %/);
});

test("only an operator can save, and only what was tried", () => {
  const query = "target=99.9&days=30";
  const trial = { group: "", name: "service", requests: 1000, failed: 2, slow: 0, left: -1, unreported_seconds: 0 };
  const data = {
    [membersPath()]: { items: [{ service: "shop", environment: "", group: "" }] },
    [trialPath(new URLSearchParams(query)) ?? ""]: trial,
  };
  const view = (search: string, role: Me["role"]) => page(`/objectives?${search}`, role, data);
  expect(textOf(view(query, "viewer"))).toContain("would have spent 200 % of its budget");
  expect(view(query, "operator")).toContain("save-objective");
  expect(view(query, "viewer") + view("", "operator")).not.toContain("save-objective");
  expect(objectiveHref(trial)).toBe("/objective?unnamed=true&name=service");
});
