// Finds out whether a change was stored when its response is lost.

import { type Call, CallError, send } from "./client";
import type { Path } from "./need";

/** Reads the manager. If the change is stored, it returns what stands in for the response, and else nothing. */
export type Lookup = () => Promise<unknown>;

export const call = <T>(c: Call): Promise<T> => send<T>(c, new AbortController().signal);

/** Returns the lookup that reads a path, and lets find search the response for the change. */
export function lookup<T>(path: Path<T>, find: (body: T) => unknown): Lookup {
  return async () => find(await call<T>({ method: "GET", path }));
}

/** No response, and those of a proxy that has got none. */
const LOST_STATUSES = [0, 502, 504];
/** The manager may still be storing the change, or be on its way back, so one reading does not decide. */
const READINGS = 3;
const PAUSE_MS = 1000;

/** Makes a call that changes something. If the response is lost, it calls onLost, and asks isStored. */
export async function sendChange(change: Call, isStored: Lookup | undefined, onLost?: () => void): Promise<unknown> {
  try {
    return await call(change);
  } catch (err) {
    const isLost = err instanceof CallError && LOST_STATUSES.includes(err.status);
    if (!isLost || !isStored) throw err;
    onLost?.();
    return recover(err, isStored);
  }
}

async function recover(loss: CallError, isStored: Lookup): Promise<unknown> {
  let verdict = "";
  for (let reading = 0; reading < READINGS; reading++) {
    if (reading > 0) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    try {
      const found = await isStored();
      if (found) return found;
      verdict = "the response was lost, and the manager has not stored the change";
    } catch {
      verdict = `${loss.message}, so it is unknown whether the change was stored`;
    }
  }
  throw new CallError(loss.status, verdict);
}

/** The page knows the manager's clock only to some seconds. */
const CLOCK_SLACK_MS = 5000;

/** Reports whether a time of the manager is not before start. */
export const isSince = (time: string | undefined, start: number): boolean =>
  Date.parse(time ?? "") >= start - CLOCK_SLACK_MS;
