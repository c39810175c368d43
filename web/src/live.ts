// Keeps the store up to date: one event stream, the event log,
// and what else the view needs. Everything stops while nobody looks at the page, and comes
// back at once when somebody does.

import type { Event, Overview } from "./api";
import { CallError, listEvents, send, whoAmI } from "./client";
import type { Get, Need } from "./need";
import { Poller } from "./poller";
import { currentPath, withPrefix } from "./prefix";
import { LOADING, needs } from "./resources";
import { managerNow, type State, type Store } from "./store";

/** A stream that says nothing for so long is taken as dead: five steps. */
const SILENCE_MS = 10_000;
/** A proxy that buffers holds the stream back. After this much silence, the page tries to poll instead. */
const BUFFERED_MS = 4000;
/** Retries begin here, double, and stay below MAX_RETRY_MS, with jitter. */
const MIN_RETRY_MS = 1000;
const MAX_RETRY_MS = 15_000;
/** A hidden page lets go of its stream after this long. */
const HIDDEN_MS = 30_000;
/** The stream brings events; the log is asked this often for one that it lost. */
const EVENTS_MS = 60_000;
/** Readings of stored metrics take at most a twentieth of the time, unless they would pause longer than MAX_PAUSE_MS. */
const PAUSE_FACTOR = 20;
const MAX_PAUSE_MS = 60_000;
/** The same for minor readings. Three of them take a fifth of what another may. */
const MINOR = { factor: 300, maxPause: 180_000 };
/** A part of an answer waits so long for the rest. */
const PREVIEW_MS = 250;
/** How many events are read at first. */
const FIRST_EVENTS = 200;

/** The wait before try number n (from 0); random is in [0, 1). */
export function retryDelay(n: number, random: number): number {
  const full = Math.min(MAX_RETRY_MS, MIN_RETRY_MS * 2 ** n);
  return full / 2 + (full / 2) * random;
}

/** Several tables read the series of every node at once, so their pause also grows with the fleet. */
const PAUSE_PER_NODE_MS = 200;

/** The wait after a reading that took so long. A large fleet's figures are read less often, so that an open page takes little of the manager. */
export function pauseAfter(took: number, every: number, nodes = 0): number {
  return Math.max(every, Math.min(MAX_PAUSE_MS, Math.max(took * PAUSE_FACTOR, nodes * PAUSE_PER_NODE_MS)));
}

