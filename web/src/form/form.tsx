// The frame of every form: its buttons, the outcome of its last call, and the dialog that can hold it.

import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "../actions";
import type { Doing } from "../store";
import type { FormControl } from "./state";

export interface FormProps {
  form: FormControl & { id: string };
  title: string;
  /** The view has the title already. */
  isUntitled?: boolean;
  class?: string;
  /** Somebody has just opened it, so it comes into view. */
  isOpened?: boolean;
  /** The button that submits it. Without one, an Act among the children does. */
  submit?: { label: string; testid?: string; isDanger?: boolean | undefined; isDisabled?: boolean | undefined };
  /** What submitting valid fields saves, or else does. */
  action?: Action | (() => void);
  /** Gets the result of the action, whether it has succeeded or not. */
  after?: ((d: Doing) => void) | undefined;
  /** Words the result of a call that has succeeded. */
  done?: (d: Doing) => ComponentChildren;
  /** It is called on Cancel, and once the action is saved. */
  onClose?: () => void;
  buttons?: ComponentChildren;
  children?: ComponentChildren;
}

export function Form(p: FormProps) {
  const { form, action, submit } = p;
  const isBusy = form.doing?.state === "running";
  // A later effect would take the focus from a field that somebody has chosen meanwhile.
  useLayoutEffect(
    () => (p.isOpened && form.element.current ? bringIntoView(form.element.current) : undefined),
    [p.isOpened],
  );
  const onSubmit = async (e: Event): Promise<void> => {
    e.preventDefault();
    e.stopPropagation(); // A dialog can stand within another form.
    if (!action || isBusy || !form.check()) return;
    if (typeof action === "function") return action();
    const end = await form.save(action);
    if (end.state === "done") p.onClose?.();
    p.after?.(end);
  };
  return (
    <form
      ref={form.element}
      class={`form ${p.class ?? "panel"}`}
      aria-label={p.title}
      noValidate
      onSubmit={(e) => void onSubmit(e)}
      data-testid={`${form.id}-form`}
    >
      {!p.isUntitled && <h2>{p.title}</h2>}
      {p.children}
      {submit && (
        <div class="row buttons">
          {p.onClose && <Button label="Cancel" onClick={p.onClose} testid="cancel" />}
          {p.buttons}
          <button
            type="submit"
            class={`button button-${submit.isDanger ? "danger" : "primary"}`}
            disabled={isBusy || submit.isDisabled}
            data-testid={submit.testid}
          >
            {submit.label}
          </button>
        </div>
      )}
      <Outcome doing={form.doing} done={p.done} testid={`${form.id}-outcome`} />
    </form>
  );
}

export function Button(p: { label: string; onClick: () => void; testid?: string; isDisabled?: boolean }) {
  return (
    <button
      type="button"
      class="button button-plain"
      disabled={p.isDisabled}
      onClick={p.onClick}
      data-testid={p.testid}
    >
      {p.label}
    </button>
  );
}

function Outcome({ doing, done, testid }: { doing: Doing | undefined; done: FormProps["done"]; testid: string }) {
  const element = useRef<HTMLDivElement>(null);
  const hasFailed = doing?.state === "failed";
  useEffect(() => void (hasFailed && element.current?.scrollIntoView({ block: "nearest" })), [doing]);
  return (
    <div ref={element} role="status" class={hasFailed ? "outcome problem" : "outcome"} data-testid={testid}>
      {doing?.state === "running" && "Waiting for the manager…"}
      {doing?.state === "done" && done?.(doing)}
      {hasFailed && failureOf(doing)}
    </div>
  );
}

function failureOf({ problem, conflict }: Doing): string {
  if (conflict === undefined) return `Failed: ${problem}`;
  return `Not saved: ${problem}.`;
}

/** Parts of a view above a form can arrive so much later, and push it out of view. */
const SETTLING_MS = 5000;

/** Focuses a form, and keeps it in view until the person does something. It returns the function that ends that. */
function bringIntoView(form: HTMLFormElement): () => void {
  const growth = new ResizeObserver(() => form.scrollIntoView({ block: "nearest" }));
  const signal = AbortSignal.timeout(SETTLING_MS);
  const stop = (): void => growth.disconnect();
  form.querySelector<HTMLElement>("input, select, textarea")?.focus({ preventScroll: true });
  growth.observe(document.body);
  signal.addEventListener("abort", stop);
  for (const type of ["pointerdown", "wheel", "keydown"]) addEventListener(type, stop, { signal });
  return stop;
}

/** A form in a modal dialog. Draw it only while it is open, so that each opening begins afresh. */
export function Dialog({ onClose, ...p }: FormProps & { onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    dialog.current?.closest("details")?.setAttribute("open", ""); // A closed menu would hide it.
    dialog.current?.showModal();
  }, []);
  return (
    <dialog ref={dialog} class="ask" onClose={onClose} aria-label={p.title} data-testid="ask">
      <Form {...p} class={p.class ?? ""} onClose={() => dialog.current?.close()} />
    </dialog>
  );
}

/**
 * Returns the key of a dialog, which is 0 while it is closed, and the functions that open and close it. A browser
 * tells of a close late, so a dialog that is opened again before that needs another key.
 */
export function useDialog(): { key: number; open: () => void; close: () => void } {
  const [key, setKey] = useState(0);
  return { key, open: () => setKey(key + 1), close: () => setKey((present) => (present === key ? 0 : present)) };
}
