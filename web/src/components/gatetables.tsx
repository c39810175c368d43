// The tables of a rollout: what its gate has compared, and the traffic before and after it.

import { useMemo, useState } from "preact/hooks";
import type { Comparison, ExactTest, RolloutReport, Saturation } from "../api";
import { BYTES, COUNT, figure, type Figure, LATENCY, SHARE, type Unit } from "../figure";
import { exact, plural, ratio, sig3 } from "../format";
import { withParams } from "../routes";
import { byBadness, evalue, question } from "../rollouts";
import type { Column } from "./column";
import { VerdictMark } from "./steps";
import { Table } from "./table";

const SIDES = { canary: "Canary", control: "Control" } as const;
type Side = keyof typeof SIDES;
const bothSides = <T,>(of: (side: Side) => T): T[] => [of("canary"), of("control")];

interface Props<T> {
  list: readonly T[];
  /** The time of the verdict. */
  at: string;
  /** The step is not over, so a result can still change. */
  open: boolean;
}

/** The columns that both tables of a verdict have. */
function sharedColumns<T extends Comparison | Saturation>(open: boolean, timeOf: (row: T, side: Side) => string) {
  const link = (row: T, side: Side) => {
    const query = row[`${side}_query`];
    const time = String(Date.parse(timeOf(row, side)) / 1000);
    return (
      <a href={withParams("/prometheus/api/v1/query", { query, time })} target="_blank" rel="noopener" title={query}>
        {side}
      </a>
    );
  };
  const result: Column<T> = {
    key: "result",
    label: "Result",
    sort: (row) => row.result,
    cell: (row) => <VerdictMark result={row.result} open={open} />,
  };
  const queries: Column<T> = {
    key: "query",
    label: "",
    title: "Query",
    sort: () => null,
    cell: (row) => (
      <>
        {link(row, "canary")} · {link(row, "control")}
      </>
    ),
  };
  return { result, queries };
}

/** How often the test at a milestone fails equally good canaries, and finds worse ones. */
function exactWords(x: ExactTest): string {
  const alarms = `False alarm rate: ${ratio(x.alpha)} (${ratio(x.ceiling)} in the worst case).`;
  if (!x.power) return alarms;
  return `${alarms} Chance of detecting a failure rate 2 points above the usual ${ratio(x.usual ?? 0)}: ${ratio(x.power)}.`;
}

function Compared({ c }: { c: Comparison }) {
  return (
    <>
      {question(c)} <br />
      <span class="aside">
        {c.endpoint || "all traffic"}
        {c.note && `; ${c.note}`} {c.exact && <br />}
        {c.exact && exactWords(c.exact)}
      </span>
    </>
  );
}

/** Comparisons shown at first; failing ones are always. */
const FIRST = 8;

const EVIDENCE: Unit = { name: "", write: evalue };

