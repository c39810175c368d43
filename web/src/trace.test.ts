import { describe, expect, test } from "vitest";
import type { JaegerSpan, JaegerTrace } from "./jaeger";
import { causeOf, drawn, errorOf, viewTrace } from "./trace";

const span = (spanID: string, parent: string, startTime: number, duration: number, tags: JaegerSpan["tags"] = []): JaegerSpan => ({
  spanID, operationName: spanID, startTime, duration, tags, processID: "p1", references: parent === "" ? [] : [{ refType: "CHILD_OF", traceID: "t", spanID: parent }],
});
const trace = (...spans: JaegerSpan[]): JaegerTrace => ({ traceID: "t", spans, processes: { p1: { serviceName: "gw", tags: [] } } });

describe("the waterfall", () => {
  test("each span below its parent, by start", () => {
    const v = viewTrace(trace(span("c2", "root", 30, 5), span("root", "", 10, 100), span("c1", "root", 20, 5), span("g", "c1", 21, 2)));
    expect(v.rows.map((r) => `${"-".repeat(r.depth)}${r.span.spanID}`)).toEqual(["root", "-c1", "--g", "-c2"]);
    expect([v.start, v.duration, v.name, v.service, v.orphans]).toEqual([10, 100, "root", "gw", 0]);
  });
  test("the first span with a route names the trace", () => {
    const route: JaegerSpan["tags"] = [{ key: "http.route", type: "string", value: "/a" }];
    expect(viewTrace(trace(span("GET", "", 0, 9), span("backend", "GET /a", 2, 1, route), span("GET /a", "GET", 1, 5, route))).name).toBe("GET /a");
  });
  test("a parent that is not there makes a root, and is said", () => {
    const v = viewTrace(trace(span("a", "elsewhere", 10, 5)));
    expect([v.rows.length, v.rows[0]?.depth, v.orphans]).toEqual([1, 0, 1]);
  });
  test("failures, by tag, status code or HTTP status", () => {
    const v = viewTrace(trace(
      span("a", "", 0, 1, [{ key: "error", type: "bool", value: true }]), span("b", "", 1, 1, [{ key: "http.response.status_code", type: "int64", value: 503 }]),
      span("c", "", 2, 1, [{ key: "otel.status_code", type: "string", value: "ERROR" }]), span("d", "", 3, 1, [{ key: "http.response.status_code", type: "int64", value: 404 }]),
    ));
    expect(v.rows.filter((r) => r.failed).map((r) => r.span.spanID)).toEqual(["a", "b", "c"]);
  });
  test("circles, doubles and depth do no harm", () => {
    expect(viewTrace(trace(span("a", "b", 0, 1), span("b", "a", 0, 1))).rows).toEqual([]);
    expect(viewTrace(trace(span("a", "a", 0, 1), span("a", "", 0, 1))).rows).toHaveLength(1);
    const deep = Array.from({ length: 20_000 }, (_, i) => span(`s${i}`, i === 0 ? "" : `s${i - 1}`, i, 1));
    expect(viewTrace(trace(...deep)).rows.at(-1)?.depth).toBe(19_999);
    expect(viewTrace(trace()).duration).toBe(0);
  });
  test("a call says whom it goes to", () => {
    const client = { key: "span.kind", type: "string", value: "client" };
    const tag = (key: string, value: string | number) => ({ key, type: "string", value });
    const calls = (...tags: { key: string; type: string; value: string | number }[]) => viewTrace(trace(span("a", "", 0, 1, tags))).rows[0]?.calls;
    expect(calls(client, tag("server.address", "billing"), tag("server.port", 8080))).toBe("billing:8080");
    expect(calls(client, tag("url.full", "http://stock:9000/items?id=1"))).toBe("stock:9000");
    expect(calls(client, tag("http.url", "no url"))).toBe("");
    expect(calls(tag("server.address", "gateway"))).toBe("");
  });
});

describe("the cause", () => {
  const tags = (all: Record<string, string>) => Object.entries(all).map(([key, value]) => ({ key, type: "string", value }));
  const [bad, call] = [tags({ error: "true" }), tags({ "span.kind": "client" })];
  const cause = (...spans: JaegerSpan[]) => causeOf(viewTrace(trace(...spans)).rows)?.span.spanID;
  test("is the deepest failed span, also below one without an error", () => {
    expect(cause(span("root", "", 0, 9, bad), span("router", "root", 1, 7), span("first", "router", 2, 1, bad), span("last", "router", 4, 1, bad))).toBe("last");
    expect(cause(span("root", "", 0, 9))).toBeUndefined();
  });
  test("is a handled failure only if there is no other", () => {
    const handled = [span("root", "", 0, 9), span("search", "root", 1, 3, call), span("cache", "search", 2, 1, bad)];
    expect(cause(...handled, span("orders", "root", 1, 1, bad))).toBe("orders");
    expect(cause(...handled)).toBe("cache");
  });
  test("has the most telling error", () => {
    const s = span("a", "", 0, 1, tags({ "http.response.status_code": "503", "error.type": "503" }));
    expect(errorOf(s)).toBe("status 503");
    expect(errorOf({ ...s, logs: [{ timestamp: 0, fields: tags({ "exception.message": "no space" }) }] })).toBe("no space");
    expect(errorOf({ ...s, tags: tags({ "otel.status_description": "refused" }) })).toBe("refused");
  });
  test("is drawn among 10,000 siblings", () => {
    const many = Array.from({ length: 10_000 }, (_, i) => span(`s${i}`, "root", i, 1));
    const { rows } = viewTrace(trace(span("root", "", 0, 1), ...many, span("bad", "s9000", 0, 1, bad)));
    expect(drawn(rows, 2, "s5000").map((r) => r.span.spanID)).toEqual(["root", "s0", "s5000", "s9000", "bad"]);
  });
});
