// Joins what a person has typed with what somebody else has stored meanwhile.

export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

const isNames = (value: unknown): value is string[] =>
  Array.isArray(value) && value.every((entry) => typeof entry === "string");

/**
 * Applies the changes from base to mine to theirs, field by field. A list of names gets the additions and the
 * removals of both. Where both have changed another field, mine wins.
 */
export function merged<T>(base: T, mine: T, theirs: T): T {
  if (isSame(base, theirs)) return mine;
  if (isSame(base, mine)) return theirs;
  if (isNames(base) && isNames(mine) && isNames(theirs)) {
    const isKept = (name: string): boolean => !base.includes(name) || (mine.includes(name) && theirs.includes(name));
    return [...new Set([...theirs, ...mine])].filter(isKept) as T;
  }
  if (typeof mine !== "object" || mine === null || Array.isArray(mine)) return mine;
  const keys = Object.keys(mine) as (keyof T)[];
  return Object.fromEntries(keys.map((key) => [key, merged(base[key], mine[key], theirs[key])])) as T;
}
