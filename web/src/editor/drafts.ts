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
  // The checksum does not notice a renamed file.
  if (Object.keys(draft.changes).some((name) => !Object.hasOwn(base.files, name))) return undefined;
  return Object.fromEntries(Object.entries(base.files).map(([name, text]) => [name, applyChanges(text, draft.changes[name] ?? [])]));
}

/** What was typed, for a draft whose base is gone. */
export const typedLines = (draft: Draft): string => Object.values(draft.changes).flat().map((c) => c.lines.join("\n")).join("\n…\n");

function read(key: string): Draft | undefined {
  try {
    const draft = JSON.parse(localStorage.getItem(key) ?? "") as Draft;
    return Date.now() - draft.saved < KEEP_MS ? draft : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Where one visit stores its draft. Tabs share the storage, so a visit replaces or
 * removes only what it has read or written itself. If another tab wrote there since,
 * it moves to a key of its own, and both drafts are kept.
 */
export class DraftSlot {
  readonly #firstKey: string;
  #key: string;
  /** What this visit last read or wrote at its key. */
  #seen: string | null = null;

  constructor(name: string) {
    this.#firstKey = this.#key = PREFIX + name;
  }

  /** Returns this tab's draft, or else the newest. Removes all that are older than a week. */
  load(): Draft | undefined {
    try {
      for (const k of Object.keys(localStorage)) if (k.startsWith(PREFIX) && !read(k)) localStorage.removeItem(k);
      const keys = Object.keys(localStorage).filter((k) => k === this.#firstKey || k.startsWith(`${this.#firstKey}\n`));
      keys.sort((a, b) => (read(b)?.saved ?? 0) - (read(a)?.saved ?? 0));
      this.#key = keys.find((k) => k === sessionStorage.getItem(this.#firstKey)) ?? keys[0] ?? this.#firstKey;
      this.#seen = localStorage.getItem(this.#key);
    } catch {
      // The browser gives this page no storage.
    }
    return read(this.#key);
  }

  /** Stores a draft, or removes it. Reports whether the browser allowed that. */
  store(draft: Draft | undefined): boolean {
    try {
      if (localStorage.getItem(this.#key) !== this.#seen) this.#key = `${this.#firstKey}\n${Math.random()}`;
      const text = draft ? JSON.stringify(draft) : null;
      if (text) localStorage.setItem(this.#key, text);
      else localStorage.removeItem(this.#key);
      this.#seen = text;
      sessionStorage.setItem(this.#firstKey, this.#key);
      return true;
    } catch {
      return draft === undefined;
    }
  }
}
