import { renderToString } from "preact-render-to-string";
import { expect, test } from "vitest";
import type { Availability, Me } from "./api";
import { availabilityPath, periodPath, rangeOf, trialPath } from "./availability";
import { NOW } from "./fixtures";
import { objectiveHref } from "./links";
import { membersPath } from "./members";
import { ObjectivesPage } from "./pages/objectives";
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
  expect(range("month=2026-02&first=2026-03-05&last=2026-03-31")).toEqual([iso(2026, 3, 5), iso(2026, 4, 1)]);
});

test.each([
  ["last=2026-03-05", "Choose the first day too."],
  ["first=2026-03-06&last=2026-03-05", "Choose a day that is not before the first."],
])("the range %s gets a hint, and is not sent", (query, hint) => {
  expect(textOf(page(`/objectives?${query}`, "viewer", {}))).toContain(hint);
  expect(availabilityPath(new URLSearchParams(query), Date.now())).not.toContain("until=2026-03");
});

test("a window of 0 days is an error", () => {
  expect(textOf(page("/objectives?window=0d", "operator", {}))).toContain("Enter whole hours from 1h to 90d.");
  expect(trialPath(new URLSearchParams("target=99&window=0d"))).toBeUndefined();
});

test.each([
  ["", "shop (staging)"],
  ["environment=production", "shop (production)"],
  ["environment=production&target=99", "shop (staging)"],
  ["environment=staging&of=shop-production", "shop (production)"],
])("the form of an objective at ?%s is that of %s", (search, want) => {
  const member = (environment: string, group: string) => ({
    environment,
    group,
    display_name: `shop (${environment})`,
  });
  const production = member("production", "shop-production");
  const staging = member("staging", "");
  const data = {
    [membersPath()]: { items: [production, staging] },
    [membersPath({ environment: "production" })]: { items: [production] },
    [membersPath({ environment: "staging" })]: { items: [staging] },
  };
  const html = page(`/objectives?${search}`, "operator", data);
  expect(/data-testid="objective-of".*?<option[^>]* selected[^>]*>([^<]*)/.exec(html)?.[1]).toBe(want);
});

test("the availability has its outage, its unreported time and the backends' 4xx beside it", () => {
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
    outage: { seconds: 3725, planned_seconds: 60, silent_seconds: 0 },
    uncounted: 362,
    planned_failed: 1,
    good_unplanned: 0.999,
    worst: [
      {
        id: "7",
        title: "Failed requests",
        since: iso(2026, 11, 3),
        outage: { seconds: 3725, planned_seconds: 60, silent_seconds: 0 },
        failed: 900,
        planned_failed: 1,
        uncounted: 362,
      },
    ],
    days: [{ date: "2026-11-03", since: iso(2026, 11, 3), until: iso(2026, 11, 4), requests: 1000, failed: 900 }],
  };
  const path = availabilityPath(new URLSearchParams(), Date.now());
  const html = page("/objectives", "viewer", { [path]: { items: [shop] } });
  const text = textOf(html);
  expect(text).toContain("Nov 1, 2026 up to and including Nov 30, 2026");
  expect(text).toContain("&lt;b>shop 99.899 % about 1 h 2 min 5 s 99.899 % about 1 h 1 min 5 s about 2 h");
  expect(html).toContain('data-value="1000000"');
  expect(html).toContain(`/incidents?group=-&amp;from=${Date.parse(iso(2026, 11, 3)) / 1000}`);
  expect(text).toContain("1 had a backend's 4xx that the gateway turned into 500. If those counted as good, 99.9 %");
  expect(text).toMatch(/Failed requests .* 5 s \(1 min planned\) 900 362/);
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

test("the objectives follow the month", () => {
  const query = new URLSearchParams("month=2020-02");
  const counts = { group: "", name: "service", service: "shop", in_manager: true, target: 99, failed: 0, slow: 0 };
  const outage = { seconds: 90, planned_seconds: 0, silent_seconds: 0 };
  const data = {
    [periodPath(query, Date.now())]: { items: [{ ...counts, state: "met", requests: 500, left: 1, outage }] },
    "/v1/objectives": { items: [{ ...counts, state: "missed", requests: 437, left: -1 }] },
  };
  const text = textOf(page(`/objectives?${query}`, "viewer", data));
  expect(text).toContain("shop 99 % met about 1 min 30 s");
  expect(text).not.toMatch(/missed|437/);
});
