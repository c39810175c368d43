// The lines of charts that follow a grouping. Pure functions.

import type { TrafficList } from "./api";
import { plural } from "./format";
import type { Search } from "./search";
import { type Counts, countsOf, type Dimension, KINDS, type Naming, rowsBy, type Step, stepsOf, valueOf } from "./traffic";

export interface Series {
  id: string;
  name: string;
  /** Selects it, if anything can. */
  filter: Search | undefined;
  steps: Step[];
  total: Counts;
}

/** The id of the series that sums up all rows without one of their own. */
export const REST = "rest";

/**
 * The series of a ranked list, and then the rest. They are ordered by name, so that they keep their colors when their ranks change.
 * Quantiles do not add up, so those of the whole range come from the table.
 */
export function seriesOf(ranked: TrafficList, table: TrafficList | undefined, by: readonly Dimension[], naming: Naming, calls: boolean): Series[] {
  const named = { ...naming, groups: new Set(table?.rows?.map((r) => r.group)).size > 1 };
  const split = (list: TrafficList | undefined) => rowsBy(list, (row) => (row.rest ? REST : JSON.stringify(by.map((d) => valueOf(row, d, named).id))));
  const whole = split(table);
  const all = [...split(ranked)].map(([id, rows]): Series => {
    const steps = stepsOf(ranked, rows, calls);
    const total = { ...countsOf(undefined), latency: whole.get(id)?.[0]?.latency ?? null };
    for (const key of [...KINDS, "requests"] as const) total[key] = steps.reduce((sum, s) => sum + s[key], 0);
    if (id === REST) return { id, name: plural(ranked.rest_keys ?? 0, "other"), filter: undefined, steps, total };
    const values = by.map((d) => valueOf(rows[0] ?? {}, d, named));
    const filter = values.every((v) => v.filter) ? Object.assign({}, ...values.map((v) => v.filter)) : undefined;
    return { id, name: values.map((v) => v.name).join(", "), filter, steps, total };
  });
  return all.sort((a, b) => Number(a.id === REST) - Number(b.id === REST) || a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** A rest with this many times the requests of any other series would press those flat. */
const DWARFS = 2;

/** Whether the requests of the rest need an axis of their own. */
export function restDwarfs(all: readonly Series[]): boolean {
  const rest = all.find((s) => s.id === REST);
  return rest !== undefined && all.every((s) => s === rest || rest.total.requests > DWARFS * s.total.requests);
}
