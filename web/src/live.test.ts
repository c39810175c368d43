import { expect, test } from "vitest";
import { pauseAfter } from "./live";

test("slow readings pause longer, up to a minute", () => {
  expect([10, 1000, 30_000].map((took) => pauseAfter(took, 5000))).toEqual([5000, 20_000, 60_000]);
});

test("readings of a large fleet pause longer, up to a minute", () => {
  expect([25, 150, 5000].map((nodes) => pauseAfter(10, 5000, nodes))).toEqual([5000, 30_000, 60_000]);
});
