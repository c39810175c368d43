// The columns of a table. One of numbers only gives its figures, so that its cells and its export cannot differ.

import { type ComponentChildren, render } from "preact";
import type { Exported } from "../csv";
import { type Figure, write } from "../figure";
import { NONE } from "../format";

interface Heading {
  key: string;
  /** Empty for a column of actions: it is not sorted, and title names it for a screen reader. */
  label: string;
  /** Explains the column on hover. */
  title?: string;
  /** Long text that may take several lines. */
  wrap?: boolean;
  /** Left out when the screen is too narrow for all columns. */
  minor?: boolean;
  /** Left out a little before that. */
  least?: boolean | undefined;
  /** Left out of a printed report. */
  screenOnly?: boolean;
  /** Only an export has it. */
  hidden?: boolean;
  /** An export has it after the other columns, whose places programs rely on. */
  isFurther?: boolean;
}

export type Order = number | string | null | undefined;

interface TextColumn<T> extends Heading {
  /** What to sort by; null and undefined sort last either way. */
  sort: (row: T) => Order;
  cell: (row: T) => ComponentChildren;
  /** The text for an export, if the cell has more or less than that. A cell that is one time gives the absolute time. */
  raw?: (row: T) => string | undefined;
  figure?: never;
}

export interface FigureColumn<T> extends Heading {
  figure: (row: T) => Figure;
  /** Adds to the text of the figure. */
  dress?: (text: string, row: T) => ComponentChildren;
}

export type Column<T> = TextColumn<T> | FigureColumn<T>;

/** Gives an export the range of its rows, in whole seconds. */
export function rangeColumns<T>(of: (row: T) => { since: string; until: string }): Column<T>[] {
  return [
    exportOnly("range-since", "From", (row) => of(row).since.replace(/\.\d+/, "")),
    exportOnly("range-until", "Up to, but not including", (row) => of(row).until.replace(/\.\d+/, "")),
  ];
}

export function exportOnly<T>(key: string, label: string, text: (row: T) => string): Column<T> {
  return { key, label, hidden: true, sort: text, cell: text };
}

export const orderOf = <T,>(c: Column<T>, row: T): Order => (c.figure ? c.figure(row).value : c.sort(row));

/** The content of a cell, and its value for programs. */
export function cellOf<T>(c: Column<T>, row: T): { content: ComponentChildren; value: Order } {
  if (!c.figure) return { content: c.cell(row), value: c.raw?.(row) };
  const f = c.figure(row);
  const text = write(f);
  const plain = f.value ? text : <span class="zero">{text}</span>;
  return { content: c.dress?.(text, row) ?? plain, value: f.value };
}

/** Exports keep the names of their columns and files, in which a gateway is a node as in the API. */
export const exportedName = (label: string): string => label.replace(/^(?:Managed g|G)ateway(s?)$/, "Node$1");

export function exportOf<T>(columns: readonly Column<T>[], rows: readonly T[]): Exported[] {
  const named = columns.filter((c) => c.label !== "");
  return named
    .toSorted((a, b) => Number(a.isFurther ?? false) - Number(b.isFurther ?? false))
    .map((c) => ({
      name: exportedName(c.label),
      cells: rows.map((row) => (c.figure ? c.figure(row) : (c.raw?.(row) ?? textOf(c.cell(row))))),
    }));
}

/** Only the rows in view are on the page, so a cell is drawn once more beside it. */
function textOf(content: ComponentChildren): string {
  const box = document.createElement("div");
  render(<>{content}</>, box);
  const time = box.querySelector("time");
  const shown = box.textContent.replaceAll("\u00a0", " ").trim();
  const text = time?.textContent === box.textContent ? time.dateTime : shown;
  render(null, box);
  return text === NONE ? "" : text;
}
