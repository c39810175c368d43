// The dialog that sets an alert on traffic. It shows when that would have fired before it is saved.

import { useMemo, useState } from "preact/hooks";
import type { Action } from "../actions";
import type { Threshold, ThresholdSetting, ThresholdTrial } from "../api";
import { localZone } from "../availability";
import { versionOf } from "../client";
import { conditionOf, formatOf, isLatency, MEASURES, secondsOf, typedOf, valueOf } from "../conditions";
import { timeZone } from "../form/checks";
import { Checkbox, Checkboxes, Input, Radios, Select } from "../form/fields";
import { Dialog } from "../form/form";
import { type Field, useForm } from "../form/state";
import { useTrial } from "../form/trial";
import { parseTime, span, when } from "../format";
import { lookup } from "../lookup";
import { groupValue } from "../members";
import { thresholdsPath } from "../resources";
import { withParams } from "../routes";
import type { Search } from "../search";
import { WEEKDAYS } from "../silences";
import type { Store } from "../store";
import { useServiceOptions } from "./names";
import { Plot } from "./plot";

const MOST_LISTED = 3;
const OUTCOMES = ["failed", "served", "rejected", "client error", "abandoned", "5xx", "4xx"];
const LINES = [
  { label: "measure", stroke: "accent", width: 2 },
  { label: "threshold", stroke: "failed", dash: [4, 4] },
];
const WINDOWS = ["1m", "5m", "15m", "1h", "24h"];

export interface ThresholdProps {
  store: Store;
  filters: Search;
  /** The one that is edited. */
  old?: Threshold;
  /** The key under which the store keeps how the save goes. */
  progress: string;
  onClose: () => void;
}

function draftOf(group: string, old: Threshold | undefined) {
  const blank = { measure: "requests", of: "", comparison: "above", value: "", window: "5m" };
  const { weekdays = ["mon", "tue", "wed", "thu", "fri"], from = "09:00", until = "17:00" } = old?.hours ?? {};
  return {
    ...(old ? typedOf(old.condition) : blank),
    group,
    name: old?.name ?? "",
    severity: old?.severity ?? "warning",
    hasHours: Boolean(old?.hours),
    weekdays: [...(weekdays ?? [])],
    from,
    until: until === "24:00" ? "00:00" : until,
    zone: old?.hours?.time_zone ?? localZone(),
  };
}

type Draft = ReturnType<typeof draftOf>;

function settingOf(d: Draft, filters: Search, id: string): ThresholdSetting | undefined {
  const condition = conditionOf(d);
  if (!condition) return undefined;
  const ofService = { service: "", environment: "", not_service: "", not_environment: "", not_group: "" };
  const hours = { weekdays: d.weekdays, from: d.from, until: d.until.replace("00:00", "24:00"), time_zone: d.zone };
  return {
    id,
    name: d.name,
    filters: withParams("", { ...filters, ...ofService, group: d.group }).slice(1),
    condition,
    severity: d.severity,
    ...(d.hasHours ? { hours } : {}),
  };
}

export function ThresholdForm({ store, filters, old, progress, onClose }: ThresholdProps) {
  const { options, likeliest } = useServiceOptions(store);
  const group = old ? groupValue(old.group) : likeliest;
  const opened = useMemo(() => ({ values: draftOf(group, old) }), [group]);
  const form = useForm(store, "threshold", opened);
  const { value: draft, field } = form;
  const setting = settingOf(draft, filters, old?.id ?? "");
  const [conflicts, setConflicts] = useState(0);
  const got = useTrial<ThresholdTrial>(
    setting && { method: "POST", path: "/v1/thresholds/trial", body: setting },
    conflicts,
  );
  const trial = got instanceof Error ? undefined : got;
  // An edit replaces what its author has seen. After a conflict, that is what the trial has.
  const seen = old && conflicts === 0 ? old : trial?.threshold;
  const save = (action: Action) => form.run({ ...action, version: versionOf(seen) });
  const isStored = lookup(thresholdsPath, (list) =>
    list.items?.find(
      (t) => t.text === trial?.threshold.text && t.group === trial.threshold.group && t.version !== seen?.version,
    ),
  );
  const action: Action = {
    key: progress,
    role: "operator",
    group: trial?.threshold.group || "*",
    method: "PUT",
    path: "/v1/thresholds",
    body: setting,
    lookup: isStored,
  };
  return (
    <Dialog
      form={{ ...form, save }}
      title={old ? "Edit the threshold" : "Alert me"}
      submit={{ label: "Save", testid: "confirm", isDisabled: setting && !trial }}
      action={action}
      after={(d) => d.conflict !== undefined && setConflicts(conflicts + 1)}
      onClose={onClose}
    >
      <Select of={field("group")} label="Service" options={options} />
      <Condition {...form} />
      <div class="effect silence-preview" role="status" data-testid="threshold-trial">
        {got instanceof Error ? <p class="note">{got.message}</p> : trial && <Trial trial={trial} />}
        {!setting && draft.value.trim() !== "" && (
          <p class="aside">The value and the window need their units, such as 800ms or 5m.</p>
        )}
        {setting && !got && <p class="waiting">Trying it on the past…</p>}
      </div>
      <div class="beside">
        <Radios of={field("severity")} label="Severity" options={{ warning: "warning", critical: "critical" }} />
        <Input of={field("name")} label="Name" ifEmpty="none" maxLength={60} />
      </div>
      <Checkbox of={field("hasHours")} label="Only at certain hours" />
      {draft.hasHours && <Hours {...form} />}
    </Dialog>
  );
}

