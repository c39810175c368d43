// Divides what the manager says about incidents among the parts of the overview, so that
// each sentence stands there once. Pure functions.

import type { Event, Incident } from "./api";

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
