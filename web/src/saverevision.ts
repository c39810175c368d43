// Stores a revision, and finds out what has become of it if the response is lost. The editor and the upload share it.

import type { GroupList, Revision, RevisionList } from "./api";
import { type Call, CallError } from "./client";
import { call, sendChange } from "./lookup";
import { groupsPath, revisionsPath } from "./resources";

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

export const isOutdated = (err: unknown): boolean => err instanceof CallError && err.status === 412;

/** Returns the stored revision. */
export async function save<T extends Revision>(s: Save): Promise<T | Revision> {
  try {
    return (await sendChange(s.call, () => findResult(s), s.onLost)) as T | Revision;
  } catch (err) {
    // An earlier attempt that was stored late makes this one outdated.
    const stored = isOutdated(err) && (await findResult(s));
    if (stored) return stored;
    throw err;
  }
}

/** Returns the current revision of a group, which is 0 if it has none. */
export async function readCurrent(group: string): Promise<number> {
  const groups = await call<GroupList>({ method: "GET", path: groupsPath });
  return groups.items?.find((g) => g.name === group)?.current ?? 0;
}

async function findResult(s: Save): Promise<Revision | undefined> {
  const current = await readCurrent(s.group);
  if (current === 0) return undefined;
  const revisions = await call<RevisionList>({ method: "GET", path: revisionsPath(s.group) });
  return revisions.items?.findLast((r) => IN_EFFECT.includes(r.state) && s.isResult(r, current));
}
