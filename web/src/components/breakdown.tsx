// The one table of traffic, by one dimension or by two. A click on a value adds it to the filters.

import { useMemo } from "preact/hooks";
import type { TrafficRow } from "../api";
import { figure, type Figure, latencyOf, type Quantile, RATE, SHARE } from "../figure";
import { NONE, parseTime, plural } from "../format";
import { byTone, concerns, toneOf, tracedCauseOf } from "../health";
import { SAME_TIME, trafficHref } from "../links";
import { scopeAmong } from "../members";
import { type Answer, asUnderstood, compared, countsCalls, sameRange } from "../question";
import type { Search } from "../search";
import { type Store, useNaming, useStore } from "../store";
import { narrowed, singles, termsOf } from "../terms";
import { countOf, type Counts, countsOf, DIMENSIONS, type Line, linesOf, reasonsBeyond, reasonsWith, restOf, shareOf } from "../traffic";
import { useChoices } from "./choices";
import { type Column, exportOnly, type FigureColumn, rangeColumns } from "./column";
import { useEjections } from "./ejections";
import { useIncidents } from "./incidents";
import { Mark, Time } from "./marks";
import { Matrix } from "./matrix";
import { requestsTrend, useTrends } from "./sparkline";
import { arrange, FEW, Table } from "./table";

/** The figures that every table of traffic has. In a comparison, three of them get their earlier value and their change. */
export function countColumns<T>(of: (row: T) => Counts, noun: string, comparison?: { answer: Answer; before: (row: T) => Counts }): FigureColumn<T>[] {
  const column = (key: string, label: string, measure: (c: Counts) => Figure, minor = false): FigureColumn<T> => ({ key, label, minor, figure: (row) => measure(of(row)) });
  const withChange = (key: string, label: string, measure: (c: Counts) => Figure): FigureColumn<T>[] => {
    if (!comparison) return [column(key, label, measure)];
    const sides = (row: T) => compared(comparison.answer, measure(of(row)), measure(comparison.before(row)));
    const dress = (text: string) => <span class="delta">{text}</span>;
    return [
      column(key, label, measure),
      { key: `${key}_before`, label: `${label} before`, isFurther: true, figure: (row) => sides(row).before, dress },
      { key: `${key}_change`, label: `${label} change`, figure: (row) => sides(row).change, dress },
    ];
  };
  const minorLatency = (name: Quantile): FigureColumn<T>[] => (comparison ? [] : [column(name, name, (c) => latencyOf(c.latency, name), true)]);
  return [
    ...withChange("requests", noun, (c) => countOf(c)),
    column("client_errors", "Client errors", (c) => countOf(c, "client_error")),
    column("rejected", "Rejected", (c) => countOf(c, "rejected")),
    ...withChange("failed", "Failed", (c) => countOf(c, "failed")),
    column("share", "Failed share", (c) => figure(SHARE, shareOf(c, "failed"))),
    ...minorLatency("p50"),
    ...withChange("p95", "p95", (c) => latencyOf(c.latency, "p95")),
    ...minorLatency("p99"),
  ];
}

/** The lines of one table of an answer. A last one has what the total counts beyond them. */
export function useLines(store: Store, answer: Answer | undefined, table: number, idle?: Partial<TrafficRow>[]): Line[] {
  const naming = useNaming(store);
  return useMemo(() => {
    const [list, by] = [answer?.tables[table], answer?.question.tables[table]];
    if (!answer || !list || !by) return [];
    const [rows, before, calls] = [list.rows ?? [], answer.before?.tables[table]?.rows ?? [], countsCalls(answer.question, table)];
    const lines = linesOf(by, { ...naming, groups: new Set([...rows, ...before, ...(idle ?? [])].map((r) => r.group)).size > 1 }, calls, rows, before, idle);
    const rest = restOf(countsOf(answer.course.total, calls), lines);
    if (table > 0 || !sameRange(list, answer.course) || rest.requests < 0 || (rest.requests === 0 && rest.failed <= 0)) return lines;
    const values = by.map((d) => ({ id: "rest", name: d === "consumer" ? "no verified consumer" : by.length > 1 ? "any" : `unknown ${d}` }));
    return [...lines, { ...rest, id: "rest", values, row: { reasons: reasonsBeyond(answer.course.total, rows) }, before: restOf(countsOf(answer.before?.course.total, calls), lines.map((l) => l.before)) }];
  }, [answer, naming, idle]);
}

const filterOf = (l: Line): Search => Object.assign({}, ...l.values.map((v) => v.filter));
const hostsOf = ({ row }: Line): Search | undefined => row.hosts && { backend: row.hosts };
const FIELD_NAMES = ["path", "method", "group", "node", "backend", "status", "reason"];

