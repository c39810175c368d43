// Which gaps in the counts are ordinary, and which may hide failures. Pure functions.

import type { Trouble, UsageGap } from "./api";

/** A stock KrakenD does not report its last requests, so each of its deploys leaves such a gap. */
export const isStop = (g: UsageGap): boolean => g.cause === "stopped";

/** The groups whose gateways have stopped in some gaps. */
export function stoppedGroups(gaps: readonly UsageGap[] = []): string[] {
  return [...new Set(gaps.filter(isStop).flatMap((g) => g.groups ?? [g.group ?? ""]))];
}

/** Whether a trouble says that the newest counts of some gateways are missing. */
export const hidesFailures = (t: Trouble): boolean => /^counts\/.*\/(late|left)$/s.test(t.key);
