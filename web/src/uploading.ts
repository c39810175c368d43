// The upload of a file to one group: its text, the revision that it replaces, and every call to the manager.

import { applyDraft, pushRevision } from "./actions";
import type { CreatedRevision, Edited, Fault, Revision, RevisionList } from "./api";
import { type Call, CallError } from "./client";
import { call } from "./lookup";
import { revisionsPath } from "./resources";
import { isOutdated, readCurrent, save } from "./saverevision";

/** What the last click has led to. */
export type Outcome =
  | { kind: "waiting" | "lost" }
  | { kind: "valid" | "asks"; plan: CreatedRevision }
  | { kind: "refused"; problem: string; faults: readonly Fault[] }
  | { kind: "outdated"; problem: string; from: number; to: number }
  | { kind: "saved"; plan: CreatedRevision; made: Revision; kept: readonly Kept[] };

/** What has become of a draft that was to be kept: the revision that has its change, or else the problem. */
export interface Kept {
  draft: number;
  revision?: number;
  problem?: string;
}

export interface UploadState {
  text: string;
  fileName: string;
  message: string;
  /** The first revision settles the format of its group. */
  format: string;
  outcome: Outcome | undefined;
}

const words = (err: unknown): string => (err instanceof Error ? err.message : String(err));

export class Upload {
  /** A file holds secrets, so an unsaved one outlives its view only in memory. */
  static readonly #unsaved = new Map<string, Upload>();

  static of(group: string): Upload {
    return Upload.#unsaved.get(group) ?? new Upload(group);
  }

  state: UploadState = { text: "", fileName: "", message: "", format: "krakend", outcome: undefined };
  onChange = (): void => undefined;
  readonly #group: string;
  /** The current revision when the upload began, or when its author was last told of another. */
  #seen: Promise<number | undefined>;

  private constructor(group: string) {
    this.#group = group;
    this.#seen = readCurrent(this.#group).catch(() => undefined);
  }

  get isBusy(): boolean {
    return this.state.outcome?.kind === "waiting" || this.state.outcome?.kind === "lost";
  }

  /** Changes what is uploaded. What the manager has said of the earlier text no longer holds. */
  edit(patch: Partial<UploadState>): void {
    if (this.isBusy) return;
    Upload.#unsaved.set(this.#group, this);
    this.#set({ outcome: undefined, ...patch });
  }

  check(): Promise<void> {
    return this.#attempt(async () => ({ kind: "valid", plan: await this.#plan() }));
  }

  /** Saves the file, unless that would leave out somebody else's draft. */
  push(): Promise<void> {
    return this.#attempt(async () => {
      const plan = await this.#plan();
      return plan.left_out?.some((d) => !d.own) ? { kind: "asks", plan } : this.#store(plan, false);
    });
  }

  /** Answers the question that push has raised. */
  decide(plan: CreatedRevision, keepsDrafts: boolean): Promise<void> {
    return this.#attempt(() => this.#store(plan, keepsDrafts));
  }

  #set(patch: Partial<UploadState>): void {
    this.state = { ...this.state, ...patch };
    this.onChange();
  }

  async #attempt(step: () => Promise<Outcome>): Promise<void> {
    this.#set({ outcome: { kind: "waiting" } });
    this.#set({ outcome: await step().catch((err: unknown) => this.#outcomeOf(err)) });
  }

  async #outcomeOf(err: unknown): Promise<Outcome> {
    if (!isOutdated(err)) {
      return { kind: "refused", problem: words(err), faults: err instanceof CallError ? err.faults : [] };
    }
    const from = (await this.#seen) ?? 0;
    this.#seen = readCurrent(this.#group).catch(() => from);
    return { kind: "outdated", problem: words(err), from, to: (await this.#seen) ?? from };
  }

  #call(replaces: number, dryRun: boolean): Call {
    const { text, message, format } = this.state;
    return pushRevision(this.#group, text, { message, dryRun, replaces, format: replaces === 0 ? format : "" });
  }

  async #plan(): Promise<CreatedRevision> {
    const seen = (await this.#seen) ?? (await readCurrent(this.#group));
    return call(this.#call(seen, true));
  }

  async #store(plan: CreatedRevision, keepsDrafts: boolean): Promise<Outcome> {
    const made = await save<CreatedRevision>({
      group: this.#group,
      call: this.#call(plan.replaces ?? (await this.#seen) ?? 0, false),
      // A revision that existed before proves nothing, unless it has become the current one.
      isResult: (r, current) => r.sha256 === plan.sha256 && (!plan.existing || r.number === current),
      onLost: () => this.#set({ outcome: { kind: "lost" } }),
    });
    Upload.#unsaved.delete(this.#group);
    const kept: Kept[] = [];
    for (const draft of keepsDrafts ? await this.#waiting(plan) : []) kept.push(await this.#keep(draft));
    this.#seen = Promise.resolve(kept.findLast((k) => k.revision)?.revision ?? made.number);
    return { kind: "saved", plan, made, kept };
  }

  /** Returns the drafts of a plan that wait for a decision. An earlier file by the same author does not. */
  async #waiting(plan: CreatedRevision): Promise<number[]> {
    const named = (plan.left_out ?? []).map((draft) => draft.revision);
    const list = await call<RevisionList>({ method: "GET", path: revisionsPath(this.#group) }).catch(() => undefined);
    return named.filter((n) => !list || list.items?.some((r) => r.number === n && r.state === "left_out"));
  }

  async #keep(draft: number): Promise<Kept> {
    try {
      return { draft, revision: (await call<Edited>(applyDraft(this.#group, draft))).number };
    } catch (err) {
      return { draft, problem: words(err) };
    }
  }
}