/** A table beside others. */
export function BriefTable({ store, answer, table }: { store: Store; answer: Answer; table: number }) {
  const by = answer.question.tables[table]?.[0] ?? "endpoint";
  return (
    <section aria-label={`${DIMENSIONS[by]}s`}>
      <header class="bar"><h2>{DIMENSIONS[by]}s</h2><a href={trafficHref({ ...answer.question.filters, by, chart: "requests" }, SAME_TIME)}>Open in Traffic</a></header>
      <Breakdown store={store} answer={answer} table={table} lines={useLines(store, answer, table)} />
    </section>
  );
}

export function Breakdown({ store, answer, table, lines }: { store: Store; answer: Answer; table: number; lines: readonly Line[] }) {
  const whole = useStore(store, (s) => s.route.page === "traffic");
  const [choices, incidents, ejections] = [useChoices(store, whole), useIncidents(store), useEjections(store)];
  const history = useIncidents(store, true);
  const { question } = answer;
  const { trends, onView } = useTrends(store, whole ? undefined : question.tables[table]?.[0]);
  if (!answer.tables[table]) return <p class="waiting">Reading the table…</p>;
  const [by = [], noun] = [question.tables[table], countsCalls(question, table) ? "Calls" : "Requests"];
  const href = (filter: Search, by = ""): string => trafficHref({ ...narrowed(question.filters, filter), by, compare: question.compare ?? "" }, SAME_TIME);
  const one = singles(question.filters);
  const scope = scopeAmong(asUnderstood(question, answer).filters);
  const tone = (filter: Search | undefined) => filter && !filter.status ? toneOf(incidents, (i) => concerns(i, { ...scope, ...filter })) : undefined;
  const isEjected = ({ row }: Line): boolean => {
    const node = row.node ?? one.node;
    const isOut = (host: string): boolean => ejections.has(host) && (!node || ejections.get(host)?.has(node) === true);
    return Boolean(row.backend || row.node) && (row.hosts ?? [row.backend ?? one.backend ?? ""]).some(isOut);
  };
  const names = by.map((d, i): Column<Line> => ({
    key: d, label: DIMENSIONS[d], sort: (l) => l.values[i]?.name, raw: (l) => l.values[i]?.name,
    cell: (l) => {
      const { name, filter } = l.values[i] ?? {};
      const tag = i === by.length - 1 && (l.row.new ? "new" : isEjected(l) && "ejected");
      const service = d === "backend" && l.row.service && !name?.startsWith(l.row.service) && l.row.service;
      const hosts = l.row.hosts && <> <span class="aside" title={l.row.hosts.join(", ")}>{plural(l.row.hosts.length, "host")}</span></>;
      return filter ? <><Mark tone={tone(hostsOf(l) ?? filter)} /><bdi title={name}>{service ? <>{service} <span class="aside">{name}</span></> : name}{hosts}</bdi>{tag && <span class="tag">{tag}</span>}</> : <em>{name}</em>;
    },
  }));
  // Beside other tables, the trend takes the room of the minor figures.
  const figures = countColumns((l: Line) => l, noun, answer.before && { answer, before: (l) => l.before }).map((c) => ({ ...c, least: c.minor && !whole }));
  const columns: Column<Line>[] = [...names, ...figures];
  if (!answer.before) {
    columns.splice(by.length + 1, 0, partColumn(table === 0 ? (answer.course.total?.requests ?? 0) : lines.reduce((sum, l) => sum + l.requests, 0)), MEAN_RATE);
    columns.push({ key: "why", label: by.includes("reason") ? "Details" : "Main reason", sort: (l) => reasonsWith(l.row.reasons ?? [])[0]?.text, cell: (l) => <Why line={l} href={href} named={by.includes("reason")} all={table === 0 ? answer.course.total : undefined} traced={tracedCauseOf(history, { ...scope, ...filterOf(l) })} /> });
  }
  if (!whole) columns.splice(by.length, 0, requestsTrend(trends, (l: Line) => l.row));
  if ((by.join() === "consumer" && !Object.keys(question.filters).some((key) => /status|reason/.test(key))) || (question.idle && lines.some((l) => l.requests === 0))) columns.push(LAST_REQUEST);
  columns.push(...selectionColumns<Line>(answer, table));
  const fields = ({ row, values }: Line) => ({
    name: values.map((v) => v.name), path: row.route ?? "", method: row.method ?? "", group: row.group ?? "", backend: [row.backend ?? "", row.service ?? "", ...(row.hosts ?? [])],
    status: String(row.status ?? ""), node: [row.node ?? "", values[by.indexOf("node")]?.name ?? ""], reason: (row.reasons ?? []).flatMap((r) => [r.reason, r.text]),
  });
  const tones = new Map(lines.map((l) => [l, tone(hostsOf(l) ?? l.values[0]?.filter)]));
  const byFailures = (a: Line, b: Line): number => (whole ? 0 : b.failed - a.failed);
  const order = (a: Line, b: Line): number => Number(a.id === "rest") - Number(b.id === "rest") || byTone(tones.get(a), tones.get(b)) || byFailures(a, b) || b.requests - a.requests;
  const shown = { ...choices, columns, rows: lines, order, ...(whole || lines.length > FEW ? { fields, fieldNames: FIELD_NAMES } : {}) };
  const link = (l: Line): string => (l.values.some((v) => v.filter) ? href(filterOf(l), l.row.hosts && "backend") : "");
  return (
    <>
      {by.length > 1 && <Matrix store={store} lines={arrange(shown).filter((l) => l.id !== "rest")} noun={noun} href={href} tone={tone} isEjected={isEjected} />}
      <Table
        {...shown} caption={`${noun} by ${by.join(" and ")}`} brief={!whole} id={(l) => l.id} href={link} count={(l) => (l.values.every((v) => v.filter) ? l.requests : undefined)} empty={`No ${by[0]} matches in this range.`}
        onView={(drawn) => onView(drawn.map((l) => l.row))} testid={(l) => `${by.join("-")}-row-${l.values.map((v) => v.id.split("\t")[0]).join("-")}`}
      />
    </>
  );
}

