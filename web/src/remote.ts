// What the charts say while the remote metrics engine is away or behind.

import type { Remote } from "./api";
import { when, windowName } from "./format";

/** Says since when data is missing and what still works; empty when nothing is missing. */
export function remoteNotice(remotes: readonly Remote[] | undefined, now: number): string {
  const { read, write } = remotes?.find((r) => r.signal === "metrics") ?? {};
  if (!read) return "";
  const works = "Traffic, live numbers and all-at-once rollouts are not affected";
  if (read.away_since) {
    const away = `The metrics engine has not responded since ${when(Date.parse(read.away_since), now)}`;
    if (read.window > 0) return `${away}, so charts show only the ${windowName(read.window)}. ${works}.`;
    return `${away}, so there is no history. ${works}; gates wait.`;
  }
  if (write?.behind_since && read.window === 0) {
    return `The metrics engine has no data since ${when(Date.parse(write.behind_since), now)}; the rest is still queued. ${works}; gates wait.`;
  }
  return "";
}
