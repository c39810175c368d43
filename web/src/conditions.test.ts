import { expect, test } from "vitest";
import { conditionOf, typedOf } from "./conditions";

const typed = (measure: string, value: string, window = "5m") => ({
  measure,
  of: "",
  comparison: "above",
  value,
  window,
});

test.each([
  ["p95", "1s", 1],
  ["p95", "350 ms", 0.35],
  ["p95", "1,5s", 1.5],
  ["p95", "1", undefined],
  ["share", "7%", 0.07],
  ["share", "0.5", 0.005],
  ["share", "99.95%", 0.9995],
  ["share", "12.25%", 0.1225],
  ["requests", "0", 0],
  ["requests", "1,000", undefined],
])("%s above %s is %s", (measure, text, want) => {
  const condition = conditionOf(typed(measure, text));
  expect(condition?.value).toBe(want);
  if (condition) expect(conditionOf(typedOf(condition))).toEqual(condition);
});

test("a window needs its unit", () => {
  expect(["5", "5 min", "1d"].map((w) => conditionOf(typed("requests", "1", w))?.window)).toEqual([
    undefined,
    300,
    86_400,
  ]);
});
