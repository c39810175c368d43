// The parts that availability, objectives and their trials share.

import { useState } from "preact/hooks";
import type { BudgetExpense } from "../api";
import { exact, parseTime } from "../format";
import { Shape, Time } from "./marks";
import { type Column, Table } from "./table";

export const percent = (share: number): string =>
  `${(100 * share).toLocaleString("en", { maximumFractionDigits: Math.abs(share) < 1 ? 1 : 0 })} %`;

/** Shows each sentence once. */
export function Notes({ texts }: { texts: readonly string[] }) {
  return (
    <>
      {[...new Set(texts)].map((text) => (
        <p key={text} class="below" data-testid="gap">
          <Shape tone="warn" /> {text}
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
  /** The labels of the count and of its share. */
  labels?: readonly [string, string];
}

export function Expenses({ kind, list, path, now, labels = ["Failed or slow", "Of budget"] }: ExpensesProps) {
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
      label: labels[0],
      num: true,
      sort: (e) => e.bad,
      cell: (e) => (e.estimated ? "about " : "") + exact(e.bad),
    },
    { key: "spent", label: labels[1], num: true, sort: (e) => e.spent, cell: (e) => percent(e.spent) },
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
