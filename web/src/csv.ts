// Saves a table as CSV.

/** Spreadsheets run a text that begins like a formula, so it gets an apostrophe. */
export function csvField(text: string): string {
  const safe = /^\s*[=+\-@]|^[\t\r]/.test(text) && !Number.isFinite(Number(text)) ? `'${text}` : text;
  return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}

/** A cell's exact value if it has one, and otherwise its text. */
function valueOf(cell: HTMLTableCellElement): string {
  const text = (cell.textContent ?? "").replaceAll("\u00a0", " ").trim();
  const time = cell.querySelector("time");
  return cell.dataset.value ?? (time?.dateTime && time.textContent === cell.textContent ? time.dateTime : text === "–" ? "" : text);
}

export function saveCSV(name: string, table: HTMLTableElement): void {
  const lines = [...table.rows].map((row) => `${[...row.cells].map((cell) => csvField(valueOf(cell))).join()}\r\n`);
  const link = document.createElement("a");
  link.download = `${name.toLowerCase().replaceAll(/\W+/g, "-")}.csv`;
  link.href = URL.createObjectURL(new Blob(lines, { type: "text/csv;charset=utf-8" }));
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
