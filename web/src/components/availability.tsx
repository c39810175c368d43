// Each service's share of good requests and its time in outage, in a month or between two days.

import type { Availability, HarmfulIncident, TrafficPeak } from "../api";
import { availabilityPath, lastDayProblem, localZone, months, peaksPath, rangeOf } from "../availability";
import { COUNT, figure, type Figure, RATE, unknown } from "../figure";
import { Input, named, Select } from "../form/fields";
import { fieldOf } from "../form/state";
import { NONE, parseTime, plural, when } from "../format";
import { navigate } from "../navigate";
import { caveatNotes, outageText, outageTime, rangeText, unplanned, unreportedOf } from "../report";
import { withKeys } from "../routes";
import { type Store, useData, useStore } from "../store";
import "../styles/report.css";
import { Pending } from "./act";
import { Notes, shareColumn, timeColumn } from "./budget";
import { type Column, exportOnly, rangeColumns } from "./column";
import { Days, DaysLegend } from "./days";
import { sentenceOf } from "./gaps";
import { CopyLink } from "./copylink";
import { Table } from "./table";

function RangeFields({ store, query, now }: { store: Store; query: URLSearchParams; now: number }) {
  const all = months(now);
  const first = query.get("first") ?? "";
  const value = { month: first ? "" : (query.get("month") ?? all[0] ?? ""), first, last: query.get("last") ?? "" };
  const update = (change: (old: typeof value) => typeof value): void => {
    const next = change(value);
    navigate(store, withKeys(query, next.month === value.month ? next : { ...next, first: "", last: "" }));
  };
  const { field } = fieldOf({ id: "availability", value, update, isTried: true });
  const options = { ...(first && { "": NONE }), ...named(all) };
  return (
    <div class="fieldrow screen-only">
      <Select of={field("month")} label="Month" options={options} />
      <Input of={field("first")} label="Or from" type="date" ifEmpty="" />
      <Input
        of={field("last")}
        label="Up to and including"
        type="date"
        ifEmpty=""
        check={() => lastDayProblem(query)}
      />
    </div>
  );
}

/** Copies a link that keeps its month when the next one begins, or prints the view. */
function ReportActions({ store, query, now }: { store: Store; query: URLSearchParams; now: number }) {
  const keepMonth = (): void => {
    if (!query.get("first"))
      navigate(store, withKeys(query, { month: query.get("month") ?? months(now)[0] ?? "" }), true);
  };
  return (
    <div class="report-actions screen-only">
      <CopyLink prepare={keepMonth} />
      <button type="button" class="button" onClick={() => print()}>
        Print
      </button>
    </div>
  );
}

function notesOf(a: Availability, now: number): string[] {
  const notes = caveatNotes(a.caveats, a.requests, a.failed, now);
  const silent = a.outage?.silent_seconds;
  if (silent)
    notes.push(
      `For about ${outageTime(silent)} of the outage no gateway reported, so perhaps only the telemetry was out.`,
    );
  const optional = a.outage?.optional_seconds;
  if (optional) notes.push(`For about ${outageTime(optional)} of the outage only optional endpoints had harm.`);
  if (a.unreported_seconds > 0) notes.push("Requests that reached no gateway in the unreported time are in no count.");
  if (a.incomplete_since) notes.push(`The counts from ${when(parseTime(a.incomplete_since) ?? 0, now)} on have gaps.`);
  if (a.gaps?.some((gap) => gap.cause === "stopped")) {
    notes.push("A KrakenD that has stopped did not report the requests since its last export.");
  }
  if (a.gaps?.some((gap) => gap.cause === "estimated")) {
    notes.push("The counts are not exact: some requests are spread evenly over a time that reaches beyond this range.");
  }
  if (a.more_incidents)
    notes.push(`The list lacks ${plural(a.more_incidents, "lesser incident")}, which the figures include.`);
  return notes;
}

