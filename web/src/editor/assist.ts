// Completion and explanations from the schema. Both read only the syntax tree
// around the cursor, so their cost does not grow with the document.

import { autocompletion, type Completion, type CompletionContext, type CompletionResult, snippet } from "@codemirror/autocomplete";
import { ensureSyntaxTree } from "@codemirror/language";
import type { EditorState, Extension } from "@codemirror/state";
import { hoverTooltip, type Tooltip } from "@codemirror/view";
import type { SyntaxNode } from "@lezer/common";
import type { Path } from "./jsontext";
import { type Schema, schemaAt, typesOf } from "./schema";

/** Milliseconds that parsing up to the cursor may take. It goes on in the background. */
const PARSE_MS = 25;

const nodeAt = (state: EditorState, pos: number, side: -1 | 1): SyntaxNode | undefined => ensureSyntaxTree(state, pos, PARSE_MS)?.resolveInner(pos, side);

function keyOf(state: EditorState, property: SyntaxNode): string {
  const name = property.getChild("PropertyName");
  return name ? state.sliceDoc(name.from + 1, name.to - 1) : "";
}

/** The path of a node. All elements of a list have one schema, so each counts as the first. */
function pathOf(state: EditorState, node: SyntaxNode): Path {
  const path: (string | number)[] = [];
  for (let n = node.parent; n; n = n.parent) {
    if (n.name === "Property") path.unshift(keyOf(state, n));
    else if (n.name === "Array") path.unshift(0);
  }
  return path;
}

const EMPTY_VALUES: Record<string, string> = { string: '"#{}"', object: "{#{}}", array: "[#{}]", boolean: "#{true}" };

/** Writes a key with its quotes and, unless it has one, an empty value and a comma. */
function insertKey(key: string, type: string): NonNullable<Completion["apply"]> {
  return (view, completion, from, to) => {
    const { state } = view;
    const quoted = state.sliceDoc(from - 1, from) === '"';
    const end = to + (quoted ? (/^[\w/.@$-]*"/.exec(state.sliceDoc(to, to + 100))?.[0].length ?? 0) : 0);
    const next = state.sliceDoc(end, end + 200).trimStart()[0];
    const value = next === ":" ? "#{}" : `: ${EMPTY_VALUES[type] ?? "#{}"}${next === '"' ? "," : ""}`;
    snippet(`"${key}"${value}`)(view, completion, quoted ? from - 1 : from, end);
  };
}

/** Offers the keys that the object at the cursor lacks. */
export function completeKeys(root: Schema, context: CompletionContext): CompletionResult | null {
  const { state } = context;
  const word = context.matchBefore(/"?[\w/.@$-]*/);
  if (!word || (word.text === "" && !context.explicit)) return null;
  const start = Math.max(0, word.from - 200);
  const before = nodeAt(state, start + state.sliceDoc(start, word.from).trimEnd().length, -1);
  const object = before?.name === "{" || before?.name === "," ? before.parent : before;
  if (object?.name !== "Object") return null;
  const path = pathOf(state, object);
  const present = new Set(object.getChildren("Property").filter((p) => p.from !== word.from).map((p) => keyOf(state, p)));
  const options = Object.keys(schemaAt(root, path)?.properties ?? {}).filter((key) => !present.has(key)).map((key): Completion => {
    const s = schemaAt(root, [...path, key]);
    const type = typesOf(s)[0] ?? "";
    // The long names of KrakenD 1 come last.
    return { label: key, detail: type, apply: insertKey(key, type), boost: key.startsWith("github") ? -99 : 0, ...(s?.description ? { info: s.description } : {}) };
  });
  return { from: word.from + (word.text.startsWith('"') ? 1 : 0), options, validFor: /^[\w/.@$-]*$/ };
}

function explain(root: Schema, state: EditorState, pos: number, side: -1 | 1): Tooltip | null {
  const node = nodeAt(state, pos, side);
  if (node?.name !== "PropertyName") return null;
  const path = pathOf(state, node);
  const s = schemaAt(root, path);
  if (!s) return null;
  const dom = document.createElement("div");
  dom.className = "cm-explanation";
  dom.textContent = `${path.at(-1)}: ${s.pattern ? "a duration, such as 3s" : typesOf(s).join(" or ")}\n${s.description ?? ""}`.trim();
  return { pos: node.from, end: node.to, above: true, create: () => ({ dom }) };
}

export function assist(root: Schema): Extension {
  return [autocompletion({ override: [(context) => completeKeys(root, context)], icons: false }), hoverTooltip((view, pos, side) => explain(root, view.state, pos, side))];
}
