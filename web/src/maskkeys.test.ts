import { expect, test } from "vitest";
import { maskKeys } from "./maskkeys";

const file = (...keys: string[]): string => `{"auth/api-keys": {"keys": [${keys.map((k) => `{"roles": ["a"], "key": "${k}"}`).join()}]}, "limit": {"a": {"b": {"key": "X-Id"}}}}`;

test("keys are masked, and a changed one still differs", () => {
  expect(maskKeys([file("one", "two"), file("one", "thr\\\"ee", "${env:KEY}")])).toEqual([file("REDACTED 1", "REDACTED 2"), file("REDACTED 1", "REDACTED 3", "${env:KEY}")]);
});
