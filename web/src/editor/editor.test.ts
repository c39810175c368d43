import { CompletionContext } from "@codemirror/autocomplete";
import { json } from "@codemirror/lang-json";
import { ensureSyntaxTree } from "@codemirror/language";
import { EditorState } from "@codemirror/state";
import { expect, test } from "vitest";
import schemaText from "../../../api/configschema/krakend.schema.json?raw";
import { completeKeys } from "./assist";
import { draftOf, restore } from "./drafts";
import { ownFindings } from "./findings";
import { formatted, parsed, withValue } from "./jsontext";
import { applyChanges, changes, firstConflict, merge, resolve } from "./merge";
import { Mirror } from "./mirror";
import type { Schema } from "./schema";
import { CONFIG_FILE, type Snapshot } from "./subject";

const schema = JSON.parse(schemaText) as Schema;
const snapshot = (text: string): Snapshot => ({ revision: 1, about: undefined, etag: '"1"', files: { [CONFIG_FILE]: text }, write: () => ({ method: "GET", path: "" }) });

let seed = 1;
const random = (n: number): number => (seed = (seed * 48271) % 2147483647) % n;

test("the mirror follows a document", () => {
  let state = EditorState.create({ doc: "a\r\nb", extensions: EditorState.lineSeparator.of("\n") });
  const mirror = new Mirror("a\r\nb");
  for (let i = 0; i < 500; i++) {
    const from = random(state.doc.length + 1);
    const step = state.update({ changes: { from, to: Math.min(from + random(5), state.doc.length), insert: `${i}\n`.repeat(random(9)) } });
    mirror.apply(step.changes);
    state = step.state;
    expect(mirror.text).toBe(state.doc.toString());
  }
});

test("changes give the text back, and merge with no change or the same", () => {
  const text = (): string => Array.from({ length: random(9) }, () => ["a", "b", "c", ""][random(4)]).join("\n");
  for (let i = 0; i < 2000; i++) {
    const [a, b] = [text(), text()];
    expect([applyChanges(a, changes(a, b)), merge(a, b, a, ""), merge(a, a, b, ""), merge(a, b, b, "")]).toEqual([b, b, b, b]);
  }
});

test("a merge keeps both sides, and marks lines that both changed", () => {
  const merged = merge("a\nb\nc\n", "A\nb\nmine\n", "a\nb\ntheirs\n", "revision 2");
  expect(firstConflict(merged)).toBe(4);
  expect([resolve(merged, "mine"), resolve(merged, "theirs")]).toEqual(["A\nb\nmine\n", "A\nb\ntheirs\n"]);
  const config = (...paths: string[]): string => JSON.stringify({ endpoints: paths.map((endpoint) => ({ endpoint, backend: [{ url_pattern: endpoint }] })) }, null, 2);
  expect(merge(config("/a"), config("/a", "/mine"), config("/a", "/theirs"), "")).toBe(config("/a", "/theirs", "/mine"));
});

test("a merge keeps different keys that meet on the same lines", () => {
  const text = (more: object): string => JSON.stringify({ endpoint: "/a", backend: [{ url_pattern: "/" }], ...more }, null, 2);
  const limit = (block: object) => ({ extra_config: { "qos/ratelimit/router": block } });
  const both = (mine: object, theirs: object): string => merge(text({}), text(mine), text(theirs), "revision 2");
  expect(parsed(both({ timeout: "11s" }, limit({ max_rate: 500 })))).toMatchObject({ timeout: "11s", ...limit({ max_rate: 500 }) });
  expect(parsed(both(limit({ every: "1m" }), limit({ max_rate: 500 })))).toMatchObject(limit({ every: "1m", max_rate: 500 }));
  expect(firstConflict(both({ timeout: "11s" }, { timeout: "2s" }))).toBeGreaterThan(0);
});

test("a draft holds the changed lines only, and fits no other base", () => {
  const [base, files] = [snapshot("s3cret\nold"), { [CONFIG_FILE]: "s3cret\nnew" }];
  const draft = draftOf(base, files, "");
  expect(JSON.stringify(draft)).not.toContain("s3cret");
  expect([restore(draft, base), restore(draft, snapshot("other\nold"))]).toEqual([files, undefined]);
});

test("a field changes its own key", () => {
  const text = '{\n  "n": 9007199254740993,\n  "extra_config": null,\n  "l": [1, {"a":2}]\n}';
  const limited = withValue(text, ["extra_config", "a/b", "max_rate"], 5);
  expect(parsed(limited)).toMatchObject({ extra_config: { "a/b": { max_rate: 5 } } });
  expect(formatted(limited)).toContain("9007199254740993");
  expect(withValue(limited, ["extra_config", "a/b", "max_rate"], undefined)).not.toContain("extra_config");
  expect(parsed(withValue(text, ["l", 1], undefined))).toMatchObject({ l: [1] });
});

test("findings have their line", () => {
  const find = (text: string): string[] => ownFindings(snapshot(""), { [CONFIG_FILE]: text }, schema).map((f) => `${f.at?.line} ${f.message}`);
  expect(find('{\n"version": 3\n"a": 1}')).toEqual(["3 invalid JSON: comma expected"]);
  expect(find("[".repeat(100_000))).toEqual(["1 invalid JSON"]);
  expect(find('{"version": 3, "@note": 1, "endpoints": [\n{"endpoint": "/a", "backend": []},\n{"endpoint": "a", "backend": [],\n"timeout": "3",\n"constructor": 1}]}'))
    .toEqual(["3 GET /a is defined twice", "4 want a duration such as 500ms or 3s", '5 the key "constructor" is not known here']);
  expect(find('{"version": 3, "extra_config": {"telemetry/opentelemetry": {"service_name": "shop"}}}')).toEqual([]);
});

test("completion offers the keys that are missing at the cursor", () => {
  const offered = (marked: string): string[] => {
    const state = EditorState.create({ doc: marked.replace("|", ""), extensions: json() });
    ensureSyntaxTree(state, state.doc.length, 60_000);
    return completeKeys(schema, new CompletionContext(state, marked.indexOf("|"), true))?.options.map((o) => o.label) ?? [];
  };
  expect(offered('{"endpoints": [{"extra_config": {"qos/ratelimit/router": {"ma|"}}}]}')).toContain("max_rate");
  expect(offered('{"endpoints": [{"method": "GET",\n ti|\n "backend": []}]}')).toContain("timeout");
  expect(offered('{"endpoints": [{"method": "GET", |}]}')).not.toContain("method");
  for (const value of ['{"name": "a|"}', '{"name": "a, b|"}', '{"host": ["a", |]}']) expect(offered(value)).toEqual([]);
});

test("the schema uses no keyword that the editor lacks, and patterns only for durations", () => {
  const all = (s: Schema): Schema[] => [s, ...[...Object.values({ ...s.properties }), ...Object.values({ ...s.$defs }), s.items, s.additionalProperties].flatMap((c) => (typeof c === "object" ? all(c) : []))];
  const known = ["$id", "$schema", "title", "$ref", "$defs", "description", "type", "const", "pattern", "required", "properties", "additionalProperties", "items"];
  expect(all(schema).flatMap(Object.keys).filter((k) => !known.includes(k))).toEqual([]);
  expect(all(schema).filter((s) => s.pattern && !s.pattern.includes("|ms|"))).toEqual([]);
});
