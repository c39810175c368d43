import { expect, test } from "vitest";
import { quantile } from "./latency";

test.each([
  [{ p95: 0.00953, p95_range: { max: 0.01 } }, "under 10 ms"],
  [{ p95: 9.25, p95_range: { min: 5, max: 10 } }, "5 to 10 s"],
  [{ p95: 10.1, p95_range: { min: 10 } }, "over 10 s"],
  [{ p95: 0.12, p99_range: { min: 10 } }, "120 ms"],
])("the p95 of %j reads %s", (latency, want) => {
  expect(quantile(latency, "p95").replaceAll(/\s/g, " ")).toBe(want);
});
