// Stores a revision, and finds out what has become of it if the response is lost. The editor and the upload share it.

import type { GroupList, Revision, RevisionList } from "./api";
import { type Call, CallError, send } from "./client";
import { groupsPath, revisionsPath } from "./resources";

const RETRY_MS = 2000;

/** The states of the revisions that the current one can be, or build on. */
const IN_EFFECT: readonly Revision["state"][] = ["draft", "rolling_out", "desired"];

export interface Save {
  group: string;
  /** It must have an If-Match, so that repeating it cannot store the change twice. */
  call: Call;
  /** Tells the revision that it stores from others. current is the group's current revision. */
  isResult: (r: Revision, current: number) => boolean;
  /** Called when no response has come, and the search begins. */
  onLost: () => void;
}

export const FINDING_OUT = "No response came. Asking the manager whether it was saved…";

/** Whether the manager may have carried out a call that failed with err. A proxy reports a lost response as 502 or 504. */
const isLost = (err: unknown): boolean => !(err instanceof CallError) || err.status < 400 || err.status >= 502;

export const isOutdated = (err: unknown): boolean => err instanceof CallError && err.status === 412;

/** Returns the stored revision, or fails once it is known that there is none. signal ends only the search. */
export async function save<T extends Revision>(s: Save, signal: AbortSignal): Promise<T | Revision> {
  try {
    return await send<T>(s.call, new AbortController().signal);
  } catch (err) {
    // An earlier attempt that was stored late makes this one outdated.
    if (!isLost(err) && !isOutdated(err)) throw err;
    if (isLost(err)) s.onLost();
    const stored = await awaitAnswer(() => findResult(s, signal), signal);
    if (stored) return stored;
    throw isLost(err) ? new Error("no response came, and the manager has no such revision") : err;
  }
}

/** Returns the current revision of a group, which is 0 if it has none. */
export async function readCurrent(group: string, signal: AbortSignal): Promise<number> {
  const groups = await send<GroupList>({ method: "GET", path: groupsPath }, signal);
  return groups.items?.find((g) => g.name === group)?.current ?? 0;
}

async function findResult(s: Save, signal: AbortSignal): Promise<Revision | undefined> {
  const current = await readCurrent(s.group, signal);
  if (current === 0) return undefined;
  const revisions = await send<RevisionList>({ method: "GET", path: revisionsPath(s.group) }, signal);
  return revisions.items?.findLast((r) => IN_EFFECT.includes(r.state) && s.isResult(r, current));
}

/** Repeats a question until the manager answers it. */
async function awaitAnswer<T>(ask: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (;;) {
    try {
      return await ask();
    } catch (err) {
      if (signal.aborted || !isLost(err)) throw err;
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}
