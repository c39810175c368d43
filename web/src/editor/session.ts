// One visit of the editor: the draft, the revision that it builds on, and every
// call to the manager. Components draw its state and call its methods.

import type { Edited, Fault, NewTry, Preview, Revision, TryResult } from "../api";
import { type Call, CallError, send } from "../client";
import { save } from "../saverevision";
import { groupPath } from "../resources";
import { draftOf, DraftSlot, restore, typedLines } from "./drafts";
import { type Finding, ownFindings, withFaults } from "./findings";
import { firstConflict, merge } from "./merge";
import type { Schema } from "./schema";
import { type Files, mapFiles, type Snapshot, type Subject } from "./subject";
import type { Tried } from "./trying";

/** After so long a pause in typing the draft is stored and checked here, and after the longer one by the manager. */
const PAUSE_MS = 400;
const LONG_PAUSE_MS = 1200;
const RETRY_MS = 5000;
const PREVIEW_POLL_MS = 1000;

export interface SessionState {
  /** Undefined until it is read. */
  base: Snapshot | undefined;
  files: Files;
  message: string;
  /** The current revision, if it changed what the draft builds on. */
  newer: Snapshot | undefined;
  schema: Schema | undefined;
  findings: readonly Finding[];
  /** What is known of the draft as it is now. */
  verdict: "unknown" | "checking" | "valid" | "refused";
  /** The answer to review(), until the draft changes. */
  review: Edited | undefined;
  /** The open review was made again, because the current revision has changed. */
  renewed: boolean;
  /** The preview of the reviewed draft, and what went wrong with its last call. */
  preview: Preview | "starting" | undefined;
  previewProblem: string;
  saving: boolean;
  /** No response to save() came, and the manager is asked whether it has the revision. */
  lost: boolean;
  /** What went wrong with the last call, other than faults of the draft. */
  problem: string;
  /** The browser did not store the draft. */
  unstored: boolean;
  /** The lines of a stored draft whose revision is gone. */
  orphan: string;
}

const same = (a: Files, b: Files): boolean => Object.keys({ ...a, ...b }).every((name) => a[name] === b[name]);

export const changedFiles = ({ base, files }: SessionState): string[] => Object.keys(files).filter((name) => files[name] !== base?.files[name]);

/** Whether a conflict of an earlier merge is open. Another merge would put marks between its marks. */
export const hasConflict = ({ files }: SessionState): boolean => Object.values(files).some((text) => firstConflict(text) >= 0);

const words = (err: unknown): string => (err instanceof Error ? err.message : String(err));

/** The revision that a review has applied the draft to. */
const reviewedOn = (review: Edited): number => (review.unchanged ? review.number : review.parent);

const previewPath = (p: Preview): string => `${groupPath(p.group)}/previews/${encodeURIComponent(p.id)}`;

export class Session {
  state: SessionState = { base: undefined, files: {}, message: "", newer: undefined, schema: undefined, findings: [], verdict: "unknown", review: undefined, renewed: false, preview: undefined, previewProblem: "", saving: false, lost: false, problem: "", unstored: false, orphan: "" };
  readonly #subject: Subject;
  /** Undefined for a visit that only reads. */
  readonly #slot: DraftSlot | undefined;
  readonly #onChange: () => void;
  readonly #closed = new AbortController();
  #loading = new AbortController();
  #checking = new AbortController();
  #timer: number | undefined;
  #toStore = false;
  #own: readonly Finding[] = [];

  /** author is undefined for a visit that only reads. */
  constructor(subject: Subject, author: string | undefined, onChange: () => void) {
    this.#subject = subject;
    this.#slot = author === undefined ? undefined : new DraftSlot(`${author} ${subject.key}`);
    this.#onChange = onChange;
  }

