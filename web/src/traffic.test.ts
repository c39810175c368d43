import { expect, test } from "vitest";
import type { Event, TrafficList } from "./api";
import { extent, logTicks, needsLog } from "./axis";
import { csvField } from "./csv";
import { marksScope } from "./deploys";
import { iso, node, NOW, reason, traffic, trafficRow } from "./fixtures";
import type { Get } from "./need";
import { answerNeed, markedOf, questionOf } from "./question";
import { parseRoute } from "./routes";
import { restDwarfs, seriesOf } from "./series";
import { countsOf, linesOf, stepFor, stepsOf, valueOf } from "./traffic";
import { covering, trendsOf } from "./trends";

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
  const lines = linesOf(["endpoint"], { node: String, groups: false, service: String, isManaged: Boolean }, false, [row("/a", 5)], [row("/a", 2), row("/b", 3)], [row("/a", 0), row("/c", 0)]);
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

test.each([
  ["route=/parcels", [true, false, false]],
  ["backend=ledger:8080", [false, true, false]],
  ["route=/never", [true, true, true]],
  ["", [true, true, true]],
])("the chart of ?%s has the deploys of the services with that traffic", async (search, want) => {
  const get = (async (path: string) => {
    const q = parseRoute(path).query;
    const rows = q.get("route") === "/parcels" ? [trafficRow({})] : q.has("backend") ? [trafficRow({ group: "ledger" })] : [];
    return traffic(...(q.get("by") === "group" ? rows : []));
  }) as Get;
  const question = questionOf(parseRoute(`/traffic?${search}`));
  const answer = await answerNeed(question).read?.(get, NOW / 1000, undefined);
  const nodes = [node("parcels", { group: "" }), node("ledger", { group: "ledger" })];
  const { isOwn, hasSeveral } = marksScope(nodes, markedOf(question.filters, answer!));
  expect([isOwn({ groups: [""] } as Event), isOwn({ groups: ["ledger"] } as Event), hasSeveral]).toEqual(want);
});

test("a live view is read once a step, with its incidents at the same moment", async () => {
  const paths: string[] = [];
  const get = (async (path: string) => {
    paths.push(decodeURIComponent(path));
    return traffic();
  }) as Get;
  const need = answerNeed(questionOf(parseRoute("/")));
  const first = await need.read?.(get, NOW / 1000 + 2, undefined);
  expect(paths.at(-1)).toBe(`/v1/incidents?recount=true&since=${iso(NOW - 60_000)}&until=${iso(NOW)}`);
  expect(await need.read?.(get, NOW / 1000 + 7, first)).toBe(first);
  expect(await need.read?.(get, NOW / 1000 + 12, first)).not.toBe(first);
});

const [EARLY, LATE] = [iso(NOW - 60_000), iso(NOW - 30_000)];
const byNode: TrafficList = {
  ...traffic(
    trafficRow({ rest: true, time: EARLY, requests: 90 }), trafficRow({ node: "gw-10", time: EARLY, requests: 8 }),
    trafficRow({ node: "gw-2", time: EARLY, requests: 5 }), trafficRow({ node: "gw-10", time: LATE, requests: 9 }),
  ),
  step: 30, rest_keys: 12,
};

test("a node that lost its share falls to zero, and the rest comes last", () => {
  const table = traffic(trafficRow({ node: "gw-2", latency: { p50: 1, p95: 2, p99: 3 } }));
  const all = seriesOf(byNode, table, ["node"], { node: String, groups: false, service: String, isManaged: Boolean }, false);
  expect(all.map((s) => [s.name.replace(/\s/, " "), s.steps.map((step) => step.requests), s.total.requests, s.total.latency?.p95])).toEqual([
    ["gw-2", [5, 0], 5, 2], ["gw-10", [8, 9], 17, undefined], ["12 others", [90, 0], 90, undefined],
  ]);
  expect([restDwarfs(all), restDwarfs(all.slice(0, 2))]).toEqual([true, false]);
});

test("late telemetry is a gap in the trend of its node only", () => {
  const trends = trendsOf({ ...byNode, gaps: [{ node: "gw-2", since: LATE, until: iso(NOW), cause: "late" }] }, "node");
  expect(["gw-2", "gw-10"].map((node) => trends.of({ node }).map((s) => s.lacking))).toEqual([[false, true], [false, false]]);
});

test("trends are read again only for new rows, and for few", () => {
  const read = ["a", "b", "c"];
  expect(covering(read, ["b", "", "a"])).toBe(read);
  expect(covering(read, ["d"])).toEqual(["d", "a", "b", "c"]);
  expect(covering(read, Array.from({ length: 1500 }, (_, i) => `/${i}`))).toHaveLength(48);
});

test("the row of a stock gateway selects no revision, because the manager finds none of its requests by one", () => {
  const naming = { node: String, groups: true, service: String, isManaged: (group: string) => group === "eu" };
  expect(valueOf({ group: "eu" }, "revision", naming).filter).toEqual({ group: "eu", revision: "0" });
  expect(valueOf({ group: "" }, "revision", naming).filter).toEqual({ group: "-" });
});
