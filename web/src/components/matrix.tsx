// Traffic by two dimensions. Gray shows a figure, and color shows an incident.

import { exact, ratio, seconds, short } from "../format";
import { byTone, type Tone } from "../health";
import type { Search } from "../search";
import { type Store, useStore } from "../store";
import { type Line, shareOf, type Value } from "../traffic";
import { Choice } from "./choices";
import { Mark } from "./marks";
import { compare } from "./table";
import { quantile } from "../figure";

/** More rows and columns are left to the table below. Up to few columns have room for level names. */
const MOST = { rows: 100, columns: 40, few: 8 };

const FIGURES = {
  failed: { of: (l: Line) => shareOf(l, "failed"), format: ratio },
  requests: { of: (l: Line) => l.requests, format: short },
  p95: { of: (l: Line) => l.latency?.p95, format: seconds },
};

export interface MatrixProps {
  store: Store;
  lines: readonly Line[];
  noun: string;
  href: (filter: Search) => string;
  tone: (filter: Search | undefined) => Tone | undefined;
  isEjected: (l: Line) => boolean;
}

export function Matrix({ store, lines, noun, href, tone, isEjected }: MatrixProps) {
  const asked = useStore(store, (s) => s.route.query.get("cells"));
  const chosen = (["failed", "requests", "p95"] as const).find((f) => f === asked) ?? (noun === "Calls" ? "failed" : "requests");
  const { of, format } = FIGURES[chosen];
  const top = chosen === "failed" ? 1 : lines.reduce((most, l) => Math.max(most, of(l) ?? 0), 0);
  const shade = (l: Line): number => [0, 0.01, 0.1, 0.5].filter((limit) => (of(l) ?? 0) > limit * top).length;
  const [rows = [], columns = []] = [0, 1].map((side) => {
    const all = new Map<string, Value & { score: number }>();
    for (const l of lines) {
      const value = l.values[side] as Value;
      // Scores come from shades and not from figures, so that rows keep their places.
      all.set(value.id, { ...value, score: (all.get(value.id)?.score ?? 0) + 4 ** shade(l) - 1 });
    }
    return [...all.values()].sort((a, b) => byTone(tone(a.filter), tone(b.filter)) || b.score - a.score || compare(a.name, b.name, false));
  });
  const cells = new Map(lines.map((l) => [l.id, l]));
  const head = ({ name, filter }: Value) => <a href={href(filter ?? {})} title={name}><span><Mark tone={tone(filter)} />{name.split(/(?=[:/])/).map((part, i) => [i > 0 && <wbr key={i} />, part])}</span></a>;
  const cell = (row: Value, column: Value) => {
    const [l, filter] = [cells.get(JSON.stringify([row.id, column.id])), { ...row.filter, ...column.filter }];
    if (!l) return <td key={column.id} class="shade-none"><span class="sr">none</span></td>;
    const title = `${row.name}, ${column.name}: ${exact(l.failed)} of ${exact(l.requests)} failed, p95 ${quantile(l.latency, "p95")}${isEjected(l) ? ", ejected" : ""}`;
    const color = l.failed > 0 && chosen === "failed" ? (tone(column.filter) ?? tone(row.filter)) : undefined;
    return <td key={column.id} class={`shade-${color ?? shade(l)}`}><a href={href(filter)} title={title}>{isEjected(l) && "× "}{chosen === "p95" ? quantile(l.latency, chosen) : format(of(l) ?? 0)}</a></td>;
  };
  return (
    <div class="matrixpanel">
      <div class="row">
        <Choice store={store} label="Cells show" name="cells" chosen={chosen} options={{ requests: noun, failed: "Failed share", p95: "p95" }} />
        <span class="aside">
          A stronger shade is more, and color marks an incident. Hatched cells had no {noun.toLowerCase()}.{lines.some(isEjected) && " × marks an ejected host."}
          {(rows.length > MOST.rows || columns.length > MOST.columns) && ` Of ${exact(rows.length)} × ${exact(columns.length)}, the highest are drawn; the table's search finds the others.`}
        </span>
      </div>
      <div class="matrixbox" tabIndex={0} role="region" aria-label="Matrix, scrolling">
        <table class={columns.length <= MOST.few ? "matrix few" : "matrix"} data-testid="matrix">
          <thead><tr><td />{columns.slice(0, MOST.columns).map((c) => <th key={c.id} scope="col">{head(c)}</th>)}</tr></thead>
          <tbody>{rows.slice(0, MOST.rows).map((r) => <tr key={r.id}><th scope="row">{head(r)}</th>{columns.slice(0, MOST.columns).map((c) => cell(r, c))}</tr>)}</tbody>
        </table>
      </div>
    </div>
  );
}
