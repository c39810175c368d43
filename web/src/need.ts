// How a view says what it wants read. resources.ts lists that for each view, and live.ts reads it.

import { type Params, type Window, withParams } from "./routes";

/** An address whose answer has the type T. */
export type Path<T> = string & { readonly answer?: T };

export type Get = <T>(path: Path<T>) => Promise<T>;

/** One address to keep read. */
export interface Need<T = unknown> {
  path: Path<T>;
  /** Milliseconds between readings; 0 reads once. */
  every: number;
  /** Answers that are not JSON. */
  text?: true;
  /** Its cost grows with the fleet, so a slow reading is repeated later than every says. */
  costly?: true;
  /** It only adds to a view, so a slow reading is repeated later still. */
  minor?: true;
  /** Another reading has shown that the last answer is out of date. Each new value has it read again at once. */
  outdatedBy?: string | undefined;
  /**
   * Puts the answer together from several calls, and path only names it. now is the manager's time in Unix seconds.
   * A first reading can pass a part to preview, which is shown if the rest takes long.
   */
  read?(get: Get, now: number, last: T | undefined, preview?: (part: T) => void): Promise<T>;
}

/** A path with a window as the API's since and until. A live window is a duration, so that the address stays the same. */
export function during(path: string, w: Window, params: Params = {}): string {
  const iso = (time: number): string => new Date(time * 1000).toISOString();
  return withParams(path, { ...params, ...(w.kind === "fixed" ? { since: iso(w.from), until: iso(w.to) } : { since: `${w.seconds}s` }) });
}

/** How often the traffic of a window is read, in milliseconds. */
export const refreshEvery = (w: Window): number => (w.kind === "fixed" ? 30_000 : Math.min(60_000, Math.max(5000, w.seconds * 4)));
