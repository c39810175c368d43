// Changes of a text by lines, and the merge of two sets of them.

import { commonEnds, matchLines } from "../linediff";
import { formatted, parsed } from "./jsontext";
import { mergeKeys } from "./mergekeys";

/** Replaces the lines of a base from `from` up to `to`, counted from 0. */
export interface Change {
  from: number;
  to: number;
  lines: string[];
}

/** The changes that make text of base, in order. */
export function changes(base: string, text: string): Change[] {
  if (base === text) return [];
  const [a, b] = [base.split("\n"), text.split("\n")];
  const { head, tail } = commonEnds(a, b);
  const [x, y] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const out: Change[] = [];
  let [i, j] = [0, 0];
  for (const [mi, mj] of [...matchLines(x, y), [x.length, y.length] as const]) {
    if (mi > i || mj > j) out.push({ from: head + i, to: head + mi, lines: y.slice(j, mj) });
    [i, j] = [mi + 1, mj + 1];
  }
  return out;
}

/** The lines of base from `from` up to `to`, with the changes among them. */
function changed(base: readonly string[], list: readonly Change[], from = 0, to = base.length): string[] {
  return [...list.flatMap((c, i) => [...base.slice(list[i - 1]?.to ?? from, c.from), ...c.lines]), ...base.slice(list.at(-1)?.to ?? from, to)];
}

export const applyChanges = (base: string, list: readonly Change[]): string => changed(base.split("\n"), list).join("\n");

const OPENS = "<<<<<<< your draft";
const CONFLICT = /^<<<<<<< your draft\n([^]*?)^=======\n([^]*?)^>>>>>>> .*\n?/m;

/** Two people who add an endpoint at the same place both mean theirs to be there. */
const addsEndpoint = (c: Change): boolean => c.from === c.to && c.lines.some((l) => /"endpoint"\s*:/.test(l));

/** Merges two changed copies of base. Where both changed the same value, both versions stand between marks, as in git. */
export function merge(base: string, mine: string, theirs: string, theirName: string): string {
  const byLines = mergeLines(base, mine, theirs, ([, a, b]) => marked(a, b, theirName));
  const whole = mergeKeys(base, mine, theirs);
  // The merge by lines keeps the layout of both sides. So only the lines on which it fails are merged by keys.
  if (!whole || (parsed(byLines) !== undefined && !whole.addsTwice)) return byLines;
  const side = (i: 0 | 1 | 2): string => mergeLines(base, mine, theirs, (sides) => sides[i]);
  const byKeys = (!whole.addsTwice && mergeKeys(side(0), side(1), side(2))) || whole;
  // The removal of an entry lays its text out anew.
  const isLaidOut = changes(byKeys.theirs, byKeys.mine).length > byKeys.conflicts;
  return isLaidOut
    ? withMarks(formatted(byKeys.mine), formatted(byKeys.theirs), theirName)
    : withMarks(byKeys.mine, byKeys.theirs, theirName);
}

const marked = (mine: readonly string[], theirs: readonly string[], theirName: string): string[] => [OPENS, ...mine, "=======", ...theirs, `>>>>>>> ${theirName}`];

/** Returns one text that has each difference of two as a conflict. */
function withMarks(mine: string, theirs: string, theirName: string): string {
  const lines = theirs.split("\n");
  return applyChanges(theirs, changes(theirs, mine).map((c) => ({ ...c, lines: marked(c.lines, lines.slice(c.from, c.to), theirName) })));
}

/** settle gets the lines of a conflict as base, mine and theirs have them. */
function mergeLines(base: string, mine: string, theirs: string, settle: (sides: [string[], string[], string[]]) => string[]): string {
  const lines = base.split("\n");
  const own = new Set(changes(base, mine));
  const regions: { from: number; to: number; list: Change[] }[] = [];
  for (const c of [...changes(base, theirs), ...own].sort((p, q) => p.from - q.from || p.to - q.to)) {
    const last = regions.at(-1);
    if (last && (c.from < last.to || c.from === last.from)) {
      last.to = Math.max(last.to, c.to);
      last.list.push(c);
    } else regions.push({ from: c.from, to: c.to, list: [c] });
  }
  return applyChanges(base, regions.map(({ from, to, list }) => {
    const side = (isOwn: boolean): string[] => changed(lines, list.filter((c) => own.has(c) === isOwn), from, to);
    const [a, b] = [side(true), side(false)];
    if (a.length === b.length && a.every((line, i) => line === b[i])) return { from, to, lines: a };
    if (list.length === 1 || list.every(addsEndpoint)) return { from, to, lines: list.flatMap((c) => c.lines) };
    return { from, to, lines: settle([lines.slice(from, to), a, b]) };
  }));
}

/** The offset of the first conflict, or -1. */
export const firstConflict = (text: string): number => text.indexOf(OPENS);

/** Resolves the first conflict for one side. */
export const resolve = (text: string, side: "mine" | "theirs"): string => text.replace(CONFLICT, side === "mine" ? "$1" : "$2");
