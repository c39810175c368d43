import { expect, test } from "vitest";
import { parsed } from "./jsontext";
import { firstConflict, merge, resolve } from "./merge";

const KEY_CHECK = { "auth/api-keys": { roles: ["user"] } };
const LIMIT = { "qos/ratelimit/router": { max_rate: 5 } };

const endpoint = (path: string, more: object = {}): object => ({
  endpoint: path,
  backend: [{ url_pattern: path }],
  ...more,
});
const file = (...endpoints: object[]): object => ({ version: 3, endpoints });

/** Merges values in some layout, and returns the results of always choosing one side. */
function outcomes(sides: readonly object[], indent: number): { conflicts: number; mine: unknown; theirs: unknown } {
  const [base = "", mine = "", theirs = ""] = sides.map((side) => `${JSON.stringify(side, null, indent)}\n`);
  const merged = merge(base, mine, theirs, "revision 2");
  const settle = (text: string, side: "mine" | "theirs"): unknown =>
    firstConflict(text) < 0 ? parsed(text) : settle(resolve(text, side), side);
  return {
    conflicts: merged.split("=======").length - 1,
    mine: settle(merged, "mine"),
    theirs: settle(merged, "theirs"),
  };
}

const CASES: Record<string, { sides: object[]; mine: object; theirs?: object }> = {
  "a timeout by both, and their key check": {
    sides: [
      endpoint("/a"),
      endpoint("/a", { timeout: "1s" }),
      endpoint("/a", { timeout: "2s", extra_config: KEY_CHECK }),
    ],
    mine: endpoint("/a", { timeout: "1s", extra_config: KEY_CHECK }),
    theirs: endpoint("/a", { timeout: "2s", extra_config: KEY_CHECK }),
  },
  "the same in a file to which both add": {
    sides: [
      file(endpoint("/a")),
      file(endpoint("/a", { timeout: "1s" }), endpoint("/mine")),
      file(endpoint("/theirs"), endpoint("/a", { timeout: "2s", extra_config: KEY_CHECK })),
    ],
    mine: file(endpoint("/theirs"), endpoint("/a", { timeout: "1s", extra_config: KEY_CHECK }), endpoint("/mine")),
    theirs: file(endpoint("/theirs"), endpoint("/a", { timeout: "2s", extra_config: KEY_CHECK }), endpoint("/mine")),
  },
  "my removal of the last block, and their new one": {
    sides: [
      endpoint("/a", { extra_config: LIMIT }),
      endpoint("/a"),
      endpoint("/a", { extra_config: { ...LIMIT, ...KEY_CHECK } }),
    ],
    mine: endpoint("/a", { extra_config: KEY_CHECK }),
  },
  "the last two keys of a check, one by each": {
    sides: [{ check: { a: 1, b: 2 } }, { check: { b: 2 } }, { check: { a: 1 } }],
    mine: { check: {} },
  },
  "my new path of a backend, and their new host": {
    sides: [
      { backend: [{ url_pattern: "/1" }] },
      { backend: [{ url_pattern: "/2" }] },
      { backend: [{ url_pattern: "/1", host: ["h"] }] },
    ],
    mine: { backend: [{ url_pattern: "/2", host: ["h"] }] },
  },
  "my removal of an endpoint that they change": {
    sides: [
      file(endpoint("/a"), endpoint("/b")),
      file(endpoint("/a")),
      file(endpoint("/a", { timeout: "2s" }), endpoint("/b", { timeout: "2s" })),
    ],
    mine: file(endpoint("/a", { timeout: "2s" })),
    theirs: file(endpoint("/a", { timeout: "2s" }), endpoint("/b", { timeout: "2s" })),
  },
  "one key that both add in different places": {
    sides: [
      { a: 1, b: 2, c: 3 },
      { timeout: "1s", a: 1, b: 2, c: 3 },
      { a: 1, b: 2, timeout: "2s", c: 3 },
    ],
    mine: { timeout: "1s", a: 1, b: 2, c: 3 },
    theirs: { timeout: "2s", a: 1, b: 2, c: 3 },
  },
  "other hosts by both": {
    sides: [{ host: ["a"] }, { host: ["b"] }, { host: ["c"] }],
    mine: { host: ["b"] },
    theirs: { host: ["c"] },
  },
};

for (const [name, { sides, mine, theirs }] of Object.entries(CASES)) {
  test.each([2, 0])(`a merge conflicts only in what both have changed: ${name}, indented by %i`, (indent) => {
    const got = outcomes(sides, indent);
    expect([got.mine, got.theirs, got.conflicts > 0]).toEqual([mine, theirs ?? mine, theirs !== undefined]);
  });
}