/** Says each note once, with the services that it is about. */
function notesOfAll(list: readonly Availability[], now: number): string[] {
  const services = new Map<string, string[]>();
  for (const a of list) {
    for (const note of notesOf(a, now)) services.set(note, [...(services.get(note) ?? []), a.service]);
  }
  const isOfAll = (names: string[]): boolean => names.length > 1 && names.length === list.length;
  return [...services].map(([note, names]) => `${isOfAll(names) ? "All services" : names.join(", ")}: ${note}`);
}

/** Nobody has counted the requests of a time in which no gateway reported. */
function uncountedOf({
  outage,
  uncounted,
  estimated,
}: (Availability & { estimated?: boolean }) | HarmfulIncident): Figure {
  if (!outage?.silent_seconds) return figure(COUNT, uncounted, Boolean(estimated && uncounted) && "about");
  return uncounted > 0 && !estimated ? figure(COUNT, uncounted, "at_least") : unknown(COUNT);
}

function columnsOf(list: readonly Availability[], peaks: readonly TrafficPeak[], now: number): Column<Availability>[] {
  const peakOf = (a: Availability) => peaks.find((p) => (p.group ?? "") === a.group);
  const withTime = (text: string, a: Availability): string => {
    const peak = peakOf(a);
    if (!peak) return text;
    const mean = peak.step > 60 ? ` in ${peak.step > 3600 ? "a day" : "an hour"}` : "";
    return `${text}${mean}, ${when(parseTime(peak.time) ?? 0, now)}`;
  };
  // An export always has the same columns.
  const hidden = !list.some((a) => a.planned_failed > 0 || a.outage?.planned_seconds);
  return [
    { key: "service", label: "Service", sort: (a) => a.service, cell: (a) => <bdi>{a.service}</bdi> },
    { key: "days", label: "", title: "Days", sort: () => 0, cell: (a) => <Days of={a} /> },
    shareColumn("good", "Good", (a) => [a.requests, a.failed]),
    timeColumn("outage", "Outage", (a) => a.outage?.seconds ?? 0),
    {
      ...shareColumn("rest", "Good without planned", (a) => [
        a.requests - a.planned_failed,
        a.failed - a.planned_failed,
        Boolean(a.planned_estimated),
      ]),
      hidden,
    },
    { ...timeColumn("unplanned", "Unplanned outage", (a) => unplanned(a.outage)), hidden },
    { ...timeColumn("silent", "Outage perhaps only of telemetry", (a) => a.outage?.silent_seconds ?? 0), hidden: true },
    {
      key: "unreported",
      label: "Unreported",
      title: "the time in which no gateway reported",
      figure: (a) => unreportedOf(a.unreported_seconds, a.caveats),
    },
    { key: "requests", label: "Requests", figure: (a) => figure(COUNT, a.requests, a.certainty) },
    { key: "failed", label: "Failed", figure: (a) => figure(COUNT, a.failed, a.certainty) },
    {
      key: "uncounted",
      label: "Not counted",
      title: "abandoned, refused or missing in an outage",
      figure: uncountedOf,
    },
    {
      key: "peak",
      label: "Peak rate",
      title: "in the busiest minute, with rejected requests",
      screenOnly: true,
      figure: (a) => figure({ ...RATE, name: "1/s" }, peakOf(a)?.requests_per_second),
      dress: withTime,
    },
    ...rangeColumns<Availability>((a) => a),
  ];
}

/** As the present, this makes a time show its whole date. A report is read later. */
const WITH_YEAR = 0;

type Row = HarmfulIncident & { of: Availability; service: string };

/** Names the missing traffic that is no outage, and who has declared it usual. */
function declaredUsual(a: Availability): string[] {
  return (a.declared_usual ?? []).map((u) => {
    const time = outageText({ seconds: u.seconds, planned_seconds: 0, silent_seconds: 0 });
    const who = u.by ?? "an operator";
    return `${a.service}: Incident ${u.id} (${u.title}, ${time}) is no outage, because ${who} has declared it usual.`;
  });
}

