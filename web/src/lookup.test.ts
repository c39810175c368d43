import { afterEach, expect, test, vi } from "vitest";
import { lookup, sendChange } from "./lookup";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.useRealTimers();
});

const lost = () => Promise.reject(new TypeError("network error"));
const answer =
  (body: unknown, status = 200) =>
  async () =>
    Response.json(body, { status });

/** Saves with a manager that responds to the change and to readings in some way. It returns the body or the error. */
async function save(toChange: () => Promise<Response>, toReading: () => Promise<Response>): Promise<unknown> {
  vi.useFakeTimers();
  vi.stubGlobal("fetch", (_: string, { method }: RequestInit) => (method === "GET" ? toReading() : toChange()));
  const isStored = lookup<{ saved?: string }>("/v1/thing", (body) => body.saved);
  const result = sendChange({ method: "PUT", path: "/v1/thing" }, isStored).catch((err: unknown) => err);
  await vi.runAllTimersAsync();
  return result;
}

test.each([lost, answer({}, 504)])("a change whose response is lost is found", async (toChange) => {
  expect(await save(toChange, answer({ saved: "yes" }))).toBe("yes");
});

test("otherwise the error says whether it was stored", async () => {
  expect(String(await save(lost, answer({})))).toContain("has not stored the change");
  expect(String(await save(lost, lost))).toContain("it is unknown whether the change was stored");
});

test("a conflict has the present version, and is not looked up", async () => {
  const conflict = answer({ detail: "ann changed it", version: "2" }, 412);
  expect(await save(conflict, answer({ saved: "yes" }))).toMatchObject({ message: "ann changed it", conflict: "2" });
});
