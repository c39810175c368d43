// The fields of forms. Each shows its own problem below itself.

import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import type { Check } from "./checks";
import type { Field } from "./state";

interface Props<T> {
  of: Field<T>;
  label: string;
  testid?: string;
}

/** Labels by their values. */
export type Options<T extends string = string> = Partial<Record<T, string>>;

/** Returns options that are their own labels. */
export const named = (names: readonly string[]): Options => Object.fromEntries(names.map((name) => [name, name]));

export interface InputProps extends Props<string> {
  /** Says what an empty field stands for. Without it, an empty field is an error. */
  ifEmpty?: string | undefined;
  example?: string | undefined;
  /** Gets the text without the space around it, unless it is empty. */
  check?: Check;
  /** Says what the value does. */
  note?: string | false | undefined;
  type?: "password" | "time" | "date";
  /** Makes it a field of several lines. */
  rows?: number;
  maxLength?: number;
  suggestions?: readonly string[];
  /** Takes the place of submitting the form. */
  onEnter?: () => void;
  onBlur?: () => void;
}

function problemOf({ of, ifEmpty, check }: InputProps): string | undefined {
  const text = of.value.trim();
  if (text !== "") return check?.(text);
  return ifEmpty === undefined ? "Fill in this field." : undefined;
}

/** A field for text. A browser must not remember what is typed here, because much of it is secret. */
export function Input(p: InputProps) {
  const id = useId();
  const testid = p.testid ?? p.of.id;
  const [isTyping, setTyping] = useState(false);
  const problem = problemOf(p);
  const isDue = p.of.isTried || (p.of.value !== "" && !isTyping);
  const shown = isDue ? problem : undefined;
  const type = (text: string): void => {
    setTyping(true);
    p.of.update(() => text);
  };
  const press = (e: KeyboardEvent): void => {
    if (e.key !== "Enter" || !p.onEnter) return;
    e.preventDefault();
    p.onEnter();
  };
  const attributes = {
    id,
    value: p.of.value,
    placeholder: p.ifEmpty || p.example,
    maxLength: p.maxLength,
    autocomplete: p.type === "password" ? "new-password" : "off",
    autocapitalize: "off",
    spellcheck: false,
    "aria-invalid": shown !== undefined,
    "aria-describedby": `${id}-remark`,
    "data-testid": testid,
    onInput: (e: { currentTarget: { value: string } }) => type(e.currentTarget.value),
    onChange: () => setTyping(false),
    onKeyDown: press,
    onBlur: p.onBlur,
  } as const;
  const kind = p.type ? { type: p.type as "time" } : { list: p.suggestions && `${id}-list` };
  return (
    <div class="field" data-invalid={problem && ""}>
      <label for={id}>{p.label}</label>
      {p.rows ? <textarea {...attributes} rows={p.rows} /> : <input {...attributes} {...kind} />}
      {p.suggestions && (
        <datalist id={`${id}-list`}>
          {p.suggestions.map((text) => (
            <option key={text} value={text} />
          ))}
        </datalist>
      )}
      <p id={`${id}-remark`} class={shown ? "remark tone-bad" : "remark"} data-testid={`${testid}-remark`}>
        {shown ?? (problem ? "" : p.note)}
      </p>
    </div>
  );
}

export function Select<T extends string>({ of, label, options, testid = of.id }: Props<T> & { options: Options<T> }) {
  // An object lists keys that are numbers before all others, but the empty choice belongs on top.
  const entries = Object.entries<string | undefined>(options).toSorted(
    ([a], [b]) => Number(b === "") - Number(a === ""),
  );
  return (
    <label class="field">
      {label}
      <select
        value={of.value}
        onChange={({ currentTarget: { value } }) => of.update(() => value as T)}
        data-testid={testid}
      >
        {entries.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

interface BoxProps {
  label: string | undefined;
  isChecked: boolean;
  onChange: () => void;
  testid: string;
  /** Makes it one of the radio buttons with this name. */
  group?: string;
}

function Box({ label, isChecked, onChange, testid, group }: BoxProps) {
  return (
    <label class="box">
      <input
        {...(group ? { type: "radio", name: group } : { type: "checkbox" })}
        checked={isChecked}
        onChange={onChange}
        data-testid={testid}
      />{" "}
      <bdi>{label}</bdi>
    </label>
  );
}

export function Checkbox({ of, label }: Props<boolean>) {
  return <Box label={label} isChecked={of.value} onChange={() => of.update((old) => !old)} testid={of.id} />;
}

export function Radios<T extends string>({ of, label, options, testid = of.id }: Props<T> & { options: Options<T> }) {
  const box = (value: T) => (
    <Box
      key={value}
      label={options[value]}
      group={of.id}
      isChecked={of.value === value}
      onChange={() => of.update(() => value)}
      testid={`${testid}-${value}`}
    />
  );
  return (
    <fieldset class="field">
      <legend>{label}</legend>
      <div class="choice">{(Object.keys(options) as T[]).map(box)}</div>
    </fieldset>
  );
}

interface CheckboxesProps extends Props<string[]> {
  options: Options;
  problem?: string | false;
  children?: ComponentChildren;
}

export function Checkboxes({ of, label, options, problem, children, testid = of.id }: CheckboxesProps) {
  const toggle = (name: string): void =>
    of.update((old) => (old.includes(name) ? old.filter((n) => n !== name) : [...old, name]));
  const box = (name: string) => (
    <Box
      key={name}
      label={options[name] ?? name}
      isChecked={of.value.includes(name)}
      onChange={() => toggle(name)}
      testid={`${testid}-${name}`}
    />
  );
  return (
    <fieldset class="field" data-invalid={problem ? "" : undefined}>
      <legend>{label}</legend>
      <div class="choice">{[...new Set([...Object.keys(options), ...of.value])].map(box)}</div>
      {children}
      <p class="remark tone-bad">{of.isTried && problem}</p>
    </fieldset>
  );
}
