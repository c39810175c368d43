// Merges JSON by keys, for changes that meet on the same lines although they set different values.

import { isSame } from "../form/merge";
import { isObject, parsed, type Path, valueAt, withValue } from "./jsontext";

/** Such a number would lose digits when it is written again. */
const LONG_NUMBER = /\d{16}/;

/** Returns theirs with the changes from base to mine, or undefined if both have changed the same value. */
export function mergeKeys(base: string, mine: string, theirs: string): string | undefined {
  const sides = [base, mine, theirs].map(parsed);
  if (!sides.every(isObject) || LONG_NUMBER.test(mine)) return undefined;
  let text = theirs;
  const carry = (path: Path): boolean => {
    const [old, own, other] = sides.map((side) => valueAt(side, path));
    if (isSame(old, own) || isSame(own, other)) return true;
    const keys = sharedKeys(old, own, other);
    if (keys) return keys.every((key) => carry([...path, key]));
    if (path.length === 0 || !isSame(old, other)) return false;
    text = withValue(text, path, own);
    return true;
  };
  return carry([]) ? text : undefined;
}

/** Returns the keys by which three values can be compared, if they have any. An empty object is a value of its own. */
function sharedKeys(old: unknown, own: unknown, other: unknown): Path | undefined {
  const isFilled = (v: unknown): v is object => isObject(v) && Object.keys(v).length > 0;
  if (isFilled(own) && isFilled(other) && (old === undefined || isObject(old))) return Object.keys({ ...old, ...own });
  const [a, b, c] = [old, own, other].map(namesOfEntries);
  return a && isSame(a, b) && isSame(a, c) ? [...a.keys()] : undefined;
}

/** Returns what tells the endpoints or backends of a list apart. */
function namesOfEntries(list: unknown): unknown[] | undefined {
  if (!Array.isArray(list) || !list.every(isObject)) return undefined;
  return list.map((entry) => [entry.method, entry.endpoint, entry.url_pattern]);
}
