// The parts that availability, objectives and their trials share.

import type { BudgetExpense } from "../api";
import { COUNT, figure, type Figure, type Unit } from "../figure";
import { parseTime } from "../format";
import { goodShare, outageTime } from "../report";
import type { Column, FigureColumn } from "./column";
import { Shape, Time } from "./marks";
import { Table } from "./table";

export const percent = (share: number): string =>
  `${(100 * share).toLocaleString("en", { maximumFractionDigits: Math.abs(share) < 1 ? 1 : 0 })} %`;

export const PERCENT: Unit = { name: "%", write: (n) => percent(n / 100) };
export const SECONDS: Unit = { name: "s", write: outageTime };

export function countColumn<T>(key: string, label: string, of: (row: T) => number): FigureColumn<T> {
  return { key, label, figure: (row) => figure(COUNT, of(row)) };
}

/** A time in outage, whose ends are those of export intervals. */
export function timeColumn<T>(key: string, label: string, seconds: (row: T) => number): FigureColumn<T> {
  return { key, label, figure: (row) => figure(SECONDS, seconds(row), seconds(row) > 0 && "about") };
}

/** The share of good requests. of returns all requests and the bad ones. */
export function shareColumn<T>(
  key: string,
  label: string,
  of: (row: T) => [number, number, boolean?],
): FigureColumn<T> {
  const share = (row: T): Figure => {
    const [requests, bad, isEstimate = false] = of(row);
    const unit: Unit = { name: "%", write: () => goodShare(requests, bad) };
    return figure(unit, Math.floor((1e8 * (requests - bad)) / requests) / 1e6, isEstimate && "about");
  };
  return { key, label, figure: share };
}

/** A part of a budget, of which 1 is all. */
export function spentColumn<T extends { spent: number }>(): FigureColumn<T> {
  return { key: "spent", label: "Of budget", figure: (row) => figure(PERCENT, 100 * row.spent) };
}

/** Shows each sentence once. Plain ones are footnotes, on which nobody must act. */
export function Notes({ texts, isPlain }: { texts: readonly string[]; isPlain?: boolean }) {
  return (
    <>
      {[...new Set(texts)].map((text) => (
        <p key={text} class={isPlain ? "aside below" : "below"} data-testid="gap">
          {!isPlain && <Shape tone="warn" />} {text}
        </p>
      ))}
    </>
  );
}

interface ExpensesProps {
  kind: string;
  list: readonly BudgetExpense[];
  /** Begins the link of each row; empty for no links. */
  path: string;
  now: number;
}

export function Expenses({ kind, list, path, now }: ExpensesProps) {
  const columns: Column<BudgetExpense>[] = [
    { key: "title", label: kind, wrap: true, sort: (e) => e.title, cell: (e) => e.title },
    {
      key: "since",
      label: "Start",
      sort: (e) => e.since,
      cell: (e) => <Time at={parseTime(e.since)} now={now} />,
    },
    { key: "bad", label: "Failed or slow", figure: (e) => figure(COUNT, e.bad, e.estimated && "about") },
    spentColumn(),
  ];
  if (list.length === 0) return null;
  return (
    <div class="expenses">
      <Table
        caption={`${kind}s`}
        columns={columns}
        rows={list}
        brief
        empty=""
        id={(e) => e.id + e.since + e.title}
        testid={(e) => `expense-${e.id}`}
        href={(e) => path && e.id && path + encodeURIComponent(e.id)}
      />
    </div>
  );
}
