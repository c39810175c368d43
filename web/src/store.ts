// The one store of the page. live.ts writes into it what the event stream and
// the queries bring; components read it by useStore and never fetch.

import { useEffect, useMemo, useReducer, useRef } from "preact/hooks";
import type { Event, Fault, Me, Overview } from "./api";
import type { Path } from "./need";
import { eventsPath, type Loaded, loaded } from "./resources";
import { parseRoute, type Route, routeByName, type Window, windowOf } from "./routes";
import type { Search } from "./search";
import type { Naming } from "./traffic";
import type { InView } from "./trends";

/** How the event stream stands. */
export interface Link {
  state: "connecting" | "live" | "lost";
  /** Since when, by this machine's clock. */
  since: number;
  /** What went wrong, in words, while lost. */
  problem: string;
}

/** How an action goes, or went. */
export interface Doing {
  state: "running" | "done" | "failed";
  /** When it began, by this machine's clock. */
  at: number;
  body: unknown;
  problem: string;
  faults: readonly Fault[];
  /** The present version, if the action named an older one. */
  conflict?: string | undefined;
}

export interface State {
  me: Me | undefined;
  overview: Overview | undefined;
  /** When it came, by this machine's clock. */
  received: number;
  /** The manager's clock less this machine's, in milliseconds. */
  skew: number;
  link: Link;
  /** Newest first, at most KEEP_EVENTS. */
  events: Event[];
  /** The log was read once: no events are none. */
  eventsRead: boolean;
  eventsProblem: string;
  route: Route;
  /** What views read beside the stream, by address. */
  data: ReadonlyMap<string, Loaded<unknown>>;
  /** The rows of tables whose trends are read. */
  inView: InView;
  /** Rises when the view's data should be read again at once. */
  turn: number;
  /** How actions go, by their key. */
  doing: ReadonlyMap<string, Doing>;
}

const KEEP_EVENTS = 1000;
/** Addresses whose answers are kept for the way back. */
const KEEP_DATA = 60;
/** Clocks closer than this are taken as equal: an answer is as old as that, and tells whole seconds. */
const SKEW_TOLERANCE_MS = 2000;

export class Store {
  #state: State;
  #listeners = new Set<() => void>();

