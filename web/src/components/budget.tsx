// The parts that availability, objectives and their trials share.

import { useState } from "preact/hooks";
import type { BudgetExpense } from "../api";
import { exact, parseTime } from "../format";
import { goodShare, outageTime } from "../report";
import { Shape, Time } from "./marks";
import { type Column, Table } from "./table";

export const percent = (share: number): string =>
  `${(100 * share).toLocaleString("en", { maximumFractionDigits: Math.abs(share) < 1 ? 1 : 0 })} %`;

export function countColumn<T>(key: string, label: string, of: (row: T) => number): Column<T> {
  return { key, label, num: true, sort: of, raw: of, cell: (row) => exact(of(row)) };
}

export function timeColumn<T>(key: string, label: string, seconds: (row: T) => number): Column<T> {
  return { ...countColumn(key, label, seconds), unit: "s", cell: (row) => outageTime(seconds(row)) };
}

/** The share of good requests. of returns all requests and the bad ones. */
export function shareColumn<T>(key: string, label: string, of: (row: T) => [number, number]): Column<T> {
  const share = (row: T): number | null => {
    const [requests, bad] = of(row);
    return requests > 0 ? Math.floor((1e8 * (requests - bad)) / requests) / 1e6 : null;
  };
  return { key, label, unit: "%", num: true, sort: share, raw: share, cell: (row) => goodShare(...of(row)) };
}

/** Gives an export the range of its rows, in whole seconds. */
export function rangeColumns<T>(of: (row: T) => { since: string; until: string }): Column<T>[] {
  const column = (key: "since" | "until", label: string): Column<T> => {
    const time = (row: T): string => of(row)[key].replace(/\.\d+/, "");
    return { key: `range-${key}`, label, hidden: true, sort: time, cell: time };
  };
  return [column("since", "From"), column("until", "Up to, but not including")];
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
  const [sort, setSort] = useState("");
  const columns: Column<BudgetExpense>[] = [
    { key: "title", label: kind, wrap: true, sort: (e) => e.title, cell: (e) => e.title },
    {
      key: "since",
      label: "Start",
      num: true,
      sort: (e) => e.since,
      cell: (e) => <Time at={parseTime(e.since)} now={now} />,
    },
    {
      key: "bad",
      label: "Failed or slow",
      num: true,
      sort: (e) => e.bad,
      cell: (e) => (e.estimated ? "about " : "") + exact(e.bad),
    },
    { key: "spent", label: "Of budget", num: true, sort: (e) => e.spent, cell: (e) => percent(e.spent) },
  ];
  if (list.length === 0) return null;
  return (
    <div class="expenses">
      <Table
        caption={`${kind}s`}
        columns={columns}
        rows={list}
        brief
        sort={sort}
        onSort={setSort}
        empty=""
        id={(e) => e.id + e.since + e.title}
        testid={(e) => `expense-${e.id}`}
        href={(e) => path && e.id && path + encodeURIComponent(e.id)}
      />
    </div>
  );
}