function Condition({ field, value: { measure } }: Field<Draft>) {
  const example = isLatency(measure) ? "1s" : measure === "share" ? "5%" : "10";
  return (
    <>
      <div class="beside">
        <Select of={field("measure")} label="Measure" options={MEASURES} />
        {!isLatency(measure) && (
          <Input
            of={field("of")}
            label="With the status or result"
            ifEmpty={measure === "share" ? undefined : "any"}
            example="402, 5xx or failed"
            suggestions={OUTCOMES}
          />
        )}
      </div>
      <div class="beside">
        <Select of={field("comparison")} label="Is" options={{ above: "above", below: "below" }} />
        <Input
          of={field("value")}
          label="Value"
          example={example}
          check={(text) => (valueOf(measure, text) === undefined ? `Enter a value such as ${example}.` : undefined)}
        />
        <Input
          of={field("window")}
          label="Within"
          suggestions={WINDOWS}
          check={(text) => (secondsOf(text) === undefined ? "Enter a time from 1m to 24h." : undefined)}
        />
      </div>
    </>
  );
}

function Hours({ field, value: draft }: Field<Draft>) {
  return (
    <>
      <Checkboxes
        of={field("weekdays")}
        label="Days"
        options={WEEKDAYS}
        problem={draft.weekdays.length === 0 && "Tick a day."}
      />
      <div class="beside">
        <Input of={field("from")} label="From" type="time" />
        <Input of={field("until")} label="Until" type="time" />
        <Input of={field("zone")} label="Time zone" check={timeZone} />
      </div>
    </>
  );
}

const unix = (time: string | undefined): number => (parseTime(time) ?? Date.now()) / 1000;

function Trial({ trial: { threshold, summary, since, until, points, fired } }: { trial: ThresholdTrial }) {
  const { condition } = threshold;
  const periods = (fired ?? []).map((p) => [unix(p.since), unix(p.until)] as const);
  const values = points ?? [];
  return (
    <>
      <p>
        <strong>
          {threshold.text}, in {threshold.service}.
        </strong>{" "}
        {summary}
      </p>
      {threshold.warnings?.map((text) => (
        <p key={text} class="note">
          {text}
        </p>
      ))}
      {values.some((p) => p.value !== null) && (
        <Plot
          testid="threshold-chart"
          label={`The measure and its threshold. ${summary}`}
          lines={LINES}
          columns={[values.map((p) => unix(p.time)), values.map((p) => p.value), values.map(() => condition.value)]}
          from={unix(since)}
          to={unix(until)}
          atLeast={1.2 * condition.value || 1}
          format={formatOf(condition)}
          height={130}
          withTimes
          marks={[]}
          periods={periods}
          onHover={() => undefined}
        />
      )}
      {values.some((p) => p.value !== null) && (
        <p class="aside">The dashed line is the threshold. It would have fired in the shaded times.</p>
      )}
      <ul>
        {(fired ?? []).slice(-MOST_LISTED).map((p) => (
          <li key={p.since}>
            From {when(1000 * unix(p.since), Date.now())},{" "}
            {p.until ? `for ${span(1000 * (unix(p.until) - unix(p.since)))}` : "until now"}
          </li>
        ))}
      </ul>
    </>
  );
}
