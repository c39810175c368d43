// What the form for a try makes of its fields, and of a result.

import type { NewTry, TryResult } from "../api";
import { type Finding, kindOf, located } from "./findings";
import { parsed, valueAt, withValue } from "./jsontext";
import type { Files, Snapshot } from "./subject";

/** Reads one header from each line. */
export function headersOf(text: string): NonNullable<NewTry["headers"]> {
  const headers = new Map<string, string[]>();
  for (const [i, line] of text.split("\n").entries()) {
    const colon = line.indexOf(":");
    if (line.trim() === "") continue;
    if (colon < 1) throw new Error(`line ${i + 1} of the headers needs a name, a colon and a value`);
    const name = line.slice(0, colon).trim();
    headers.set(name, [...(headers.get(name) ?? []), line.slice(colon + 1).trim()]);
  }
  return Object.fromEntries(headers);
}

/** A result, with the draft that it is about. root points at that draft in the whole configuration. */
export interface Tried {
  result: TryResult;
  files: Files;
  root: string;
}

const inDraft = ({ root }: Tried, pointer: string | undefined): string | undefined => (`${pointer}/`.startsWith(`${root}/`) ? pointer?.slice(root.length) : undefined);

/** Finds a place of the result in the draft. The manager's lines are those of a whole configuration. */
export function placeIn(t: Tried, { path, line }: { path?: string; line?: number }): Finding["at"] {
  const [file = "", text = ""] = Object.entries(t.files)[0] ?? [];
  const pointer = inDraft(t, path);
  if (pointer === undefined || (t.root === "" && !line)) return undefined;
  return located(file, text, [{ stage: "", message: "", path: pointer, line: t.root === "" ? (line ?? 0) : 0 }])[0]?.at;
}

/** Returns the file of the draft with the result's example in it, or undefined if it is not JSON or lacks the endpoint. */
export function withExample(t: Tried, base: Snapshot): [file: string, text: string] | undefined {
  const [file = "", text = ""] = Object.entries(t.files)[0] ?? [];
  const pointer = inDraft(t, t.result.endpoint?.path);
  if (pointer === undefined || !t.result.example || !["config", "endpoint"].includes(kindOf(base, file))) return undefined;
  const list = [...pointer.split("/").slice(1).map((key) => (/^\d+$/.test(key) ? Number(key) : key)), "extra_config", "@examples"];
  const have = valueAt(parsed(text), list) ?? [];
  return Array.isArray(have) ? [file, withValue(text, [...list, have.length], parsed(t.result.example))] : undefined;
}
