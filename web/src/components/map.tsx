// The map: from left to right gateways, backends, and what lies behind those. Each service has a lane.

import { useRef, useState } from "preact/hooks";
import { mayReadAllTraces } from "../access";
import type { Incident } from "../api";
import { plural } from "../format";
import { type LinkTime, SAME_TIME } from "../links";
import { dependenciesNeed, groupsOf, type Lane, laneOf, type MapFacts } from "../map";
import { totalRate } from "../maplayout";
import { scopeOfGroups } from "../members";
import type { Answer } from "../question";
import { type Store, useData, useNaming, useStore } from "../store";
import { useIncidents } from "./incidents";
import { MapLane } from "./maplane";
import { useMembers } from "./names";

/** Beyond so many lanes, those of calm services are folded. */
const MOST_LANES = 4;

interface Props {
  store: Store;
  answer: Answer;
  /** Confines the map to its part, which begins with its endpoints. */
  incident?: Incident;
  time?: LinkTime;
}

export function ClusterMap({ store, answer, incident, time = SAME_TIME }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = useRef(new Map<string, Set<string>>()).current;
  const { window } = answer.question;
  const nodes = useStore(store, (s) => s.overview?.nodes);
  const readsTraces = useStore(store, (s) => mayReadAllTraces(s.me));
  const behind = useData(store, dependenciesNeed(window, incident && scopeOfGroups(incident.groups)).path);
  const [naming, members, incidents] = [useNaming(store), useMembers(store), useIncidents(store)];
  if (!answer.map) return null;

  const facts: MapFacts = {
    sources: incident ? answer.tables[0] : answer.map.gateways,
    backends: answer.map.backends,
    nodes: window.kind === "live" ? (nodes ?? []) : [],
    nameOfNode: naming.node,
    incidents: incident ? [incident] : incidents,
    dependencies: readsTraces ? (behind.body ?? { items: [] }) : undefined,
  };
  const nameOf = (group: string): string =>
    members.find((m) => m.group === group)?.display_name ?? naming.service(group);
  const lanes = (incident?.groups ?? groupsOf(facts))
    .toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)))
    .map((group) => laneOf(facts, group, shown.get(group) ?? new Set(), incident))
    .filter((lane) => lane.sources.length > 0);
  if (lanes.length === 0) return null;
  for (const { group, sources, backends } of lanes)
    shown.set(group, new Set([...sources, ...backends].map((b) => b.id)));

  const isTroubled = (lane: Lane): boolean => [...lane.sources, ...lane.backends].some((b) => b.tone);
  const drawn = lanes.filter((lane, i) => showsAll || i < MOST_LANES || isTroubled(lane));
  const busiest = Math.max(...lanes.flatMap((lane) => [totalRate(lane.sources), totalRate(lane.backends)]));
  const unexamined = behind.body?.unexamined;
  return (
    <section class="map panel" aria-label="Map" data-testid="map">
      {drawn.map((lane) => (
        <MapLane
          key={lane.group}
          {...{ store, lane, busiest, window, time }}
          title={lanes.length > 1 ? nameOf(lane.group) : incident ? "Endpoints" : "Gateways"}
          ofIncident={Boolean(incident)}
          filters={answer.question.filters}
        />
      ))}
      {drawn.length < lanes.length && (
        <button type="button" class="linkish" onClick={() => setShowsAll(true)}>
          Show {plural(lanes.length - drawn.length, "more service")}
        </button>
      )}
      {unexamined && <p class="aside">The traces of {plural(unexamined, "backend")} were not read.</p>}
      {behind.problem && <p class="aside">What lies behind the backends could not be read: {behind.problem}</p>}
    </section>
  );
}