  constructor(path: string, now: number) {
    this.#state = {
      me: undefined,
      overview: undefined,
      received: 0,
      skew: 0,
      link: { state: "connecting", since: now, problem: "" },
      events: [],
      eventsRead: false,
      eventsProblem: "",
      route: parseRoute(path),
      data: new Map(),
      inView: {},
      turn: 0,
      doing: new Map(),
    };
  }

  get state(): State {
    return this.#state;
  }

  /** Calls f after each change, until the returned function is called. */
  subscribe(f: () => void): () => void {
    this.#listeners.add(f);
    return () => this.#listeners.delete(f);
  }

  set(patch: Partial<State>): void {
    this.#state = { ...this.#state, ...patch };
    if (patch.route || patch.overview) this.#state.route = routeByName(this.#state.route, this.#state.overview?.nodes ?? []);
    for (const f of [...this.#listeners]) f();
  }

  /** Takes one event of the stream. */
  takeOverview(o: Overview, now: number): void {
    const s = this.#state;
    this.set({ overview: o, received: now, link: s.link.state === "live" ? s.link : { state: "live", since: now, problem: "" } });
  }

  /** Takes who is looking, and the manager's clock as it was about now. */
  takeVisitor(me: Me, clock: number | undefined, now: number): void {
    const off = clock === undefined ? 0 : clock - now;
    this.set({ me, skew: Math.abs(off) > SKEW_TOLERANCE_MS ? off : 0 });
  }

  /** Takes an answer, or the news that there is none. */
  takeData(path: string, entry: Loaded<unknown>): void {
    const data = new Map(this.#state.data);
    data.delete(path); // so that the newest stands last
    data.set(path, entry);
    for (const old of data.keys()) {
      if (data.size <= KEEP_DATA) break;
      data.delete(old);
    }
    this.set({ data });
  }

  /** Says how an action goes. */
  progress(key: string, d: Doing | undefined): void {
    const doing = new Map(this.#state.doing);
    if (d) doing.set(key, d);
    else doing.delete(key);
    this.set({ doing });
  }

  /** Has the view's data read again. */
  readAgain(): void {
    this.set({ turn: this.#state.turn + 1 });
  }

  /** Drops all answers, because those of other views may hold a name that was erased. */
  forget(): void {
    this.set({ data: new Map(), turn: this.#state.turn + 1 });
  }

  /** Says that the stream is gone; the last data stay. */
  lose(problem: string, now: number): void {
    const { link } = this.#state;
    const since = link.state === "lost" ? link.since : now;
    if (link.state !== "lost" || link.problem !== problem) this.set({ link: { state: "lost", since, problem } });
  }

  /** Adds events in any order; an id that is known already is not added again. */
  addEvents(more: readonly Event[]): void {
    const known = new Set(this.#state.events.map((e) => e.id));
    const added = more.filter((e) => !known.has(e.id));
    if (added.length === 0 && this.#state.eventsProblem === "") return;
    const events = [...this.#state.events, ...added].sort((a, b) => b.id - a.id).slice(0, KEEP_EVENTS);
    this.set({ events, eventsProblem: "" });
  }
}

/** The manager's time now, as far as it is known. */
export function managerNow(s: State, now: number): number {
  return now + s.skew;
}

/** Data older than this are shown greyed with their age: three missed steps of the stream. */
export const STALE_MS = 7000;

/** How old the data are, in milliseconds; 0 while they are fresh. */
export function staleFor(s: State, now: number): number {
  if (s.overview === undefined) return 0;
  const age = now - s.received;
  return age > STALE_MS || (s.link.state === "lost" && age > STALE_MS / 2) ? age : 0;
}

/** Reads a part of the store and renders again when that part is another one (by Object.is). */
export function useStore<T>(store: Store, select: (s: State) => T): T {
  const [, render] = useReducer((n: number) => n + 1, 0);
  const value = select(store.state);
  const last = useRef({ select, value });
  last.current = { select, value };
  useEffect(() => {
    const check = (): void => {
      if (!Object.is(last.current.select(store.state), last.current.value)) render(undefined);
    };
    check(); // what changed between render and subscription
    return store.subscribe(check);
  }, [store]);
  return value;
}

/** Reads what is known of an address. A path of undefined is still loading. */
export function useData<T>(store: Store, path: Path<T> | undefined): Loaded<T> {
  return useStore(store, (s) => loaded(s.data, path));
}

/** Whether the cluster has managed gateways, or configurations for them. Until then, what needs them is out of the way. */
export function useManaged(store: Store): boolean {
  return useStore(store, (s) => Boolean(s.overview?.has_revisions || s.overview?.nodes?.some((n) => n.managed)));
}

/** The window of time that the URL names. */
export function useWindow(store: Store): Window {
  const route = useStore(store, (s) => s.route);
  return useMemo(() => windowOf(route), [route]);
}

/** Names nodes and services, or gives their ids and groups. It stays the same while only their traffic changes. */
export function useNaming(store: Store): Naming {
  const fleet = useStore(store, (s) => s.overview?.nodes?.map((n) => n.id + n.name + n.group + n.service).join());
  return useMemo(() => {
    const nodes = store.state.overview?.nodes ?? [];
    const names = new Map(nodes.map((n) => [n.id, n.name]));
    const service = (group: string): string => nodes.find((n) => n.group === group)?.service || group || "unmanaged gateways";
    const isManaged = (group: string): boolean => group !== "" && !nodes.some((n) => n.group === group && !n.managed);
    return { node: (id) => names.get(id) || id, service, isManaged, groups: new Set(nodes.map((n) => n.group)).size > 1 };
  }, [fleet]);
}

export const useNodeNames = (store: Store): Naming["node"] => useNaming(store).node;

/** The events of a range in Unix seconds, or else of the window, newest first. */
export function useEvents(store: Store, range?: { from: number; to: number }, scope?: Search & { filter?: string }): readonly Event[] {
  const w = useWindow(store);
  const live = useStore(store, (s) => s.events);
  const past = useData(store, eventsPath(w, scope)).body?.items;
  return useMemo(() => {
    const { from, to } = range ?? (w.kind === "fixed" ? w : { from: managerNow(store.state, Date.now()) / 1000 - w.seconds, to: Infinity });
    const all = new Map([...(past ?? []), ...live].map((e) => [e.id, e]));
    return [...all.values()].filter((e) => Date.parse(e.time) >= from * 1000 && Date.parse(e.time) <= to * 1000).sort((a, b) => b.id - a.id);
  }, [w, live, past, range?.from, range?.to]);
}

/** The time now, by this machine's clock; renders again each second. */
export function useNow(): number {
  const [, render] = useReducer((n: number) => n + 1, 0);
  useEffect(() => {
    const timer = setInterval(() => render(undefined), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}
