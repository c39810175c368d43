// JSON as text: reading it, finding places in it, and changing it without
// rewriting the rest.

import { type Edit, format, type FormattingOptions, modify, printParseErrorCode, visit } from "jsonc-parser";

export type Path = readonly (string | number)[];

export interface Span {
  from: number;
  to: number;
}

export const isObject = (v: unknown): v is Record<string, unknown> => typeof v === "object" && v !== null && !Array.isArray(v);

/** The value of a text, or undefined if it is not JSON. */
export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export const valueAt = (v: unknown, path: Path): unknown => path.reduce<unknown>((at, key) => (typeof at === "object" && at !== null ? (at as Record<string, unknown>)[key] : undefined), v);

export const pointerOf = (path: Path): string => path.map((key) => `/${String(key).replaceAll("~", "~0").replaceAll("/", "~1")}`).join("");

/** The first place at which a text stops being JSON. */
export function syntaxError(text: string): Span & { message: string } {
  let first = { from: 0, to: 0, message: "invalid JSON" };
  try {
    visit(text, {
      onError(code, from, length) {
        first = { from, to: from + length, message: `invalid JSON: ${printParseErrorCode(code).replaceAll(/\B[A-Z]/g, " $&").toLowerCase()}` };
        throw first;
      },
    }, { disallowComments: true });
  } catch {
    // The walk ends at the first error, or where brackets nest too deeply.
  }
  return first;
}

/** Finds JSON pointers in one pass. A pointer that leads nowhere gets the place of its nearest parent. */
export function spansOf(text: string, pointers: readonly string[]): (Span | undefined)[] {
  if (pointers.length === 0) return [];
  const parents = (p: string): string[] => p.split("/").map((_, i, parts) => parts.slice(0, parts.length - i).join("/"));
  const wanted = new Set(pointers.flatMap(parents));
  const found = new Map<string, Span>();
  const see = (from: number, length: number, _line: number, _column: number, path: () => Path): boolean => {
    const pointer = pointerOf(path());
    if (wanted.has(pointer)) found.set(pointer, { from, to: from + length });
    return wanted.has(pointer); // else what is inside is skipped
  };
  try {
    // The library resumes after a skipped value only if it has functions for the ends.
    visit(text, { onObjectBegin: see, onArrayBegin: see, onObjectEnd() {}, onArrayEnd() {}, onLiteralValue: (_value, ...at) => see(...at) });
  } catch {
    // Brackets nest too deeply: the rest has no places.
  }
  return pointers.map((p) => parents(p).map((q) => found.get(q)).find(Boolean));
}

/** One level of a text's indentation. */
export const indentOf = (text: string): string => /\n(\t| +)\S/.exec(text)?.[1] ?? "  ";

function styleOf(text: string): FormattingOptions {
  const indent = indentOf(text);
  return { insertSpaces: indent !== "\t", tabSize: indent.length, eol: "\n", insertFinalNewline: text.endsWith("\n") };
}

/** Applies ordered edits in one pass. The library's own function copies the text for each. */
function edited(text: string, edits: readonly Edit[]): string {
  const end = (e: Edit | undefined): number => (e ? e.offset + e.length : 0);
  return edits.map((e, i) => text.slice(end(edits[i - 1]), e.offset) + e.content).join("") + text.slice(end(edits.at(-1)));
}

/** Lays a text out. Order and the spelling of values stay. */
export const formatted = (text: string): string => edited(text, format(text, undefined, styleOf(text)));

/** Sets a value. Undefined removes it, and the objects that it leaves empty. */
export function withValue(text: string, path: Path, value: unknown): string {
  const [above, key] = [path.slice(0, -1), path.at(-1) ?? ""];
  const parent = valueAt(parsed(text), above);
  if (value === undefined) {
    if (valueAt(parent, [key]) === undefined) return text;
    if (isObject(parent) && Object.keys(parent).length === 1 && typeof above.at(-1) === "string") return withValue(text, above, undefined);
    // The library leaves a piece of the last element behind unless a line ends after it.
    if (Array.isArray(parent)) text = formatted(text);
  } else if (above.length > 0 && !(typeof key === "number" ? Array.isArray(parent) : isObject(parent))) {
    return withValue(text, above, typeof key === "number" ? [value] : { [key]: value });
  }
  const inPlace = value !== undefined && valueAt(parent, [key]) !== undefined && !isObject(value);
  return edited(text, modify(text, [...path], value, inPlace ? {} : { formattingOptions: styleOf(text) }));
}
