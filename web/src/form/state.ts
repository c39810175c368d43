// What a form holds: the typed values, the version that they replace, and how its last call went.

import type { RefObject } from "preact";
import { useRef, useState } from "preact/hooks";
import { type Action, perform } from "../actions";
import type { Doing, Store } from "../store";
import { merged } from "./merge";

/** A value of a form, or a part of one. */
export interface Field<T> {
  value: T;
  /** The name of the form and the keys that lead to the value. It is also the test id. */
  id: string;
  /** Somebody has tried to submit the form, so the field shows its problem even if it is untouched. */
  isTried: boolean;
  update: (change: (old: T) => T) => void;
  field: <K extends keyof T>(key: K) => Field<T[K]>;
}

export function fieldOf<T>(whole: Omit<Field<T>, "field">): Field<T> {
  const field = <K extends keyof T>(key: K): Field<T[K]> => {
    const replace = (old: T, part: T[K]): T =>
      Array.isArray(old) ? (old.with(Number(key), part) as T) : { ...old, [key]: part };
    return fieldOf({
      value: whole.value[key],
      id: `${whole.id}-${String(key)}`,
      isTried: whole.isTried,
      update: (change) => whole.update((old) => replace(old, change(old[key]))),
    });
  };
  return { ...whole, field };
}

/** The values of a stored object with its version, or the defaults of a new one. */
export interface Stored<V> {
  values: V;
  version?: string | undefined;
}

export interface FormControl {
  element: RefObject<HTMLFormElement | null>;
  /** The last call, until something is typed. */
  doing: Doing | undefined;
  /** Reports whether all fields are valid. Otherwise it shows their problems, and moves to the first. */
  check: () => boolean;
  /** Drops what was typed. */
  reset: () => void;
  /** Makes a call that stores nothing, such as a test. */
  run: (action: Action) => Promise<Doing>;
  /** Makes a call with the version that the person has seen. What was typed stays unless it succeeds. */
  save: (action: Action) => Promise<Doing>;
}

export interface FormState<V> extends Field<V>, FormControl {
  /** What the person has seen of the stored object. */
  seen: Stored<V>;
}

interface Options<V> {
  /** The form is always on its page. It counts as opened when something is typed. */
  isStanding?: boolean;
  /** What the form opens with, if that is not latest. */
  opened?: Stored<V>;
}

/**
 * Keeps the state of a form. latest is the object as it was last read. The form stays with the version that it was
 * opened on. It takes a later one only after a conflict has told of that one, and keeps what was typed on top of it.
 */
export function useForm<V>(store: Store, id: string, latest: Stored<V>, options: Options<V> = {}): FormState<V> {
  const [typed, setTyped] = useState<{ base: V; values: V }>();
  const [isTried, setTried] = useState(false);
  const [doing, setDoing] = useState<Doing>();
  const element = useRef<HTMLFormElement>(null);
  const edits = useRef(0);
  const [told, setTold] = useState<string>();
  const seen = useRef(options.opened ?? latest);
  const isKnown = latest.version === (told ?? seen.current.version);
  if (isKnown || (options.isStanding && !typed)) seen.current = latest;

  const { values: base, version } = seen.current;
  const valuesOf = (t: typeof typed): V => (t ? merged(t.base, t.values, base) : base);
  const update = (change: (old: V) => V): void => {
    edits.current++;
    setTyped((old) => ({ base, values: change(valuesOf(old)) }));
    setDoing((old) => (old?.state === "running" ? old : undefined));
  };
  const check = (): boolean => {
    const invalid = element.current?.querySelector<HTMLElement>("[data-invalid] :is(input, select, textarea)");
    setTried(true);
    invalid?.focus();
    return !invalid;
  };
  const reset = (): void => {
    setTyped(undefined);
    setTried(false);
  };
  const run = async (action: Action): Promise<Doing> => {
    const editsBefore = edits.current;
    const running = perform(store, action);
    setDoing(store.state.doing.get(action.key));
    const end = await running;
    const isAboutOtherValues = end.state === "done" && edits.current !== editsBefore;
    setDoing(isAboutOtherValues ? undefined : end);
    return end;
  };
  const save = async (action: Action): Promise<Doing> => {
    const editsBefore = edits.current;
    const end = await run({ ...action, version });
    setTold(end.conflict);
    if (end.state === "done" && edits.current === editsBefore) reset();
    return end;
  };
  const whole = fieldOf({ value: valuesOf(typed), id, isTried, update });
  return { ...whole, seen: seen.current, element, doing, check, reset, run, save };
}
