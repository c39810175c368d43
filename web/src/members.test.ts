import { expect, test } from "vitest";
import { filtersOfGroup } from "./members";

test("the filters of a group select no namesake", () => {
  const members = [
    { service: "shop", qualified_service: "blue/shop", environment: "production", group: "" },
    { service: "green/shop", qualified_service: "green/shop", environment: "production", group: "green" },
    { service: "shop", qualified_service: "green/shop", environment: "staging", group: "staging" },
  ];
  expect(members.map((m) => filtersOfGroup(members, m.group).service)).toEqual(["blue/shop", "green/shop", "shop"]);
});
