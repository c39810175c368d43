import { describe, expect, test } from "vitest";
import type { Incident } from "./api";
import { linesOfFilters, linesOfGroup, parseMatchers, presetsOfIncident, valueIn, withValue } from "./matchers";
import { filtersOfGroup, withGroups } from "./members";
import { ALL_SERVICES } from "./search";

const members = [
  { service: "shop", environment: "", group: "" },
  { service: "shop", environment: "staging", group: "shop-staging" },
  { service: "edge", environment: "", group: "edge" },
  { service: "pay", environment: "production", group: "pay" },
  { service: "pay", environment: "test", group: "pay" },
];

describe("a group is named", () => {
  test.each([
    ["", ["service=shop", "environment=-"], { service: "shop", environment: "-" }],
    ["shop-staging", ["service=shop", "environment=staging"], { service: "shop", environment: "staging" }],
    ["edge", ["service=edge"], { service: "edge" }],
    ["pay", ["group=pay"], { group: ["pay"] }],
  ])("%j, and no other", (group, lines, filters) => {
    expect(linesOfGroup(members, group)).toEqual(lines);
    expect(filtersOfGroup(members, group)).toEqual(filters);
  });
  test("by the members that the manager has selected", () => {
    expect(withGroups({ ...ALL_SERVICES, service: "shop", route: "/a" }, members.slice(0, 2))).toEqual({
      route: "/a",
      group: ["-", "shop-staging"],
    });
  });
});

describe("the matchers", () => {
  test("of a view are never wider than its filters", () => {
    const lines = (filters: Parameters<typeof linesOfFilters>[1]) => linesOfFilters(members, filters).join(" ");
    expect(lines({ method: "POST", route: "/checkout", group: "edge" })).toBe("endpoint=POST /checkout service=edge");
    expect(lines({ backend: ["a.b:80", "c"], not_environment: "staging" })).toBe(
      "backend=~a\\.b:80|c environment!=staging",
    );
    expect(lines({ route_prefix: "/admin/" })).toBe("endpoint=/admin/*");
    expect(lines({ route: "/checkout", status: "500" })).toBe("");
  });
  test("of an incident offer its endpoints only if all are listed", () => {
    const endpoints = [{ group: "edge", method: "GET", route: "/a" }];
    const incident = { id: "7", key: "incident/a", groups: ["edge"], endpoints, endpoint_count: 1 } as Incident;
    expect(presetsOfIncident(members, incident).map((p) => p.lines.join(" "))).toEqual([
      "incident_id=7",
      "service=edge endpoint=GET /a",
      "service=edge",
    ]);
    expect(presetsOfIncident(members, { ...incident, endpoint_count: 21 })).toHaveLength(2);
  });
  test.each(["~.*", '"a"', " a", "=b"])("keep the name %j as it is", (name) => {
    const text = withValue("kind=slow\nservice=old", "service", name);
    expect(valueIn(text, "service")).toBe(name);
    expect(parseMatchers(text)).toHaveLength(2);
  });
  test("get no second line from a name", () => {
    expect(parseMatchers(withValue("", "service", "a\nkind=slow"))).toEqual([
      { name: "service", op: "=~", value: "a\\nkind=slow" },
    ]);
  });
});
