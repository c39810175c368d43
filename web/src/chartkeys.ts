// Selects a time in a chart with the keyboard. Pure functions.

/** The steps that the keys have marked, by their indexes. A mark grows from its anchor to its cursor. */
export interface KeyMark {
  anchor: number;
  cursor: number;
}

/** Page Up and Page Down move by so many steps. */
const PAGE = 10;

/**
 * The mark after a key, or undefined if the key does not move it. The first key marks the newest step.
 * With Shift the anchor stays, so that the mark grows.
 */
export function moveMark(mark: KeyMark | undefined, key: string, grows: boolean, steps: number): KeyMark | undefined {
  const newest = steps - 1;
  const from = mark?.cursor ?? newest;
  const targets: Record<string, number> = {
    ArrowLeft: mark ? from - 1 : newest,
    ArrowRight: from + 1,
    PageUp: from - PAGE,
    PageDown: from + PAGE,
    Home: 0,
    End: newest,
  };
  const target = targets[key];
  if (target === undefined || steps === 0) return undefined;
  const within = (index: number): number => Math.max(0, Math.min(newest, index));
  const cursor = within(target);
  return { anchor: grows ? within(mark?.anchor ?? newest) : cursor, cursor };
}

/** The time that a mark covers. */
export function timeOfMark(
  mark: KeyMark,
  steps: readonly { from: number; to: number }[],
): { from: number; to: number } | undefined {
  const first = steps[Math.min(mark.anchor, mark.cursor)];
  const last = steps[Math.max(mark.anchor, mark.cursor)];
  return first && last && { from: first.from, to: last.to };
}
