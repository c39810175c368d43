import { expect, test } from "vitest";
import { localText, parseAhead, parseDuration, parseEnd, parsePast } from "./timetext";

const NOW = new Date(2026, 0, 31, 10, 30, 20).getTime();
const text = (time: number | undefined) => time && localText(time);

test.each([
  ["0", 0],
  ["90s", 90],
  ["1.5h", 5400],
  ["1d12h", 129_600],
  ["2w", 1_209_600],
  ["500ms", 0.5],
])("%s is %d seconds", (typed, seconds) => {
  expect(parseDuration(typed)).toBe(seconds);
});

test.each(["", "90", "90 min", "90min", "h", "-1h", "1h 30m"])("%j is no duration", (typed) => {
  expect(parseDuration(typed)).toBeUndefined();
});

test.each([
  ["90m", "2026-01-31 09:00:20", "2026-01-31 12:00:20"],
  ["10:20", "2026-01-31 10:20:00", "2026-02-01 10:20:00"],
  ["10:30", "2026-01-31 10:30:00", "2026-01-31 10:30:00"],
  ["22:00", "2026-01-30 22:00:00", "2026-01-31 22:00:00"],
  ["yesterday", "2026-01-30 00:00:00", "2026-01-30 00:00:00"],
  ["2026-03-01", "2026-03-01 00:00:00", "2026-03-01 00:00:00"],
  ["2026-03-01 9:05", "2026-03-01 09:05:00", "2026-03-01 09:05:00"],
  ["2026-02-30", undefined, undefined],
  ["soon", undefined, undefined],
])("%s is %s in the past, and %s ahead", (typed, past, ahead) => {
  expect([text(parsePast(typed, NOW)), text(parseAhead(typed, NOW))]).toEqual([past, ahead]);
});

test("a zone in the text wins", () => {
  expect(parsePast("2026-01-31T10:20:00+01:00", NOW)).toBe(Date.UTC(2026, 0, 31, 9, 20));
});

test("a range of two times of day can end after now", () => {
  expect(text(parseEnd("10:40", parsePast("10:20", NOW) ?? 0, NOW))).toBe("2026-01-31 10:40:00");
});
