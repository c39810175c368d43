// Each service's share of good requests in a month or between two days.

import { useState } from "preact/hooks";
import type { Availability } from "../api";
import { availabilityPath, caveatNotes, goodShare, months, peaksPath, unreportedTime } from "../availability";
import { between, exact, NONE, parseTime, rate, when } from "../format";
import { navigate } from "../navigate";
import { type Params, withKeys } from "../routes";
import { type Store, useData, useStore } from "../store";
import { Pending } from "./act";
import { Expenses, Notes } from "./budget";
import { type Column, Table } from "./table";

function RangeFields({ store, query, now }: { store: Store; query: URLSearchParams; now: number }) {
  const choose = (values: Params): void => navigate(store, withKeys(query, values));
  const all = months(now);
  const day = (key: string, label: string) => (
    <label class="field">
      {label}
      <input
        type="date"
        value={query.get(key) ?? ""}
        data-testid={`availability-${key}`}
        onChange={(e) => choose({ [key]: e.currentTarget.value })}
      />
    </label>
  );
  return (
    <div class="fieldrow">
      <label class="field">
        Month
        <select
          value={query.get("since") ? "" : (query.get("month") ?? all[0])}
          data-testid="availability-month"
          onChange={(e) => choose({ month: e.currentTarget.value, since: "", until: "" })}
        >
          {query.get("since") && <option value="">{NONE}</option>}
          {all.map((month) => (
            <option key={month}>{month}</option>
          ))}
        </select>
      </label>
      {day("since", "Or from")}
      {day("until", "To")}
    </div>
  );
}

function notesOf(a: Availability, now: number): string[] {
  const notes = caveatNotes(a.caveats, a.requests, a.failed, now);
  if (a.unreported_seconds > 0) notes.push("Requests that reached no gateway in the unreported time are in no count.");
  if (a.incomplete_since) notes.push(`The counts from ${when(parseTime(a.incomplete_since) ?? 0, now)} on have gaps.`);
  if (a.gaps?.some((gap) => gap.cause === "stopped")) {
    notes.push("A KrakenD that has stopped did not report the requests since its last export.");
  }
  return notes.map((note) => `${a.service}: ${note}`);
}

export function AvailabilitySection({ store, now }: { store: Store; now: number }) {
  const [sort, setSort] = useState("");
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, availabilityPath(query, Date.now()));
  const peaks = useData(store, peaksPath(query, Date.now())).body?.peaks;
  const list = got.body?.items ?? [];
  const peakOf = (a: Availability) => peaks?.find((p) => (p.group ?? "") === a.group);
  const peakCell = (a: Availability): string => {
    const peak = peakOf(a);
    if (!peak) return NONE;
    const mean = peak.step > 60 ? ` in ${peak.step > 3600 ? "a day" : "an hour"}` : "";
    return `${rate(peak.requests_per_second)}${mean}, ${when(parseTime(peak.time) ?? 0, now)}`;
  };
  const columns: Column<Availability>[] = [
    { key: "service", label: "Service", sort: (a) => a.service, cell: (a) => <bdi>{a.service}</bdi> },
    { key: "good", label: "Good", num: true, sort: (a) => a.good, cell: (a) => goodShare(a.requests, a.failed) },
    {
      key: "unreported",
      label: "Unreported",
      title: "the time in which no gateway reported",
      num: true,
      sort: (a) => a.unreported_seconds,
      cell: (a) => unreportedTime(a.unreported_seconds, a.caveats),
    },
    { key: "requests", label: "Requests", num: true, sort: (a) => a.requests, cell: (a) => exact(a.requests) },
    { key: "failed", label: "Failed", num: true, sort: (a) => a.failed, cell: (a) => exact(a.failed) },
    {
      key: "peak",
      label: "Peak rate",
      title: "in the busiest minute, with rejected requests",
      num: true,
      sort: (a) => peakOf(a)?.requests_per_second,
      cell: peakCell,
    },
  ];
  const costliest = list.flatMap((a) => a.incidents ?? []).toSorted((a, b) => b.bad - a.bad);
  const [first] = list;
  return (
    <section aria-labelledby="title" data-testid="availability">
      <header class="bar">
        <h1 id="title">Availability</h1>
        {first && <span class="aside">{between(parseTime(first.since) ?? 0, parseTime(first.until) ?? 0, now)}</span>}
      </header>
      <RangeFields store={store} query={query} now={now} />
      <Pending what="The availability" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Availability"
          columns={columns}
          rows={list}
          brief
          sort={sort}
          onSort={setSort}
          id={(a) => a.group}
          testid={(a) => `availability-of-${a.service}`}
          empty="No gateway has reported in this range."
        />
        <p class="aside below">Requests that the gateway rejected, and those whose clients gave up, do not count.</p>
        <Notes texts={list.flatMap((a) => notesOf(a, now))} />
        <Expenses
          kind="Costliest incident"
          list={costliest}
          path="/incidents/"
          now={now}
          labels={["Failed", "Of all failed"]}
        />
      </Pending>
    </section>
  );
}