  /** Begins the visit. The returned function ends it. */
  open(): () => void {
    const { signal } = this.#closed;
    // Without the schema there is no completion, and the manager still checks.
    send<Schema>({ method: "GET", path: "/v1/schema/config" }, signal).then((schema) => this.#set({ schema }), () => undefined);
    addEventListener("pagehide", () => this.#store(), { signal });
    addEventListener("beforeunload", (e) => {
      this.#store();
      if (this.state.unstored) e.preventDefault();
    }, { signal });
    return () => {
      this.#store();
      this.#stopChecking();
      this.#loading.abort();
      this.#closed.abort();
    };
  }

  /** Tells which revision is the current one. A draft follows it only where that changes none of its files. */
  async follow(revision: number): Promise<void> {
    this.#loading.abort();
    const { signal } = (this.#loading = new AbortController());
    try {
      const current = await this.#subject.load(revision, signal);
      if (!this.state.base) await this.#restore(current, signal);
      if (signal.aborted || this.state.saving) return;
      const { base, files, review } = this.state;
      if (!base || same(base.files, files)) this.#change({ base: current, files: current.files, newer: undefined }, false);
      else if (!same(base.files, current.files)) this.#change({ newer: current }, false);
      else if (review) await this.#renewReview(current, review);
      else this.#change({ base: current, newer: undefined });
    } catch (err) {
      if (signal.aborted) return;
      this.#set({ problem: words(err) });
      setTimeout(() => signal.aborted || void this.follow(revision), RETRY_MS);
    }
  }

  /** The draft's files fit the current revision, but the rest of what Save stores may have changed. */
  async #renewReview(current: Snapshot, review: Edited): Promise<void> {
    this.#set({ base: current });
    if (reviewedOn(review) !== current.revision) await this.review(true);
  }

  async #restore(current: Snapshot, signal: AbortSignal): Promise<void> {
    const draft = this.#slot?.load();
    if (!draft) return;
    let [base, files] = [current, restore(draft, current)];
    if (!files) {
      base = await this.#subject.load(draft.revision, signal).catch((err: unknown) => {
        if (err instanceof CallError && err.status === 404) return current;
        throw err;
      });
      files = restore(draft, base);
    }
    this.#set(files ? { base, files, message: draft.message } : { orphan: typedLines(draft) });
  }

  edit(file: string, text: string): void {
    this.#change({ files: { ...this.state.files, [file]: text } });
  }

  describe(message: string): void {
    this.#toStore = true;
    this.#set({ message });
  }

  /** Puts the draft on top of the newer revision. */
  merge(): void {
    const { base, files, newer } = this.state;
    if (!base || !newer || hasConflict(this.state)) return;
    this.#change({ base: newer, newer: undefined, files: mapFiles(newer.files, (theirs, name) => merge(base.files[name] ?? "", files[name] ?? "", theirs, `revision ${newer.revision}`)) });
  }

  discard(): void {
    const base = this.state.newer ?? this.state.base;
    this.#change({ base, files: base?.files ?? {}, newer: undefined, message: "", orphan: "" });
  }

  /** Discards the draft whose revision is gone, and keeps what was typed since. */
  discardOrphan(): void {
    this.#change({ orphan: "" });
  }

  /** Has the manager check the draft and compare it with what the group runs. */
  async review(renewed = false): Promise<void> {
    this.#stopChecking();
    const { signal } = this.#checking;
    if (!this.#checkHere()) return;
    const review = await this.#send({ dry_run: "true", diff: "true" }, signal, (call) => send<Edited>(call, signal));
    if (!signal.aborted) this.#set({ review, renewed });
  }

  /** Tries the draft on live traffic, and follows the result. A change of the draft ends the preview. */
  async preview(group: string): Promise<void> {
    const { base, files } = this.state;
    if (!base) return;
    const { signal } = this.#checking;
    const call = base.write(files);
    this.#set({ preview: "starting", previewProblem: "" });
    let p: Preview | undefined;
    try {
      // The start is not aborted, because only its response says which preview to stop.
      const whole = new AbortController().signal;
      p = base.revision === 0
        ? await send<Preview>({ ...call, path: `${groupPath(group)}/previews` }, whole)
        : (await send<Edited>({ ...call, path: `${call.path}?dry_run=true&preview=true` }, whole)).preview;
    } catch (err) {
      if (!signal.aborted) this.#set({ preview: undefined, previewProblem: words(err) });
    }
    if (p) await this.#followPreview(p, signal);
  }

  async #followPreview(started: Preview, signal: AbortSignal): Promise<void> {
    let p = started;
    const stop = (): void => void (p.ended || this.#stop(p));
    if (signal.aborted) return stop();
    signal.addEventListener("abort", stop);
    this.#set({ preview: p });
    while (!p.ended && !signal.aborted) {
      await new Promise((resolve) => setTimeout(resolve, PREVIEW_POLL_MS));
      try {
        p = await send<Preview>({ method: "GET", path: previewPath(p) }, signal);
        if (!signal.aborted) this.#set({ preview: p, previewProblem: "" });
      } catch (err) {
        if (signal.aborted) return;
        const gone = err instanceof CallError && err.status >= 400 && err.status < 500;
        this.#set({ previewProblem: words(err), preview: gone ? undefined : p });
        if (gone) return;
      }
    }
  }

  /** Ends a running preview early. Its result stays. */
  stopPreview(): void {
    if (typeof this.state.preview === "object") this.#stop(this.state.preview);
  }

  #stop(p: Preview): void {
    // If this fails, the preview ends at its deadline.
    send({ method: "POST", path: `${previewPath(p)}/stop` }, new AbortController().signal).catch(() => undefined);
  }

  /** Has a node send one request to the draft. */
  async try(group: string, request: NewTry): Promise<Tried> {
    const { base, files } = this.state;
    const { signal } = this.#closed;
    if (base && ownFindings(base, files, undefined).some((f) => f.severity === "error")) throw new Error("the draft has an error");
    const { root, ...candidate } = (await base?.candidate?.(files, signal)) ?? { root: "", config: Object.values(files)[0] };
    return { root, files, result: await send<TryResult>({ method: "POST", path: `${groupPath(group)}/tries`, body: { ...request, ...candidate } }, signal) };
  }

  /** Makes the reviewed draft a revision, unless the result would differ from the review. If that fails, the draft stays. */
  async save(): Promise<Revision | undefined> {
    const { review, message } = this.state;
    if (!review) return undefined;
    this.#stopChecking();
    this.#store();
    this.#set({ saving: true });
    const parent = reviewedOn(review);
    const made = await this.#send({ message }, new AbortController().signal, (call) => save({
      group: review.group,
      call: { ...call, headers: { ...call.headers, "if-match": `"${parent}"` } },
      isResult: (r) => r.sha256 === review.sha256 && r.parent === parent,
      onLost: () => this.#set({ lost: true }),
    }));
    if (made && this.#slot) this.#slot.store(undefined);
    else this.#set({ saving: false, lost: false, review: undefined });
    return made;
  }

  #set(patch: Partial<SessionState>): void {
    this.state = { ...this.state, ...patch };
    this.#onChange();
  }

  /** Changes the draft or its base. Everything that takes time waits for a pause. */
  #change(patch: Partial<SessionState>, store = true): void {
    this.#stopChecking();
    this.#toStore ||= store;
    this.#set({ ...patch, verdict: "unknown", review: undefined, problem: "" });
    this.#timer = window.setTimeout(() => {
      if (!this.#checkHere() || changedFiles(this.state).length === 0 || this.state.newer) return;
      const { signal } = this.#checking;
      this.#timer = window.setTimeout(() => void this.#send({ dry_run: "true" }, signal, (call) => send<Edited>(call, signal)), LONG_PAUSE_MS - PAUSE_MS);
    }, PAUSE_MS);
  }

  #stopChecking(): void {
    clearTimeout(this.#timer);
    this.#checking.abort();
    this.#checking = new AbortController();
    this.state = { ...this.state, preview: undefined, previewProblem: "" };
  }

  #store(): void {
    const { base, files, message } = this.state;
    if (!this.#toStore || !base || !this.#slot) return;
    this.#toStore = false;
    this.#set({ unstored: !this.#slot.store(same(base.files, files) ? undefined : draftOf(base, files, message)) });
  }

  /** Stores the draft, and reports whether it is worth sending. */
  #checkHere(): boolean {
    this.#store();
    const { base, files, schema } = this.state;
    this.#own = base ? ownFindings(base, files, schema) : [];
    const sound = !this.#own.some((f) => f.severity === "error");
    this.#set({ findings: this.#own, verdict: sound ? "unknown" : "refused" });
    return sound;
  }

  /** Has deliver send the draft, and shows the manager's findings unless signal is aborted by then. */
  async #send<T extends Revision>(query: Record<string, string>, signal: AbortSignal, deliver: (call: Call) => Promise<T>): Promise<T | undefined> {
    const { base, files } = this.state;
    if (!base) return undefined;
    const findings = (faults: readonly Fault[]): Finding[] => withFaults(this.#own, base, files, [...new Map(faults.flatMap((f) => this.#subject.place(f, files) ?? []).map((f) => [JSON.stringify(f), f])).values()]);
    const call = base.write(files);
    this.#set({ verdict: "checking", problem: "" });
    try {
      const answer = await deliver({ ...call, path: `${call.path}?${new URLSearchParams(query)}` });
      if (signal.aborted) return undefined;
      this.#set({ verdict: "valid", findings: findings((answer.warnings ?? []).map((w) => ({ ...w, stage: w.stage === "advice" ? w.stage : "warning" }))) });
      return answer;
    } catch (err) {
      if (signal.aborted) return undefined;
      this.#set(err instanceof CallError && err.faults.length > 0 ? { verdict: "refused", findings: findings(err.faults) } : { verdict: "unknown", problem: words(err) });
      return undefined;
    }
  }
}
