// Backend hosts that nodes have taken out of use. Pure functions.

import { and, plural } from "./format";
import type { Sample } from "./resources";
import { joinBackend } from "./search";

/** The ids of the nodes that have ejected each host. */
export type Ejections = ReadonlyMap<string, ReadonlySet<string>>;

/** The backend that a series is about, named as the API names it. */
export const backendOf = ({ metric }: Sample): string => joinBackend(metric.server_address ?? "", metric.server_port);

export function ejectionsIn(samples: readonly Sample[] = []): Ejections {
  const all = new Map<string, Set<string>>();
  for (const s of samples) all.set(backendOf(s), (all.get(backendOf(s)) ?? new Set<string>()).add(s.metric.instance ?? ""));
  return new Map([...all].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true })));
}

/** "is ejected by gw-1 and gw-2". */
export function ejectedBy(nodes: ReadonlySet<string>, nameOf: (id: string) => string, now: boolean): string {
  return `${now ? "is" : "was"} ejected by ${nodes.size <= 3 ? and([...nodes].map(nameOf).sort()) : plural(nodes.size, "gateway")}`;
}
