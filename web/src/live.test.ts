import { expect, test } from "vitest";
import { pauseAfter } from "./live";

test("slow readings pause longer, up to a minute", () => {
  expect([10, 1000, 30_000].map((took) => pauseAfter(took, 5000))).toEqual([5000, 20_000, 60_000]);
});
