// Divides what the manager says about incidents among the parts of the overview, so that
// each sentence stands there once. Pure functions.

import type { Event, Incident } from "./api";

/** The summary of an incident of the traffic has these phrases in a row: the place with a colon, the cause, a period, and further sentences. */
function aroundCause({ summary, cause }: Incident): { place: string; further: string } {
  const texts = (summary ?? []).map((p) => p.text ?? "");
  const at = texts.findIndex((text, i) => text === cause && texts[i + 1] === ".");
  if (at < 1) return { place: "", further: "" };
  return { place: texts[at - 1]?.replace(/^[\s,:]+/, "") ?? "", further: texts.slice(at + 2).join("").trim() };
}

/** The cause, after the nodes or the revision to which it is confined. */
export const causeOf = (i: Incident): string => aroundCause(i).place + (i.cause ?? "");

/** The sentences about the origin, about other causes, and about what to do. */
export const findingsOf = (i: Incident): string => aroundCause(i).further;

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

/**
 * An incident as its card shows it. One that lasts takes title, start and counts from the episode that its sentence
 * is about, because an earlier one can have had another cause. others counts the episodes that this leaves out.
 */
export function asCard(i: Incident): Incident & { others: number } {
  const { episodes = [] } = i;
  const lead = episodes.find((e) => e.title);
  if (!lead?.title || i.until) return { ...i, others: 0 };
  // Callers are counted only for the whole incident.
  const { consumers: _consumers, consumer_count: _count, reported_users: _users, ...common } = i;
  return {
    ...common,
    title: lead.title,
    since: lead.since,
    requests: lead.failed + lead.slow + (lead.missing ?? 0),
    others: episodes.length - 1,
  };
}
