import { describe, expect, test } from "vitest";
import type { Comparison, Diff, Rollout, RolloutStep } from "./api";
import { iso, node, NOW } from "./fixtures";
import { byBadness, dotsOf, evalue, isPlainWayBack, nextWords, promoteLabel, question, reach, share, spread, stepSize, stepWords, touched } from "./rollouts";

const step = (over: Partial<RolloutStep>): RolloutStep => ({ bake: 120, state: "waiting", ...over });
const rollout = (over: Partial<Rollout>): Rollout => ({
  id: "r1", group: "default", from: 41, to: 42, strategy: "steps", state: "running", started: iso(NOW - 60_000), confirmed: ["a"], pending: [], step: 0,
  steps: [step({ nodes: 1, state: "baking", added: ["a"], bake_started: iso(NOW - 30_000) }), step({ percent: 50 }), step({ percent: 100 })], ...over,
});

test("sizes of steps", () => {
  expect(stepSize({ nodes: 1, bake: 0 })).toBe("1 gateway");
  expect(stepSize({ percent: 10, bake: 0 })).toBe("10\u00a0%");
  expect(stepSize({ percent: 100, bake: 0 })).toBe("all gateways");
  expect([reach({ percent: 10, bake: 0 }, 30), reach({ percent: 10, bake: 0 }, 31), reach({ percent: 1, bake: 0 }, 5), reach({ nodes: 9, bake: 0 }, 5)]).toEqual([3, 4, 1, 5]);
});

describe("what comes next", () => {
  test.each<[string, Rollout, string]>([
    ["baking", rollout({}), "The gate decides in 1\u00a0min at the earliest; when it passes, the rollout continues to 50\u00a0%."],
    ["asking", rollout({ steps: [step({ nodes: 1, state: "asking" }), step({ percent: 100 })] }), "The gate needs more traffic or your decision. If you promote it, the rollout continues to all gateways."],
    ["the last step", rollout({ step: 2, steps: [step({}), step({}), step({ percent: 100, state: "baking", bake_started: iso(NOW - 200_000) })] }), "The gate is waiting for more data; when it passes, the rollout is complete."],
    ["rolling", rollout({ steps: [step({ nodes: 1, state: "rolling", bake: 0 }), step({ percent: 100 })] }), "Gateways apply the revision; then the rollout continues to all gateways."],
    ["rolling back", rollout({ state: "rolling_back" }), "The updated gateways are rolling back to revision 41."],
    ["all at once", rollout({ strategy: "all", steps: [], pending: ["b", "c"] }), "It completes when 2 more gateways have responded."],
    ["over", rollout({ state: "completed" }), ""],
  ])("%s", (_name, r, want) => expect(nextWords(r, NOW)).toBe(want));
  test("buttons say what they do", () => {
    expect(promoteLabel(rollout({}))).toBe("Promote to 50\u00a0%");
    expect(promoteLabel(rollout({ step: 2 }))).toBe("Promote and complete");
    expect(touched(rollout({ confirmed: ["a", "b"], pending: ["b", "c"] }))).toBe(3);
  });
  test("a step's words", () => {
    expect(stepWords(step({ state: "baking", bake_started: iso(NOW - 100_000) }), NOW)).toBe("baking, 20\u00a0s left");
    expect(stepWords(step({ state: "passed", promoted_by: "admin" }), NOW)).toBe("promoted by admin");
  });
});

test("gateways as dots", () => {
  const r = rollout({ confirmed: ["a", "b"], pending: ["c"], refused: { d: "no such plugin" }, returned: ["b"] });
  expect(dotsOf(r).map((d) => `${d.node} ${d.state}`)).toEqual(["a confirmed", "b returned", "c pending", "d refused"]);
  expect(dotsOf(r, step({ added: ["d", "e"] }))).toEqual([{ node: "d", state: "refused", reason: "no such plugin" }, { node: "e", state: "waiting" }]);
});

test("comparisons", () => {
  const c = (what: string, over: Partial<Comparison>): Comparison => ({ what, canary_query: "", control_query: "", canary: { requests: 100, bad: 3 }, control: { requests: 0, bad: 0 }, evidence: 1, needed: 100, result: "pass", ...over });
  const list = [c("errors", {}), c("client_errors_404", { result: "fail" }), c("slower_than_p99", { evidence: 50, threshold: 0.5 }), c("x", { result: "inconclusive" })];
  expect(byBadness(list).map(question)).toEqual(["404 answers", "x", "slower than the control's p99 (500\u00a0ms)", "failed requests"]);
  expect([share(list[0]?.canary), share(list[0]?.control)]).toEqual(["3\u00a0% (3 of 100)", "no requests"]);
  expect([evalue(0.0737), evalue(971.4), evalue(50_000), evalue(3.2e7), evalue(Infinity)]).toEqual(["0.0737", "971", "50,000", "10⁷", "∞"]);
});

test("which revision how many gateways run", () => {
  const on = (id: string, number: number) => node(id, { runs: "revision", ledger: { desired: null, attempted: null, applied: { number, sha256: "x", time: iso(NOW) }, last_good: null } });
  const nodes = [on("a", 1), on("b", 2), on("c", 2), node("d", { group: "eu" }), node("e", { runs: "nothing" }), node("f", { runs: "own_file" })];
  expect(spread(nodes, "default").map((s) => s.text)).toEqual(["2 gateways on revision 2", "1 gateway on revision 1", "1 gateway on own file", "1 gateway unavailable"]);
});

test("a way back whose diff is shown needs no preview", () => {
  const diff = {} as Diff;
  expect(isPlainWayBack(1, 1, undefined, diff)).toBe(true);
  expect(isPlainWayBack(3, 1, undefined, diff)).toBe(false);
  expect(isPlainWayBack(1, 1, undefined, undefined)).toBe(false);
  expect(isPlainWayBack(1, 1, {} as Rollout, diff)).toBe(false);
});
