// Saves a table as CSV. It has numbers and absolute times, and an empty cell for what is unknown.

import type { Figure } from "./figure";

/** A column of an export. It has a text or a figure for each row. */
export interface Exported {
  name: string;
  cells: readonly (string | Figure)[];
}

/** Spreadsheets run a text that begins like a formula, so it gets an apostrophe. */
export function csvField(text: string): string {
  const safe = /^\s*[=+\-@]|^[\t\r]/.test(text) && !Number.isFinite(Number(text)) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

type Lines = [heading: string, ...cells: string[]];

const isFigure = (cell: string | Figure): cell is Figure => typeof cell !== "string";
const unitsOf = (figures: readonly Figure[]): Set<string> => new Set(figures.map((f) => f.unit.name));
const numberText = (n: number | undefined): string => String(n ?? "");

/** Names the unit of a column, if all its figures have the same. */
function headingOf(name: string, figures: readonly Figure[]): string {
  const [unit, another] = unitsOf(figures);
  return unit && another === undefined ? `${name} (${unit})` : name;
}

function valuesOf({ name, cells }: Exported): Lines {
  return [headingOf(name, cells.filter(isFigure)), ...cells.map((c) => (isFigure(c) ? numberText(c.value) : c))];
}

/** The columns that say what the values of a column leave out, as far as some row needs them. */
function qualifiersOf({ name, cells }: Exported): Lines[] {
  const figures = cells.filter(isFigure);
  const columns: Lines[] = [];
  if (unitsOf(figures).size > 1) columns.push([`${name} unit`, ...figures.map((f) => f.unit.name)]);
  if (figures.some((f) => f.doubt)) columns.push([`${name} certainty`, ...figures.map(certaintyOf)]);
  if (figures.some((f) => f.doubt === "range")) {
    columns.push([headingOf(`${name} min`, figures), ...figures.map((f) => numberText(f.min))]);
    columns.push([headingOf(`${name} max`, figures), ...figures.map((f) => numberText(f.max))]);
  }
  return columns;
}

function certaintyOf({ doubt, value }: Figure): string {
  return doubt?.replace("_", " ") ?? (value === undefined ? "" : "exact");
}

/** Without this mark, a spreadsheet reads the file in the encoding of its country. */
const BYTE_ORDER_MARK = "\ufeff";

/** The qualifiers stand last, so that the other columns always have the same places. */
export function csvOf(columns: readonly Exported[]): string {
  const all = [...columns.map(valuesOf), ...columns.flatMap(qualifiersOf)];
  const lines = (all[0] ?? []).map((_, line) => all.map((column) => csvField(column[line] ?? "")).join());
  return `${BYTE_ORDER_MARK}${lines.join("\r\n")}\r\n`;
}

export function saveCSV(name: string, columns: readonly Exported[]): void {
  const link = document.createElement("a");
  link.download = `${name.toLowerCase().replaceAll(/\W+/g, "-")}.csv`;
  link.href = URL.createObjectURL(new Blob([csvOf(columns)], { type: "text/csv;charset=utf-8" }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