/** Says in an export what its rows were selected by. */
function selectionColumns<T>(answer: Answer, table: number): Column<T>[] {
  const filters = termsOf(answer.question.filters).map((t) => `${t.key}=${t.value}`).join(", ");
  const earlier = answer.before?.tables[table];
  const columns = [
    ...rangeColumns<T>(() => answer.tables[table] ?? answer.course),
    exportOnly<T>("filters", "Filters", () => filters),
    ...(earlier ? rangeColumns<T>(() => earlier).map((c) => ({ ...c, key: `${c.key}-before`, label: `${c.label} (before)` })) : []),
  ];
  return columns.map((c) => ({ ...c, isFurther: true }));
}

const partColumn = (all: number): Column<Line> => ({ key: "part", label: "Of all", least: true, figure: (l) => figure(SHARE, all > 0 ? l.requests / all : null) });

const MEAN_RATE: Column<Line> = { key: "rate", label: "Mean rate", least: true, figure: (l) => figure(RATE, l.requests && l.row.requests_per_second, l.certainty) };

const LAST_REQUEST: Column<Line> = {
  key: "last", label: "Last request", title: "An endpoint's time is rounded down, for old ones to the day in UTC.",
  sort: (l) => parseTime(l.row.last_request) ?? (l.requests > 0 ? Number.MAX_VALUE : 0),
  cell: (l) => (l.row.last_request ? <Time at={parseTime(l.row.last_request)} now={Date.now()} /> : l.requests > 0 ? <span class="zero">in this range</span> : "none stored"),
};

/** A line's most frequent reason. If the line is named after it, this says where it occurred. */
function Why({ line, href, named, all, traced }: { line: Line; traced: string | undefined; all: TrafficRow | undefined; href: (filter: Search) => string; named: boolean }) {
  const [top, ...others] = named ? (line.row.reasons ?? []) : reasonsWith(line.row.reasons ?? []);
  if (!top) return <span class="zero">{NONE}</span>;
  if (named) {
    const where = [top.status && `status ${top.status}`, top.node_count && plural(top.node_count, "gateway"), top.derived && "derived from the status"];
    return <span class="aside">{[...where, ...(top.backends ?? []).slice(0, 2)].filter(Boolean).join(" · ")}</span>;
  }
  const more = others.length > 0 && <span class="aside" title={others.map((r) => r.text).join(", ")}>&nbsp;+{others.length} more</span>;
  // By endpoint or status, a call is known only to have had no response. The total says why.
  const exactly = top.reason === "no_response" && !all?.reasons?.some((r) => r.reason === top.reason) && all?.reasons?.filter((r) => r.reason.startsWith("connection_")).map((r) => r.text).join(" or ");
  const where = line.row.hosts && top.backends?.length === 1 && <span class="aside"> at <bdi>{top.backends[0]}</bdi></span>;
  const traces = !exactly && traced && top.derived && top.reason === "no_response" && <span class="aside"> (traces: {traced})</span>;
  return <>{exactly || line.id === "rest" ? exactly || top.text : <a href={href({ ...filterOf(line), reason: top.reason })}>{top.text}</a>}{where}{traces}{more}</>;
}
