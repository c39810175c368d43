import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { overview } from "./fixtures";
import { Live } from "./live";
import { staleFor, Store } from "./store";

/** An event stream that says only what a test makes it say. */
class Stream extends EventTarget {
  static latest: Stream;
  isClosed = false;

  constructor() {
    super();
    Stream.latest = this;
  }

  close(): void {
    this.isClosed = true;
  }

  sendOverview(): void {
    this.dispatchEvent(new MessageEvent("overview", { data: JSON.stringify(overview([])) }));
  }
}

let polls = 0;
let isDown = false;
let store: Store;

async function respond(path: string): Promise<Response> {
  if (isDown) throw new TypeError("no connection");
  if (path !== "/v1/overview") return Response.json({});
  polls++;
  return Response.json(overview([]));
}

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("window", globalThis);
  vi.stubGlobal("document", new EventTarget());
  vi.stubGlobal("addEventListener", () => undefined);
  vi.stubGlobal("EventSource", Stream);
  vi.stubGlobal("fetch", respond);
  polls = 0;
  isDown = false;
  store = new Store("/license", Date.now());
  new Live(store).start();
});

afterEach(() => {
  vi.clearAllTimers();
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("a page whose stream works never polls", async () => {
  for (let i = 0; i < 30; i++) {
    Stream.latest.sendOverview();
    await vi.advanceTimersByTimeAsync(2000);
  }
  expect(polls).toBe(0);
});

test("a page whose stream is held back polls, and stays live", async () => {
  await vi.advanceTimersByTimeAsync(4500);
  for (let second = 0; second < 60; second++) {
    expect(store.state.link.state).toBe("live");
    expect(staleFor(store.state, Date.now())).toBe(0);
    await vi.advanceTimersByTimeAsync(1000);
  }
  expect(polls).toBe(31);
  expect(Stream.latest.isClosed).toBe(true);
});

test("a page that polls notices an outage, and recovers", async () => {
  await vi.advanceTimersByTimeAsync(5000);
  isDown = true;
  await vi.advanceTimersByTimeAsync(3000);
  expect(store.state.link.state).toBe("lost");
  isDown = false;
  await vi.advanceTimersByTimeAsync(20_000);
  expect(store.state.link.state).toBe("live");
});
