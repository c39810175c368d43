// Divides what the manager says about incidents among the parts of the overview, so that
// each sentence stands there once. Pure functions.

import type { Event, Incident } from "./api";
import { mayReturn } from "./health";

/** The top of the overview lists so many that last, and so many that have just ended. */
export const MOST_INCIDENTS = 5;

/** Divides the incidents that are over between the top of the overview and its history. The stream can still have one as current. */
export function dividePast(past: readonly Incident[], current: readonly Incident[], now: number): { ended: Incident[]; history: Incident[] } {
  const over = past.filter((i) => i.until && !current.some((c) => c.id === i.id));
  const ended = over.filter((i) => i.severity === "critical" && mayReturn(i, now) && !i.silenced_by).slice(0, MOST_INCIDENTS);
  return { ended, history: over.filter((i) => !ended.includes(i)) };
}

/** Keeps the first event of each incident, and all other events. */
export function oncePerIncident(events: readonly Event[]): Event[] {
  const seen = new Set<string>();
  return events.filter((e) => {
    const id = e.kind.startsWith("incident.") ? (e.data as Partial<Incident> | undefined)?.id : undefined;
    if (!id) return true;
    const isFirst = !seen.has(id);
    seen.add(id);
    return isFirst;
  });
}
