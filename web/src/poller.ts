// Reads the overview again and again, for a page whose event stream is held back by a proxy.

import type { Overview } from "./api";
import { send } from "./client";

/** The manager makes an overview this often. */
const POLL_MS = 2000;

export interface PollerEvents {
  overview(overview: Overview): void;
  /** The poller has stopped. */
  failed(err: unknown): void;
}

export class Poller {
  readonly #events: PollerEvents;
  #abort = new AbortController();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(events: PollerEvents) {
    this.#events = events;
  }

  /** Begins to poll after a delay in milliseconds. It gives up an earlier start. */
  startAfter(delay: number): void {
    this.stop();
    this.#abort = new AbortController();
    this.#schedule(delay, this.#abort.signal);
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#abort.abort();
  }

  #schedule(delay: number, signal: AbortSignal): void {
    this.#timer = setTimeout(() => void this.#poll(signal), delay);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    let overview: Overview;
    try {
      overview = await send<Overview>({ method: "GET", path: "/v1/overview" }, signal);
    } catch (err) {
      if (!signal.aborted) this.#events.failed(err);
      return;
    }
    if (signal.aborted) return;
    this.#schedule(POLL_MS, signal);
    this.#events.overview(overview);
  }
}
