// What happened: the event log, newest first, live.

import { useEffect } from "preact/hooks";
import type { Event } from "../api";
import { Time } from "../components/marks";
import { NamePicker, useChosenGroups, useScope } from "../components/names";
import { WindowPicker } from "../components/window";
import { type Fields, matches, parseFilter } from "../filter";
import { exact, parseTime } from "../format";
import { navigate } from "../navigate";
import { eventsPath } from "../resources";
import { nodeHref, withKey } from "../routes";
import { managerNow, type Store, useData, useEvents, useStore, useWindow } from "../store";
import { pieces } from "../words";

const FIELDS = ["kind", "service", "group", "node", "actor"] as const;

/** The manager searches its log by the same fields. These serve for the events that come later. */
function fields(e: Event): Fields {
  return { kind: e.kind, service: e.display_name ?? "", group: e.group ?? "", node: [e.node ?? "", e.node_name ?? ""], actor: e.actor, message: e.message };
}

export function EventsPage({ store }: { store: Store }) {
  const query = useStore(store, (s) => s.route.query);
  const lost = useStore(store, (s) => s.eventsProblem);
  const text = query.get("q") ?? "";
  const search = { ...useScope(store), filter: text };
  const found = useData(store, eventsPath(useWindow(store), search));
  const isChosen = useChosenGroups(store);
  const events = useEvents(store, undefined, search);
  const problem = lost || found.problem;
  const terms = parseFilter(text, FIELDS);
  return (
    <section aria-labelledby="title">
      <header class="bar"><h1 id="title">Events</h1><WindowPicker store={store} /></header>
      <NamePicker store={store} />
      <div class="filter">
        <input type="search" aria-label="Filter events" placeholder="Filter, e.g. kind:deploy service:shop" value={text} onInput={(e) => navigate(store, withKey(query, "q", e.currentTarget.value), true)} />
      </div>
      {problem && <p class="problem" role="status">The event log cannot be read: {problem}.</p>}
      <EventList store={store} list={events} hasMore={found.body?.more} isPending={!found.body} keep={(e) => isChosen(e.groups) && matches(terms, fields(e))} marked={Number(query.get("id"))} />
    </section>
  );
}

/** At most this many lines are drawn; a filter finds the others. */
const MOST = 300;

interface ListProps {
  store: Store;
  keep: (e: Event) => boolean;
  /** The default is the events of the window. */
  list?: readonly Event[];
  /** The log has older events than the list. */
  hasMore?: boolean | undefined;
  /** The list has only the newest events so far. */
  isPending?: boolean;
  marked?: number;
  most?: number;
}

export function EventList({ store, keep, list, hasMore, isPending, marked = 0, most = MOST }: ListProps) {
  const inWindow = useEvents(store);
  const read = useStore(store, (s) => s.eventsRead);
  const events = list ?? inWindow;
  const nodes = useStore(store, (s) => s.overview?.nodes);
  const now = managerNow(store.state, Date.now());
  const names = new Map((nodes ?? []).map((n) => [n.id, n.name || n.id]));
  const kept = events.filter(keep);
  const there = kept.some((e) => e.id === marked);
  useEffect(() => {
    if (there) document.getElementById(`event-${marked}`)?.scrollIntoView({ block: "center" });
  }, [marked, there]);
  if (kept.length === 0) return <p class="none">{(list || read) && !isPending ? "No events." : "Loading events…"}</p>;
  return (
    <>
      <ol class="events">
        {kept.slice(0, most).map((e) => (
          <li key={e.id} id={`event-${e.id}`} class={e.id === marked ? "marked" : undefined} data-testid={`event-${e.id}`}>
            <Time at={parseTime(e.time)} now={now} exact />
            <code>{e.kind}</code>
            <span class="message">{pieces(e.message, names).map((p, i) => (p.href ? <a key={i} href={p.href}>{p.text}</a> : <span key={i}>{p.text}</span>))}</span>
            <span class="aside">
              {e.display_name ?? e.group}
              {e.node && <> <a href={nodeHref(e.node)}>{names.get(e.node) ?? e.node}</a></>} by {names.get(e.actor) ?? e.actor}
            </span>
          </li>
        ))}
      </ol>
      {most === MOST && kept.length > MOST && <p class="aside">{hasMore && "More than "}{exact(kept.length - MOST)} older events are not shown. A filter of the events searches those too.</p>}
    </>
  );
}