export class Live {
  readonly #store: Store;
  #stream: EventSource | undefined;
  readonly #poller = new Poller({
    overview: (overview) => this.#polled(overview),
    failed: (err) => this.#lost(err instanceof Error ? err.message : String(err)),
  });
  #tries = 0;
  #retry: number | undefined;
  #watchdog: number | undefined;
  #hide: number | undefined;
  #paused = false;
  #eventsTimer: number | undefined;
  #abort = new AbortController();
  readonly #readers = new Map<string, Reader>();
  #seen: Pick<State, "route" | "me" | "data" | "inView" | "turn"> | undefined;
  #fleet = "";

  constructor(store: Store) {
    this.#store = store;
  }

  /** Starts, and follows the store's route. Called once. */
  start(): void {
    document.addEventListener("visibilitychange", () => this.#visibility());
    // A page that is left may be kept for the way back, its streams with it: a
    // few of those use up all connections that a browser opens to one host.
    addEventListener("pagehide", () => this.#pause());
    addEventListener("pageshow", (e) => {
      if (e.persisted && this.#paused) this.#resume();
    });
    this.#resume();
    this.#store.subscribe(() => this.#follow());
  }

  #follow(): void {
    if (this.#paused) return;
    const { route, me, data, inView, turn } = this.#store.state;
    // The size of the fleet and its troubles decide about a few needs; its traffic, about none.
    const { overview } = this.#store.state;
    const troubles = overview?.cluster.health?.attention?.map((t) => [t.key, t.severity, t.incident?.examples]).join(" ");
    const fleet = `${overview?.nodes?.length ?? 0}/${troubles}`;
    const seen = this.#seen;
    if (seen && seen.route === route && seen.me === me && seen.data === data && seen.inView === inView && seen.turn === turn && this.#fleet === fleet) return;
    this.#seen = { route, me, data, inView, turn };
    this.#fleet = fleet;
    this.#read(seen !== undefined && seen.turn !== turn);
  }

  /** Brings the readers in line with what the view needs; with again set all of them read at once. */
  #read(again: boolean): void {
    const s = this.#store.state;
    const fleet = { nodes: () => this.#store.state.overview?.nodes ?? [], troubles: s.overview?.cluster.health?.attention ?? [] };
    const wanted = new Map(needs({ ...s, ...fleet }).map((n) => [n.path, n]));
    for (const [path, reader] of this.#readers) {
      if (wanted.has(path)) continue;
      reader.stop();
      this.#readers.delete(path);
    }
    const fresh: Reader[] = [];
    for (const [path, need] of wanted) {
      const have = this.#readers.get(path);
      const isOutdated = have?.noteOutdated(need.outdatedBy);
      if (have && !again && !isOutdated) continue;
      const reader = have ?? new Reader(this.#store, need);
      this.#readers.set(path, reader);
      fresh.push(reader);
    }
    // Only now: an answer may change what is needed.
    for (const r of fresh) void r.read();
  }

  #visibility(): void {
    clearTimeout(this.#hide);
    if (document.hidden) this.#hide = window.setTimeout(() => this.#pause(), HIDDEN_MS);
    else if (this.#paused) this.#resume();
    else this.#whoAmI().catch(() => undefined); // another tab may have logged out
  }

  #pause(): void {
    if (this.#paused) return;
    this.#paused = true;
    this.#abort.abort();
    this.#stream?.close();
    this.#poller.stop();
    for (const r of this.#readers.values()) r.stop();
    this.#readers.clear();
    for (const t of [this.#retry, this.#watchdog, this.#eventsTimer]) clearTimeout(t);
    this.#seen = undefined;
  }

  #resume(): void {
    this.#paused = false;
    this.#abort = new AbortController();
    this.#tries = 0;
    this.#open();
    this.#follow();
    void this.#learnVisitor(this.#abort.signal);
  }

  /** Asks until it has an answer, because the views depend on the visitor's rights. The stream tells what is wrong. */
  async #learnVisitor(signal: AbortSignal): Promise<void> {
    for (let tries = 0; !signal.aborted; tries++) {
      try {
        return await this.#whoAmI();
      } catch {
        await new Promise((wake) => setTimeout(wake, retryDelay(tries, Math.random())));
      }
    }
  }

  // The stream of overviews.

  #open(): void {
    clearTimeout(this.#retry);
    this.#stream?.close();
    const stream = new EventSource(withPrefix("/v1/activity/stream"));
    this.#stream = stream;
    this.#watch();
    this.#poller.startAfter(BUFFERED_MS);
    stream.addEventListener("overview", (e: MessageEvent<string>) => {
      if (stream !== this.#stream) return;
      let overview: Overview;
      try {
        overview = JSON.parse(e.data) as Overview;
      } catch {
        this.#lost("the manager sent invalid JSON");
        return;
      }
      this.#tries = 0;
      this.#watch();
      this.#poller.startAfter(BUFFERED_MS);
      this.#store.takeOverview(overview, Date.now());
    });
    stream.addEventListener("event", (e: MessageEvent<string>) => {
      try {
        this.#store.addEvents([JSON.parse(e.data) as Event]);
      } catch {
        // The next reading of the log brings it.
      }
    });
    // What happened while there was no stream stands in the log.
    stream.onopen = () => void this.#readEvents();
    stream.onerror = () => {
      if (stream === this.#stream) this.#lost("the manager cannot be reached");
    };
  }

  /** A poll has overtaken the stream, so the page polls from now on. It tries the stream again after a failure or a pause. */
  #polled(overview: Overview): void {
    this.#stream?.close();
    this.#stream = undefined;
    this.#tries = 0;
    this.#watch();
    this.#store.takeOverview(overview, Date.now());
    void this.#readEvents();
  }

  async #whoAmI(): Promise<void> {
    const { me, clock } = await whoAmI(this.#abort.signal);
    this.#store.takeVisitor(me, clock, Date.now());
  }

  #watch(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = window.setTimeout(() => this.#lost("the manager is not responding"), SILENCE_MS);
  }

  /** Closes the stream, learns why it ended, and opens another one after a while. */
  #lost(problem: string): void {
    this.#stream?.close();
    this.#stream = undefined;
    this.#poller.stop();
    clearTimeout(this.#watchdog);
    this.#store.lose(problem, Date.now());
    this.#retry = window.setTimeout(() => this.#open(), retryDelay(this.#tries++, Math.random()));
    // An EventSource does not tell a status: a plain call does.
    this.#whoAmI().catch((err: unknown) => {
      if (!(err instanceof CallError)) return;
      if (err.status === 401) toLogin();
      else if (this.#store.state.link.state === "lost") this.#store.lose(err.message, Date.now());
    });
  }

  // The event log.

  async #readEvents(): Promise<void> {
    clearTimeout(this.#eventsTimer);
    const { signal } = this.#abort;
    const newest = this.#store.state.events[0]?.id ?? 0;
    try {
      this.#store.addEvents(await listEvents(newest, FIRST_EVENTS, signal));
      if (!this.#store.state.eventsRead) this.#store.set({ eventsRead: true });
    } catch (err) {
      if (signal.aborted) return;
      this.#store.set({ eventsProblem: err instanceof Error ? err.message : String(err) });
    }
    clearTimeout(this.#eventsTimer); // Readings overlap if the manager is slower than the polls.
    if (!signal.aborted) this.#eventsTimer = window.setTimeout(() => void this.#readEvents(), EVENTS_MS);
  }
}

/** Keeps one address read. */
class Reader {
  readonly #store: Store;
  readonly #need: Need;
  #abort = new AbortController();
  #timer: number | undefined;
  #isReading = false;
  #outdatedBy: string | undefined;
  /** The next reading must not reuse the last answer. */
  #isOutdated = false;

  constructor(store: Store, need: Need) {
    this.#store = store;
    this.#need = need;
  }

  /** Reports whether a reading is due at once. One that is under way is left to end, however slow it is. */
  noteOutdated(by: string | undefined): boolean {
    if (by === undefined || by === this.#outdatedBy || this.#isReading) return false;
    this.#outdatedBy = by;
    this.#isOutdated = true;
    return true;
  }

  /** Reads now, and then at its interval. A reading under way is given up. */
  async read(): Promise<void> {
    this.stop();
    const abort = new AbortController();
    this.#abort = abort;
    const { path, every, text, costly, minor } = this.#need;
    const began = performance.now();
    const have = this.#store.state.data.get(path) ?? LOADING;
    const last = this.#isOutdated ? undefined : have.body;
    this.#isOutdated = false;
    this.#isReading = true;
    let pending = true;
    try {
      const get: Get = (address) => send({ method: "GET", path: address, ...(text ? { text } : {}) }, abort.signal);
      const preview = (body: unknown): void => {
        if (pending && !abort.signal.aborted && have.body === undefined) this.#timer = window.setTimeout(() => this.#store.takeData(path, { ...LOADING, state: "ready", body }), PREVIEW_MS);
      };
      const body = await (this.#need.read?.(get, managerNow(this.#store.state, Date.now()) / 1000, last, preview) ?? get(path));
      if (abort.signal.aborted) return;
      this.#isReading = false;
      this.#store.takeData(path, { state: "ready", body, problem: "", status: 200 });
    } catch (err) {
      if (abort.signal.aborted) return;
      this.#isReading = false;
      const status = err instanceof CallError ? err.status : 0;
      if (status === 401) toLogin();
      this.#store.takeData(path, { state: "failed", body: have.body, problem: err instanceof Error ? err.message : String(err), status });
    }
    pending = false;
    if (abort.signal.aborted) return; // The answer has led to the next reading.
    clearTimeout(this.#timer);
    const took = performance.now() - began;
    const least = minor ? Math.max(every, Math.min(MINOR.maxPause, took * MINOR.factor)) : every;
    const pause = costly ? pauseAfter(took, least, this.#store.state.overview?.nodes?.length) : every;
    if (every > 0) this.#timer = window.setTimeout(() => void this.read(), pause);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#abort.abort();
  }
}

/** Goes to the login page, which leads back here. */
function toLogin(): void {
  location.assign(withPrefix(`/login?error=ended&next=${encodeURIComponent(currentPath() + location.search)}`));
}
