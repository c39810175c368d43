// The alerts that the team has set on its traffic.

import type { Action } from "../actions";
import type { Threshold } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { NamePicker, useScope } from "../components/names";
import { Table } from "../components/table";
import { ThresholdButton } from "../components/thresholdbutton";
import { formatOf, isLatency } from "../conditions";
import { NONE, parseTime, when } from "../format";
import { SAME_TIME, trafficHref } from "../links";
import { lookup } from "../lookup";
import { scoped, thresholdsPath } from "../resources";
import { filtersOf } from "../search";
import { type Store, useData } from "../store";

const REMOVAL = "remove-threshold";

const STATES: Record<string, string> = {
  ok: "OK",
  firing: "Firing",
  suspended: "No verdict",
  too_few_requests: "Too few requests",
  off_hours: "Outside its hours",
  waiting: "Not judged yet",
};

const timeOf = (text: string): string => when(parseTime(text) ?? 0, Date.now());
const valueText = (t: Threshold): string =>
  t.value === null ? NONE : (isLatency(t.condition.measure) ? "about " : "") + formatOf(t.condition)(t.value);
const authorOf = (t: Threshold): string => (t.from_flag ? "the manager's settings" : (t.by ?? ""));

function State({ of: t }: { of: Threshold }) {
  const tone = t.state === "firing" && t.severity === "critical" ? "tone-bad" : "tone-warn";
  return (
    <>
      <span class={t.since || t.suspended_since ? tone : undefined}>
        {STATES[t.state] ?? t.state}
        {t.since && ` since ${timeOf(t.since)}`}
      </span>
      {t.suspended_since && (
        <div class="tone-warn">Counts are missing, so it has had no verdict since {timeOf(t.suspended_since)}.</div>
      )}
    </>
  );
}

function What({ of: t }: { of: Threshold }) {
  return (
    <>
      {t.name && <bdi>{t.name}: </bdi>}
      <a href={t.link}>{t.text}</a>
      {t.hours && (
        <div class="aside">
          {t.hours.weekdays?.join(", ")} from {t.hours.from} to {t.hours.until} ({t.hours.time_zone})
        </div>
      )}
      {t.warnings?.map((text) => (
        <div key={text} class="tone-warn" data-testid="threshold-warning">
          {text}
        </div>
      ))}
    </>
  );
}

function Actions({ store, of: t }: { store: Store; of: Threshold }) {
  if (t.from_flag) return null;
  const removal: Action = {
    key: REMOVAL,
    role: "operator",
    group: t.group || "*",
    method: "DELETE",
    path: `/v1/thresholds/${encodeURIComponent(t.id ?? "")}`,
    version: versionOf(t),
    lookup: lookup(thresholdsPath, (list) => !list.items?.some((other) => other.id === t.id)),
  };
  return (
    <span class="row">
      <ThresholdButton store={store} filters={filtersOf(new URLSearchParams(t.filters))} old={t} />
      <Act store={store} action={removal} label="Remove" testid="remove-threshold" />
    </span>
  );
}

export function ThresholdsPage({ store }: { store: Store }) {
  const scope = useScope(store);
  const got = useData(store, scoped(thresholdsPath, scope));
  const columns: Column<Threshold>[] = [
    { key: "threshold", label: "Threshold", wrap: true, sort: (t) => t.text, cell: (t) => <What of={t} /> },
    { key: "state", label: "State", wrap: true, sort: (t) => t.state, cell: (t) => <State of={t} /> },
    { key: "value", label: "Value", sort: valueText, cell: valueText },
    { key: "service", label: "Service", sort: (t) => t.service, cell: (t) => t.service },
    { key: "severity", label: "Severity", sort: (t) => t.severity ?? "", cell: (t) => t.severity },
    { key: "author", label: "Set by", sort: authorOf, cell: authorOf },
    { key: "act", label: "", title: "Action", sort: () => null, cell: (t) => <Actions store={store} of={t} /> },
  ];
  return (
    <>
      <header class="bar">
        <h1>Thresholds</h1>
      </header>
      <NamePicker store={store} />
      <p class="aside">
        These are your own alerts. To add one, filter <a href={trafficHref(scope, SAME_TIME)}>the traffic</a> and choose
        Alert me.
      </p>
      <Progress store={store} of={REMOVAL} done={() => "The threshold is removed."} />
      <Pending what="The thresholds" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Thresholds"
          columns={columns}
          rows={got.body?.items ?? []}
          id={(t) => t.id ?? ""}
          testid={(t) => `threshold-row-${t.id}`}
          empty="No threshold is set."
        />
      </Pending>
    </>
  );
}
