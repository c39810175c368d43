// The manager's JSON Schema of configurations, as far as it uses the standard. A
// test holds the list of keywords complete.
//
// The package codemirror-json-schema is not used: it parses the whole document
// for each completion, and writes its messages through innerHTML.

import type { Fault } from "../api";
import { isObject, type Path, pointerOf } from "./jsontext";

export interface Schema {
  $ref?: string;
  $defs?: Record<string, Schema>;
  description?: string;
  type?: string | string[];
  const?: unknown;
  pattern?: string;
  required?: string[];
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  items?: Schema;
}

/** The schema of one endpoint. */
export const endpointSchema = (root: Schema): Schema => ({ $defs: root.$defs ?? {}, ...root.$defs?.endpoint });

function child(root: Schema, s: Schema | undefined, key: string | number): Schema | undefined {
  const next = typeof key === "number" ? s?.items : s?.properties && Object.hasOwn(s.properties, key) ? s.properties[key] : s?.additionalProperties;
  if (typeof next !== "object") return undefined;
  return next.$ref ? root.$defs?.[next.$ref.slice("#/$defs/".length)] : next;
}

export const schemaAt = (root: Schema, path: Path): Schema | undefined => path.reduce<Schema | undefined>((s, key) => child(root, s, key), root);

/** The types of a value that is set. */
export const typesOf = (s: Schema | undefined): string[] => [s?.type ?? []].flat().filter((t) => t !== "null");

function hasType(v: unknown, type: string): boolean {
  return type === "integer" ? Number.isInteger(v) : type === (v === null ? "null" : Array.isArray(v) ? "array" : typeof v);
}

function mismatch(s: Schema, v: unknown): string | undefined {
  if (typeof v === "string" && v.includes("${")) return undefined; // each node fills in a reference
  if (s.type && !(typeof s.type === "string" ? hasType(v, s.type) : s.type.some((t) => hasType(v, t)))) return `want ${typesOf(s).join(" or ")}`;
  if (s.const !== undefined && v !== s.const) return `want ${JSON.stringify(s.const)}`;
  if (s.pattern && typeof v === "string" && !new RegExp(s.pattern).test(v)) return "want a duration such as 500ms or 3s";
  const missing = isObject(v) && s.required?.find((key) => !(key in v));
  return missing ? `"${missing}" is missing` : undefined;
}

const MOST_WARNINGS = 50;

/** Whether KrakenD reads a key. A schema without any such key does not list those of its block. */
const isSetting = (key: string): boolean => !/^[@$_#]/.test(key);

/** Where a value departs from the schema. These are warnings: the gateway takes more than the schema does, and the manager decides. */
export function departures(root: Schema, value: unknown): Fault[] {
  const found: Fault[] = [];
  const path: (string | number)[] = [];
  const warn = (message: string | undefined): void => {
    if (message && found.length < MOST_WARNINGS) found.push({ stage: "warning", path: pointerOf(path), message });
  };
  const walk = (s: Schema, v: unknown): void => {
    warn(mismatch(s, v));
    for (const [key, member] of Array.isArray(v) ? v.entries() : isObject(v) ? Object.entries(v) : []) {
      path.push(key);
      const next = child(root, s, key);
      if (next) walk(next, member);
      else if (typeof key === "string" && isSetting(key) && Object.keys(s.properties ?? {}).some(isSetting)) warn(`the key "${key.slice(0, 80)}" is not known here`);
      path.pop();
    }
  };
  walk(root, value);
  return found;
}
