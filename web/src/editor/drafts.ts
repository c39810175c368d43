// Drafts in the browser's storage. A configuration holds secrets and the disk
// outlives a logout, so only the changed lines are stored. The rest is read from
// the manager again.

import { applyChanges, type Change, changes } from "./merge";
import type { Files, Snapshot } from "./subject";

const PREFIX = "binnacle.draft.";
const KEEP_MS = 7 * 86_400_000;

export interface Draft {
  /** The revision that the changes apply to, and a checksum of its files. */
  revision: number;
  checksum: number;
  changes: Record<string, Change[]>;
  message: string;
  saved: number;
}

/** FNV-1a. After a restore of the manager, a revision's number may stand for other text. */
function checksum(files: Files): number {
  let sum = 0x811c9dc5;
  for (const text of Object.values(files)) {
    for (let i = 0; i < text.length; i++) sum = Math.imul(sum ^ text.charCodeAt(i), 0x01000193);
  }
  return sum;
}

export function draftOf(base: Snapshot, files: Files, message: string): Draft {
  const changed = Object.entries(files).map(([name, text]) => [name, changes(base.files[name] ?? "", text)] as const);
  return { revision: base.revision, checksum: checksum(base.files), changes: Object.fromEntries(changed), message, saved: Date.now() };
}

/** The files of a draft, or undefined if it was not made on this base. */
export function restore(draft: Draft, base: Snapshot): Files | undefined {
  if (draft.checksum !== checksum(base.files)) return undefined;
  return Object.fromEntries(Object.entries(base.files).map(([name, text]) => [name, applyChanges(text, draft.changes[name] ?? [])]));
}

/** What was typed, for a draft whose base is gone. */
export const typedLines = (draft: Draft): string => Object.values(draft.changes).flat().map((c) => c.lines.join("\n")).join("\n…\n");

/** Stores a draft, or removes it. Reports whether the browser allowed that. */
export function storeDraft(key: string, draft: Draft | undefined): boolean {
  try {
    if (draft) localStorage.setItem(PREFIX + key, JSON.stringify(draft));
    else localStorage.removeItem(PREFIX + key);
    return true;
  } catch {
    return draft === undefined;
  }
}

function read(key: string): Draft | undefined {
  try {
    const draft = JSON.parse(localStorage.getItem(key) ?? "") as Draft;
    return Date.now() - draft.saved < KEEP_MS ? draft : undefined;
  } catch {
    return undefined;
  }
}

/** Returns a stored draft, and removes all that are older than a week. */
export function storedDraft(key: string): Draft | undefined {
  try {
    for (const k of Object.keys(localStorage)) if (k.startsWith(PREFIX) && !read(k)) localStorage.removeItem(k);
  } catch {
    // The browser gives this page no storage.
  }
  return read(PREFIX + key);
}
