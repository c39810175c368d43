import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CallError } from "../client";
import { Session } from "./session";
import type { Files, Subject } from "./subject";

/** Like the browser's, it has its items as its own properties. */
const newStorage = (): Storage => Object.create({
  getItem(this: Storage, key: string) { return this[key] ?? null; },
  setItem(this: Storage, key: string, text: string) { this[key] = text; },
  removeItem(this: Storage, key: string) { delete this[key]; },
});

let revisions: Record<number, Files>;
const subject: Subject = {
  key: "default",
  place: (f) => f,
  async load(revision) {
    const files = revisions[revision];
    if (!files) throw new CallError(404, "no such revision");
    return { revision, files, about: undefined, etag: "tag", write: () => ({ method: "PUT", path: "/" }) };
  },
};

async function visit(revision = 1, tab = newStorage()) {
  vi.stubGlobal("sessionStorage", tab);
  const session = new Session(subject, "ann", () => undefined);
  await session.follow(revision);
  const type = (text: string): void => {
    vi.stubGlobal("sessionStorage", tab);
    session.edit("a", text);
    vi.runAllTimers();
  };
  return { session, type, text: () => session.state.files["a"], reload: () => visit(revision, tab) };
}

beforeEach(() => {
  revisions = { 1: { a: "base" } };
  vi.useFakeTimers();
  vi.stubGlobal("window", globalThis);
  vi.stubGlobal("localStorage", newStorage());
  vi.stubGlobal("fetch", async () => new Response("{}"));
});
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test("each of two tabs gets its own draft back, and a third gets the newest", async () => {
  const [one, two] = [await visit(), await visit()];
  one.type("one");
  two.type("two");
  expect([(await one.reload()).text(), (await two.reload()).text(), (await visit()).text()]).toEqual(["one", "two", "two"]);
});

test("saving in one tab keeps the draft of another", async () => {
  const [one, two] = [await visit(), await visit()];
  one.type("one");
  two.type("two");
  await one.session.review();
  await one.session.save();
  expect((await visit()).text()).toBe("two");
  await two.session.review();
  await two.session.save();
  expect(Object.keys(localStorage)).toEqual([]);
});

test("a draft outlives a revision that only renames its file", async () => {
  (await visit()).type("mine");
  revisions[2] = { b: "base" };
  expect((await visit(2)).session.state).toMatchObject({ files: { a: "mine" }, newer: { revision: 2 } });
});

test("discarding a draft whose revision is gone keeps what was typed since", async () => {
  (await visit()).type("old");
  revisions = { 2: { a: "other" } };
  const { session, type } = await visit(2);
  expect(session.state.orphan).toBe("old");
  type("new");
  session.discardOrphan();
  expect(session.state).toMatchObject({ orphan: "", files: { a: "new" } });
});

test("a merge waits until the conflict of the one before is resolved", async () => {
  const { session, type, text } = await visit();
  type("mine");
  for (const revision of [2, 3]) {
    revisions[revision] = { a: `theirs ${revision}` };
    await session.follow(revision);
    session.merge();
  }
  expect(text()).toBe("<<<<<<< your draft\nmine\n=======\ntheirs 2\n>>>>>>> revision 2");
  expect(session.state.newer?.revision).toBe(3);
});
