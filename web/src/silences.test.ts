import { expect, test } from "vitest";
import type { Silence } from "./api";
import { changeOf, type Draft, draftOf } from "./silences";

const NOW = Date.UTC(2026, 0, 31, 10);
const once: Silence = {
  id: "1",
  matchers: [{ name: "service", op: "=", value: "shop" }],
  starts_at: "2026-01-31T12:00:00.5Z",
  ends_at: "2026-01-31T14:00:00Z",
  author: "ann",
  reason: "first",
  state: "pending",
};
const weekly: Silence = {
  ...once,
  repeat: { weekdays: ["sat", "sun"], from: "02:00", until: "04:00", time_zone: "UTC" },
};

function change(s: Silence, typed: Partial<Draft>) {
  const stored = draftOf(s, "UTC");
  return changeOf(s, stored, { ...stored, ...typed }, NOW);
}

test.each([once, weekly])("rewording sends only the reason", (s) => {
  expect(change(s, { reason: "second" })).toEqual({ reason: "second" });
});

test("a longer silence is declared as planned work only if that is ticked", () => {
  expect(change(once, { duration: "2d" })).not.toHaveProperty("planned");
  expect(change(once, { duration: "2d", planned: true })).toHaveProperty("planned", true);
});

test("an emptied start is now, and leaves the end alone", () => {
  expect(change(once, { start: "" })).toEqual({ starts_at: new Date(NOW).toISOString() });
});

test("a postponed silence keeps its length", () => {
  expect(change(once, { start: "5h" })).toEqual({
    starts_at: "2026-01-31T15:00:00.000Z",
    ends_at: "2026-01-31T17:00:00.000Z",
  });
});

test("a repetition ends with a whole request, and begins with a year", () => {
  expect(change(weekly, { repeats: false })).toEqual({ matchers: once.matchers, reason: "first", duration: "2h" });
  expect(change(once, { repeats: true, weekdays: ["sun"] })).toMatchObject({ ends_at: "2027-01-31T10:00:00.000Z" });
});
