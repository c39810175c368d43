// What is wrong with a draft, each thing at its place: what the page sees by
// itself at once, and what the manager says.

import type { Fault } from "../api";
import { nameOf } from "./endpoint";
import { parsed, type Span, spansOf, syntaxError, valueAt } from "./jsontext";
import { firstConflict } from "./merge";
import { departures, endpointSchema, type Schema } from "./schema";
import { CONFIG_FILE, ENDPOINT_FILE, type Files, type Snapshot } from "./subject";

export interface Finding {
  severity: "error" | "warning";
  message: string;
  /** Undefined if it has no place in the files. */
  at: (Span & { file: string; line: number }) | undefined;
}

/** How a file is read. A template is plain text, whatever its name. */
export function kindOf(base: Snapshot, file: string): "config" | "endpoint" | "settings" | "text" {
  if (file === ENDPOINT_FILE) return "endpoint";
  if (base.about?.source === "template") return file.startsWith("settings/") ? "settings" : "text";
  return file === CONFIG_FILE ? "config" : "text";
}

export function schemaFor(kind: ReturnType<typeof kindOf>, root: Schema | undefined): Schema | undefined {
  return root && kind === "endpoint" ? endpointSchema(root) : kind === "config" ? root : undefined;
}

function place(file: string, text: string, { from, to }: Span): Finding["at"] {
  let line = 1;
  for (let i = text.indexOf("\n"); i >= 0 && i < from; i = text.indexOf("\n", i + 1)) line++;
  return { file, from, to, line };
}

/** The word at a line and a column, both from 1. */
function spanAt(text: string, line: number, column: number): Span {
  let start = 0;
  for (let n = 1; n < line; n++) start = text.indexOf("\n", start) + 1 || text.length;
  const from = Math.min(start + column - 1, text.length);
  return { from, to: from + (/^("[^"\n]*"|[^\s,]*)/.exec(text.slice(from, from + 200))?.[0].length ?? 0) };
}

export function located(file: string, text: string, faults: readonly Fault[]): Finding[] {
  const byPath = faults.filter((f) => !f.line && f.path !== undefined);
  const spans = spansOf(text, byPath.map((f) => f.path ?? ""));
  return faults.map((f) => {
    const span = f.line ? spanAt(text, f.line, f.column ?? 1) : spans[byPath.indexOf(f)];
    return { severity: f.stage === "warning" || f.stage === "advice" ? "warning" : "error", message: `${!span && f.path ? `${f.path}: ` : ""}${f.detail ?? f.message}`, at: span && place(file, text, span) };
  });
}

const MOST_DOUBLES = 20;

function doubledEndpoints(config: unknown): Fault[] {
  const list = valueAt(config, ["endpoints"]);
  const seen = new Set<string>();
  return (Array.isArray(list) ? list : []).flatMap((e, i) => {
    const name = Object.values(nameOf(e)).join(" ");
    const twice = seen.has(name);
    seen.add(name);
    return twice ? [{ stage: "warning", path: `/endpoints/${i}/endpoint`, message: `${name} is defined twice` }] : [];
  }).slice(0, MOST_DOUBLES);
}

/** What needs no manager. An error among these means that the draft cannot be sent. */
export function ownFindings(base: Snapshot, files: Files, root: Schema | undefined): Finding[] {
  return Object.entries(files).flatMap(([file, text]): Finding[] => {
    const conflict = firstConflict(text);
    if (conflict >= 0) return [{ severity: "error", message: "you and a newer revision changed the same lines: choose between them", at: place(file, text, { from: conflict, to: conflict + 7 }) }];
    const kind = kindOf(base, file);
    if (kind === "text") return [];
    const value = parsed(text.replace(/^\uFEFF/, ""));
    if (value === undefined) {
      const error = syntaxError(text);
      return [{ severity: "error", message: error.message, at: place(file, text, error) }];
    }
    if (kind === "endpoint" && text !== base.files[file] && !valueAt(value, ["endpoint"])) return located(file, text, [{ stage: "init", path: "/endpoint", message: "the endpoint needs a path" }]);
    const schema = schemaFor(kind, root);
    return schema ? located(file, text, [...doubledEndpoints(value), ...departures(schema, value)]) : [];
  });
}

/** Adds the manager's faults. Where both speak of one line, the manager's word stands. */
export function withFaults(own: readonly Finding[], base: Snapshot, files: Files, faults: readonly Fault[]): Finding[] {
  // A fault of rendered text is in none of its sources.
  const fileOf = (f: Fault): string => f.file ?? (base.about?.source === "template" ? "" : (Object.keys(files)[0] ?? ""));
  const said = [...new Set(faults.map(fileOf))].flatMap((file) => located(file, files[file] ?? "", faults.filter((f) => fileOf(f) === file)));
  return [...said, ...own.filter((o) => !said.some((s) => s.at?.file === o.at?.file && s.at?.line === o.at?.line))];
}