export function Comparisons({ list, at, open }: Props<Comparison>) {
  const [showsAll, setShowsAll] = useState(false);
  const sorted = useMemo(() => byBadness(list), [list]);
  const failing = sorted.filter((c) => c.result === "fail").length;
  const shown = showsAll ? sorted : sorted.slice(0, Math.max(FIRST, failing));
  const { result, queries } = sharedColumns<Comparison>(open, () => at);
  const shareColumn = (side: Side): Column<Comparison> => ({
    key: side,
    label: SIDES[side],
    figure: (c) => figure(SHARE, c[side].bad / c[side].requests),
    dress: (text, c) =>
      c[side].requests > 0 ? `${text} (${exact(c[side].bad)} of ${exact(c[side].requests)})` : "no requests",
  });
  const countColumns = (side: Side) =>
    (["bad", "requests"] as const).map((what): Column<Comparison> => ({
      key: `${side}-${what}`,
      label: `${SIDES[side]} ${what}`,
      hidden: true,
      figure: (c) => figure(COUNT, c[side][what]),
    }));
  const columns: Column<Comparison>[] = [
    { key: "compared", label: "Compared", wrap: true, sort: question, cell: (c) => <Compared c={c} /> },
    result,
    ...bothSides(shareColumn),
    {
      key: "evidence",
      label: "Evidence",
      title:
        "Strength of the evidence that the canary is worse (e-value). The comparison fails when it reaches the limit.",
      figure: (c) => figure(EVIDENCE, c.evidence),
      dress: (text, c) => (
        <>
          {text} <span class="aside">(limit {evalue(c.needed)})</span>
        </>
      ),
    },
    {
      key: "upper",
      label: "Worse by at most",
      title: "Upper confidence bound on how much worse the canary is, in percentage points",
      figure: (c) => figure(SHARE, c.upper || undefined),
    },
    queries,
    ...bothSides(countColumns).flat(),
    { key: "needed", label: "Limit of evidence", hidden: true, figure: (c) => figure(EVIDENCE, c.needed) },
  ];
  return (
    <div data-testid="comparisons">
      <Table
        caption="Comparisons"
        columns={columns}
        rows={shown}
        whole
        id={(c) => `${c.what} ${c.endpoint ?? ""}`}
        testid={(c) => `comparison-row-${c.what}`}
        empty=""
      />
      {sorted.length > shown.length && (
        <p class="aside below">
          <button type="button" class="linkish" onClick={() => setShowsAll(true)}>
            {plural(sorted.length - shown.length, "comparison")} with weaker evidence
          </button>
        </p>
      )}
    </div>
  );
}

const CORES: Unit = { name: "cores", write: (n) => `${sig3(n)} cores` };
const RESOURCES: Record<string, string> = { cpu: "CPU", memory: "Memory" };

/** What answering costs the nodes of each side. */
export function SaturationTable({ list, at, open }: Props<Saturation>) {
  const { result, queries } = sharedColumns<Saturation>(open, (c, side) => (side === "canary" ? at : c.control_at));
  const amount = (key: Side | "limit") => (c: Saturation) => figure(c.what === "memory" ? BYTES : CORES, c[key]);
  const columns: Column<Saturation>[] = [
    { key: "what", label: "Per gateway", sort: (c) => c.what, cell: (c) => RESOURCES[c.what] ?? c.what },
    result,
    { key: "canary", label: "Canary", title: "Minimum over the last 30 s", figure: amount("canary") },
    {
      key: "control",
      label: "Control",
      title: "Maximum over the same period, or over the minutes before the step",
      figure: amount("control"),
    },
    { key: "limit", label: "Limit", figure: amount("limit") },
    queries,
  ];
  return (
    <div data-testid="saturation">
      <Table
        caption="Saturation"
        columns={columns}
        rows={list}
        id={(c) => c.what}
        testid={(c) => `saturation-row-${c.what}`}
        empty=""
      />
    </div>
  );
}

type Line = RolloutReport["all"];

const MEASURES: Record<string, (side: Line["after"]) => Figure> = {
  Failed: (s) => figure(SHARE, s.error_ratio),
  "4xx": (s) => figure(COUNT, s.client_errors),
  p50: (s) => figure(LATENCY, s.p50),
  p99: (s) => figure(LATENCY, s.p99),
};

const REPORT: Column<Line>[] = [
  {
    key: "endpoint",
    label: "Endpoint",
    sort: (l) => l.endpoint,
    cell: (l) => (l.endpoint ? <code>{l.endpoint}</code> : "all traffic"),
  },
  { key: "requests", label: "Requests", figure: (l) => figure(COUNT, l.after.requests) },
  ...Object.entries(MEASURES).flatMap(([name, of]) =>
    (["before", "after"] as const).map((side) => ({
      key: `${name}-${side}`,
      label: `${name} ${side}`,
      figure: (l: Line) => of(l[side]),
    })),
  ),
];

export function BeforeAndAfter({ report }: { report: RolloutReport }) {
  const rows = [report.all, ...(report.endpoints ?? [])];
  return (
    <Table
      caption="Before and after"
      columns={REPORT}
      rows={rows}
      whole
      id={(l) => l.endpoint ?? ""}
      testid={(l) => `report-row-${l.endpoint ?? ""}`}
      empty=""
    />
  );
}
