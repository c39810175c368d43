import { expect, test } from "vitest";
import { merged } from "./merge";

const base = { severity: "", zone: "UTC", services: { mode: "only", only: ["shop", "blog"] } };

test("an untouched field takes the other change, and a touched one keeps what was typed", () => {
  const theirs = { ...base, severity: "warning", zone: "Asia/Tokyo" };
  expect(merged(base, { ...base, severity: "critical" }, theirs)).toEqual({ ...theirs, severity: "critical" });
});

test("a list gets the additions and the removals of both", () => {
  const listing = (...only: string[]) => ({ ...base, services: { mode: "only", only } });
  expect(merged(base, listing("shop", "mine"), listing("shop", "blog", "theirs"))).toEqual(
    listing("shop", "theirs", "mine"),
  );
});
