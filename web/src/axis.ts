// The axis of values of a chart. Pure functions.

/** The smallest and largest value above zero; undefined without any. */
export function extent(columns: readonly (readonly (number | null)[])[]): { min: number; max: number } | undefined {
  let min = Infinity;
  let max = -Infinity;
  for (const column of columns) {
    for (const v of column) {
      if (v === null || v <= 0) continue;
      if (v < min) min = v;
      if (v > max) max = v;
    }
  }
  return max === -Infinity ? undefined : { min, max };
}

/** Whether latency needs a log axis: its span is over a decade. */
export function needsLog(e: { min: number; max: number } | undefined): boolean {
  return e !== undefined && e.max / e.min > 10;
}

/** Ticks of a log axis: 1, 2 and 5 of each decade, or the decades alone when there would be more than max of them. */
export function logTicks(min: number, max: number, most = 6): number[] {
  const pick = (steps: readonly number[]): number[] => {
    const ticks: number[] = [];
    for (let e = Math.floor(Math.log10(min)); e <= Math.ceil(Math.log10(max)); e++) {
      for (const s of steps) {
        const v = Number(`${s}e${e}`);
        if (v >= min * 0.999 && v <= max * 1.001) ticks.push(v);
      }
    }
    return ticks;
  };
  for (const steps of [[1, 2, 5], [1, 3], [1]]) {
    const ticks = pick(steps);
    if (ticks.length <= most) return ticks;
  }
  return pick([1]);
}