/** Lists the incidents of each service in the manager's ranking. */
function WorstIncidents({ list }: { list: readonly Availability[] }) {
  const rows = list.flatMap((a) =>
    (a.worst ?? []).map((incident): Row => ({ ...incident, of: a, service: a.service })),
  );
  const outageOf = (r: Row): string =>
    r.outage.seconds > 0 ? outageText(r.outage) : r.planned || r.planned_failed > 0 ? "0 (planned)" : "0";
  const columns: Column<Row>[] = [
    {
      key: "title",
      label: "Incident, the worst of each service first",
      wrap: true,
      sort: (r) => r.title,
      cell: (r) => r.title,
    },
    { key: "service", label: "Service", sort: (r) => r.service, cell: (r) => <bdi>{r.service}</bdi> },
    {
      key: "since",
      label: "Start",
      sort: (r) => r.since,
      cell: (r) => <time dateTime={r.since}>{when(Date.parse(r.since), WITH_YEAR)}</time>,
    },
    { ...timeColumn("outage", "Outage", (r) => r.outage.seconds), dress: (_: string, r: Row) => outageOf(r) },
    { ...timeColumn("planned", "Planned outage", (r) => r.outage.planned_seconds), hidden: true },
    {
      key: "failed",
      label: "Failed",
      figure: (r) =>
        figure(COUNT, r.failed, r.failed > 0 && (r.estimated ? "about" : Boolean(r.at_least) && "at_least")),
    },
    { key: "uncounted", label: "Not counted", figure: uncountedOf },
    { ...timeColumn("silent", "Outage perhaps only of telemetry", (r) => r.outage.silent_seconds), hidden: true },
    exportOnly("id", "Id", (r) => r.id),
    ...rangeColumns<Row>((r) => r.of),
    { key: "slow", label: "Slow", figure: (r) => figure(COUNT, r.slow ?? 0), hidden: !rows.some((r) => r.slow) },
  ];
  if (rows.length === 0) return null;
  return (
    <div class="expenses">
      <Table
        caption="Worst incidents"
        columns={columns}
        rows={rows}
        brief
        whole
        empty=""
        id={(r) => r.id + r.service + r.title}
        testid={(r) => `expense-${r.id}`}
        href={(r) => r.id && `/incidents/${encodeURIComponent(r.id)}`}
      />
    </div>
  );
}

export function AvailabilitySection({ store, now }: { store: Store; now: number }) {
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, availabilityPath(query, Date.now()));
  const peaks = useData(store, peaksPath(query, Date.now())).body?.peaks ?? [];
  const list = got.body?.items ?? [];
  const lost = got.body?.lost?.map((gap) => sentenceOf(gap, now)).join("");
  const [first] = list;
  const { since, until } = first ?? rangeOf(query, Date.now());
  return (
    <section class="report" aria-labelledby="title" data-testid="availability">
      <header class="bar">
        <h1 id="title">Availability</h1>
        <span class="aside" data-testid="report-range">
          {rangeText(since, until || new Date(now).toISOString())} ({localZone()})
        </span>
        <ReportActions store={store} query={query} now={now} />
      </header>
      <RangeFields store={store} query={query} now={now} />
      <Pending what="The availability" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Availability"
          columns={columnsOf(list, peaks, now)}
          rows={list}
          brief
          whole
          id={(a) => a.group}
          testid={(a) => `availability-of-${a.service}`}
          empty={lost ? `This range has no counts.${lost}` : "No gateway has reported in this range."}
        />
        {first && <DaysLegend />}
        <p class="aside below">
          The share leaves out requests that were refused, were abandoned or never arrived. Outage is the time in which
          such harm, or failures, were critical.
        </p>
        <Notes texts={notesOfAll(list, now)} isPlain />
        <Notes texts={list.flatMap(declaredUsual)} isPlain />
        <WorstIncidents list={list} />
      </Pending>
    </section>
  );
}
