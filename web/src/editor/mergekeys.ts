// Merges JSON by keys and entries, for changes that meet on the same lines although they set different values.

import { isObject, parsed, type Path, valueAt, withValue } from "./jsontext";

/** Such a number would lose digits when it is written again. */
const LONG_NUMBER = /\d{16}/;

type Entry = Record<string, unknown>;

/** One value as the base, the draft and the newer revision have it. */
type Sides<T = unknown> = readonly [old: T, own: T, other: T];

/** Two texts with the changes of both sides. They differ only in the values that both have changed. */
export interface KeyMerge {
  mine: string;
  theirs: string;
  conflicts: number;
  /** Both have added one key with different values, which a merge by lines can miss. */
  addsTwice: boolean;
}

/** Returns undefined if a side cannot be merged by keys. */
export function mergeKeys(base: string, mine: string, theirs: string): KeyMerge | undefined {
  const sides = [parsed(base), parsed(mine), parsed(theirs)] as const;
  if (!sides.every(isObject) || LONG_NUMBER.test(mine)) return undefined;
  const [winning, yielding] = [new Merger(theirs, true), new Merger(theirs, false)];
  winning.carry([], sides);
  yielding.carry([], sides);
  return { mine: winning.text, theirs: yielding.text, conflicts: winning.conflicts, addsTwice: winning.addsTwice };
}

/** Compares values whatever the order of their keys is. */
function isSame(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((v, i) => isSame(v, b[i]));
  if (isObject(a) && isObject(b)) return Object.keys({ ...a, ...b }).every((key) => isSame(a[key], b[key]));
  return a === b;
}

const isEntries = (v: unknown): v is Entry[] => Array.isArray(v) && v.every(isObject);

/** What tells the endpoints, backends or keys of a list apart. */
const nameOf = (e: Entry): string =>
  JSON.stringify([e.endpoint && (e.method ?? "GET"), e.endpoint, e.url_pattern, e.key]);

/** Returns the place in now of each old entry, or -1. An entry that has lost its name is the new one in its place. */
function placesOf(old: readonly Entry[], now: readonly Entry[]): number[] {
  const free = new Map<string, number[]>();
  for (const [i, entry] of now.entries()) free.set(nameOf(entry), [...(free.get(nameOf(entry)) ?? []), i]);
  const places = old.map((entry) => free.get(nameOf(entry))?.shift() ?? -1);
  const isRenamed = (i: number): boolean => old.length === now.length && !places.includes(i);
  return places.map((place, i) => (place < 0 && isRenamed(i) ? i : place));
}

/** Makes the changes from old to own in a text that has other. */
class Merger {
  text: string;
  conflicts = 0;
  addsTwice = false;
  readonly #winsConflicts: boolean;

  constructor(text: string, winsConflicts: boolean) {
    this.text = text;
    this.#winsConflicts = winsConflicts;
  }

  carry(path: Path, sides: Sides): void {
    const [old, own, other] = sides;
    if (isSame(old, own) || isSame(own, other)) return;
    if (this.#carryKeys(path, sides) || this.#carryEntries(path, sides)) return;
    const conflicts = !isSame(old, other);
    if (conflicts) this.conflicts++;
    this.addsTwice ||= conflicts && old === undefined;
    if (!conflicts || this.#winsConflicts) this.#set(path, own);
  }

  #set(path: Path, value: unknown): void {
    const above = path.slice(0, -1);
    const parent = valueAt(parsed(this.text), above);
    // A block without keys still protects its endpoint, so it stays.
    const empties = value === undefined && above.length > 0 && isObject(parent) && Object.keys(parent).length === 1;
    this.text = empties ? withValue(this.text, above, {}) : withValue(this.text, path, value);
  }

  #carryKeys(path: Path, sides: Sides): boolean {
    // An extra_config only holds blocks, so a missing one is the same as an empty one.
    const holdsBlocks = path.at(-1) === "extra_config";
    const [old, own, other] = sides.map((side, i) => (holdsBlocks || i === 0 ? (side ?? {}) : side));
    if (!isObject(old) || !isObject(own) || !isObject(other)) return false;
    for (const key of Object.keys({ ...old, ...own })) this.carry([...path, key], [old[key], own[key], other[key]]);
    return true;
  }

  #carryEntries(path: Path, [old, own, other]: Sides): boolean {
    if (!isEntries(old) || !isEntries(own) || !isEntries(other)) return false;
    const [inOwn, inOther] = [placesOf(old, own), placesOf(old, other)];
    const kept = inOwn.filter((place) => place >= 0);
    // The order of backends has a meaning, and a merge only appends.
    const keepsOrder = kept.every((place, i) => place === i);
    if (!keepsOrder && path.at(-1) !== "endpoints") return false;

    const isKept = new Set(kept);
    const isOld = new Set(inOther);
    const pairs = old.map((entry, i) => ({
      at: inOther[i] ?? -1,
      old: entry as Entry | undefined,
      own: own[inOwn[i] ?? -1],
    }));
    for (const entry of own.filter((_, i) => !isKept.has(i))) {
      const at = other.findIndex((theirs, i) => !isOld.has(i) && nameOf(theirs) === nameOf(entry));
      pairs.push({ at, old: undefined, own: entry });
    }
    // From the end, so that a removal moves no entry that is still to come. What the other side lacks is last.
    for (const pair of pairs.toSorted((a, b) => b.at - a.at)) {
      if (pair.at < 0 && isSame(pair.old, pair.own)) continue;
      const at = pair.at >= 0 ? pair.at : (valueAt(parsed(this.text), path) as unknown[]).length;
      this.carry([...path, at], [pair.old, pair.own, other[pair.at]]);
    }
    return true;
  }
}
