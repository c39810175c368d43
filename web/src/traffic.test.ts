import { expect, test } from "vitest";
import type { TrafficList } from "./api";
import { extent, logTicks, needsLog } from "./axis";
import { csvField } from "./csv";
import { iso, NOW, reason, traffic, trafficRow } from "./fixtures";
import type { Get } from "./need";
import { answerNeed, questionOf } from "./question";
import { parseRoute } from "./routes";
import { countsOf, linesOf, stepFor, stepsOf } from "./traffic";

test("the kinds add up, and a call that a breaker stopped is none", () => {
  const row = trafficRow({ requests: 100, reasons: [reason("dns", 5), reason("breaker_open", 7), reason("role", 3, { kind: "rejected" })] });
  expect(countsOf(row)).toMatchObject({ served: 85, rejected: 3, failed: 12 });
  expect(countsOf(row, true)).toMatchObject({ served: 92, rejected: 3, failed: 5 });
});

test("a chart has every step, and marks those that are cut or still to be reported", () => {
  const list = { ...traffic(trafficRow({ time: iso(NOW - 100_000), requests: 4 }), trafficRow({ time: iso(NOW - 60_000), requests: 9 })), since: iso(NOW - 100_000), step: 30 };
  const steps = (more: Partial<TrafficList>) => stepsOf({ ...list, ...more }).map((s) => `${s.to - s.from}s:${s.requests}${s.partial ? "?" : ""}`).join(" ");
  expect(steps({})).toBe("10s:4? 30s:0 30s:9 30s:0");
  expect(steps({ reported_until: iso(NOW - 10_000) })).toBe("10s:4? 30s:0 30s:9 30s:0?");
  expect(steps({ incomplete_since: iso(NOW - 60_000) })).toBe("10s:4? 30s:0 30s:9? 30s:0?");
  expect([300, 900, 86_400, 396 * 86_400].map((seconds) => stepFor(seconds))).toEqual([10, 10, 900, 86_400]);
});

test("a comparison keeps what has vanished, and what was never called", () => {
  const row = (route: string, requests: number) => trafficRow({ method: "GET", route, requests });
  const lines = linesOf(["endpoint"], { node: String, groups: false }, false, [row("/a", 5)], [row("/a", 2), row("/b", 3)], [row("/a", 0), row("/c", 0)]);
  expect(lines.map((l) => [l.values[0]?.name, l.requests, l.before.requests])).toEqual([["GET /a", 5, 2], ["GET /b", 0, 3], ["GET /c", 0, 0]]);
});

test("chart and table get one range, although a step ends between their calls", async () => {
  let now = NOW;
  const get = (async (path: string) => {
    const q = parseRoute(path).query;
    now += 10_000;
    return { ...traffic(), ...(q.has("until") ? { since: q.get("since"), until: q.get("until") } : { since: iso(now - 900_000), until: iso(now) }) };
  }) as Get;
  const answer = await answerNeed(questionOf(parseRoute("/traffic?compare=1d"))).read?.(get, NOW / 1000, undefined);
  expect([answer?.course.until, answer?.tables[0]?.until, answer?.before?.tables[0]?.until]).toEqual([NOW + 10_000, NOW + 10_000, NOW + 10_000 - 86_400_000].map(iso));
});

test("a field of an export stays one text", () => {
  expect(["GET /a", 'a,"b"', "=1+1", "@x", "-12", "a\nb"].map(csvField)).toEqual(["GET /a", '"a,""b"""', "'=1+1", "'@x", "-12", '"a\nb"']);
});

test("an axis is logarithmic beyond a decade", () => {
  expect([[0, 0.01, null, 0.05], [0.01, 0.5], []].map((column) => needsLog(extent([column])))).toEqual([false, true, false]);
  expect([logTicks(0.01, 0.1), logTicks(0.001, 10)]).toEqual([[0.01, 0.02, 0.05, 0.1], [0.001, 0.01, 0.1, 1, 10]]);
});
