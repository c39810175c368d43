// A button that changes something. It asks once, naming the effect in numbers,
// and shows how it goes where it was started.

import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { may } from "../access";
import { type Action, perform } from "../actions";
import { Dialog, useDialog } from "../form/form";
import { type FormControl, useForm } from "../form/state";
import { clock } from "../format";
import { type Doing, type Store, useNow, useStore } from "../store";

export interface ActProps {
  store: Store;
  action: Action;
  /** What the button says: what it does, with numbers. */
  label: string;
  /** What the button of the dialog says, if that differs. */
  confirm?: string | undefined;
  /** The question, in one line; the label where it is left out. */
  title?: string;
  /** The effect in numbers. Without it nothing is asked. */
  effect?: ComponentChildren;
  /** What cannot be undone, or takes traffic away. */
  danger?: boolean;
  primary?: boolean;
  disabled?: boolean;
  /** A field in the effect is still to be filled in. */
  incomplete?: boolean;
  /** The path names the state that the action builds on. If that changes, an open question stays as it was. */
  pinned?: boolean;
  /** The form that it submits. It acts only if the fields of that form are valid. */
  form?: FormControl;
  after?: (d: Doing) => void;
  testid?: string;
}

export function Act(p: ActProps) {
  const me = useStore(p.store, (s) => s.me);
  const doing = useStore(p.store, (s) => s.doing.get(p.action.key));
  const dialog = useDialog();
  if (!may(me, p.action.role, "", p.action.group)) return null;
  const press = (): void => {
    if (p.form && !p.form.check()) return;
    if (p.effect === undefined) void perform(p.store, p.action).then(p.after);
    else dialog.open();
  };
  const kind = p.danger ? "danger" : p.primary ? "primary" : "plain";
  return (
    <span class="act">
      <button
        type={p.form ? "submit" : "button"}
        class={`button button-${kind}`}
        onClick={press}
        disabled={p.disabled || doing?.state === "running"}
        data-testid={p.testid}
      >
        {p.label}
      </button>
      {dialog.key > 0 && <Question {...p} key={dialog.key} onClose={dialog.close} />}
    </span>
  );
}

/** It stays until the action has succeeded, and holds the version that the action had when it was asked. */
function Question(latest: ActProps & { onClose: () => void }) {
  const asked = useRef(latest);
  if (!latest.pinned || latest.action.path === asked.current.action.path) asked.current = latest;
  const p = asked.current;
  const form = useForm(p.store, "ask", { values: {}, version: p.action.version });
  const submit = { label: p.confirm ?? p.label, testid: "confirm", isDanger: p.danger, isDisabled: p.incomplete };
  return (
    <Dialog
      form={form}
      title={p.title ?? `${p.label}?`}
      submit={submit}
      action={p.action}
      after={p.after}
      onClose={latest.onClose}
    >
      <div class="effect">{p.effect}</div>
    </Dialog>
  );
}

/** How an action goes; nothing when it was not started, or long ago. */
export function Progress({
  store,
  of,
  done,
}: {
  store: Store;
  of: string;
  done?: ((d: Doing) => ComponentChildren) | undefined;
}) {
  const d = useStore(store, (s) => s.doing.get(of));
  const now = useNow();
  if (!d || (d.state === "done" && now - d.at > SHOWN_MS)) return null;
  if (d.state === "failed")
    return (
      <p class="problem" role="alert" data-testid={`progress-${of}`}>
        Failed: {d.problem}
      </p>
    );
  const words =
    d.state === "running"
      ? `waiting for the manager… ${now - d.at > 2000 ? `${Math.floor((now - d.at) / 1000)} s` : ""}`
      : (done?.(d) ?? `done at ${clock(d.at, true)}`);
  return words === "" ? null : (
    <p class="going" role="status" data-testid={`progress-${of}`}>
      {words}
    </p>
  );
}

const SHOWN_MS = 120_000;

/** Where a view's data are loading, failed or old, says so; else draws them. */
export function Pending({
  what,
  state,
  problem,
  has,
  children,
}: {
  what: string;
  state: "loading" | "ready" | "failed";
  problem: string;
  has: boolean;
  children: ComponentChildren;
}) {
  return (
    <>
      {state === "failed" && (
        <p class="problem" role="status">
          {what} could not be loaded: {problem}.{has ? " Showing the last loaded data." : ""}
        </p>
      )}
      {has ? children : state === "loading" ? <p class="waiting">Reading {what.toLowerCase()}…</p> : null}
    </>
  );
}
