// The dialog that adds or edits a silence. It shows what the silence would have held back before it is saved.

import { useEffect, useState } from "preact/hooks";
import { addSilence, editSilence } from "../actions";
import type { Silence, SilencePreview, SilenceRequest } from "../api";
import { localZone } from "../availability";
import { send, versionOf } from "../client";
import { duration, timeZone } from "../form/checks";
import { Checkbox, Checkboxes, Input, type Options, Radios, Select } from "../form/fields";
import { Dialog } from "../form/form";
import { type Field, fieldOf, useForm } from "../form/state";
import { exact, parseTime, plural, when } from "../format";
import { isSince, lookup } from "../lookup";
import { parseMatchers, type Preset, previewPath, valueIn, withValue } from "../matchers";
import { optionsOf } from "../members";
import { silencesPath } from "../resources";
import {
  changeOf,
  type Draft,
  draftOf,
  isStoredAs,
  keptEnd,
  newDraft,
  planningOf,
  requestOf,
  startOf,
  WEEKDAYS,
} from "../silences";
import { managerNow, type Store, useNow } from "../store";
import { parseAhead, parseDuration } from "../timetext";
import { useMembers } from "./names";

const KINDS = { failing: "failed or rejected requests", slow: "slow requests", no_traffic: "no traffic or no gateway" };
/** The preview is read when nothing has been typed for so many milliseconds. */
const TYPING_MS = 300;
const MOST_LISTED = 5;

export interface SilenceProps {
  store: Store;
  /** What is silenced, such as "incident 7". Without it, the visitor chooses. */
  subject?: string;
  /** The first fills the form in. The visitor can choose among several. */
  presets?: readonly Preset[];
  /** The group that it is about, if it is one. */
  group?: string | undefined;
  /** The silence that it edits, as it was when the dialog was opened and as it was last read. */
  edited?: { opened: Silence; latest: Silence };
  /** The key under which the store keeps how the save goes. */
  progress: string;
  onClose: () => void;
}

const storedOf = (s: Silence) => ({ values: draftOf(s, localZone()), version: versionOf(s) });

export function SilenceForm({ store, subject, presets = [], edited, progress, onClose }: SilenceProps) {
  const [opened] = useState(() =>
    edited ? storedOf(edited.opened) : { values: newDraft(presets[0]?.lines ?? [], localZone()) },
  );
  const form = useForm(store, "silence", edited ? storedOf(edited.latest) : opened, { opened });
  const now = managerNow(store.state, useNow());
  const { seen } = form;
  const old = edited?.latest;
  const planning = planningFor(form.value, old, now);
  const draft = { ...form.value, planned: form.value.planned && planning === "if declared" };
  const request = requestOf(draft, now);
  const action = old ? editSilence(old.id, changeOf(old, seen.values, draft, now)) : addSilence(request);
  const isResult = (s: Silence): boolean =>
    old ? s.id === old.id && s.version !== seen.version : s.state !== "expired" && isSince(s.starts_at, now);
  const saved = lookup(silencesPath, (list) => list.items?.find((s) => isResult(s) && isStoredAs(draft, s)));
  return (
    <Dialog
      form={form}
      title={old ? "Edit the silence" : subject ? `Silence ${subject}` : "Add a silence"}
      submit={{ label: old ? "Save" : "Silence", testid: "confirm" }}
      action={{ ...action, key: progress, lookup: saved }}
      onClose={onClose}
    >
      <p>A silence holds back messages to receivers. The history goes on.</p>
      <Matchers store={store} of={form.field("matchers")} presets={presets} />
      <Checkbox of={form.field("repeats")} label="Repeat each week, for a year" />
      {draft.repeats ? <Windows {...form} /> : <Period of={form} old={old?.repeat ? undefined : old} now={now} />}
      {planning === "if declared" && <Checkbox of={form.field("planned")} label="Count it as planned work" />}
      <p class="aside" data-testid="silence-planning">
        {planning === "always" || draft.planned ? PLANNED : UNPLANNED}
      </p>
      <Input of={form.field("reason")} label="Reason" />
      <Preview request={request} />
    </Dialog>
  );
}

const PLANNED = "It counts as planned work: the availability gives harm apart that begins from now on within it.";
const UNPLANNED = "It does not count as planned work: harm within it is an unplanned outage.";

/** An incident that has begun is no planned work. A declaration stays through an edit, while it is short enough. */
function planningFor(d: Draft, old: Silence | undefined, now: number): ReturnType<typeof planningOf> {
  if (valueIn(d.matchers, "incident_id")) return "never";
  if (d.repeats) return "always";
  const start = startOf(d, now);
  const seconds = parseDuration(d.duration.trim());
  const end = seconds === undefined && old ? keptEnd(old, d, now) : start + 1000 * (seconds ?? 0);
  const hasBegun = old !== undefined && old.state !== "pending";
  const planning = planningOf(end - (hasBegun ? Date.parse(old.starts_at) : start));
  const wasDeclared = old?.planned && planningOf(Date.parse(old.ends_at) - Date.parse(old.starts_at)) === "if declared";
  return planning === "if declared" && wasDeclared ? "always" : planning;
}

const checkMatchers = (text: string) =>
  parseMatchers(text).length > 0 ? undefined : "Each line needs the form name=value.";

/** The lines decide. Each list only changes one of them. */
function Matchers({ store, of, presets }: { store: Store; of: Field<string>; presets: readonly Preset[] }) {
  const members = useMembers(store);
  const list = (label: string, name: string, options: Options) => {
    const value = valueIn(of.value, name);
    const update = (change: (old: string) => string): void => of.update((text) => withValue(text, name, change(value)));
    const line = fieldOf({ ...of, id: `silence-${name}`, value, update });
    return <Select of={line} label={label} options={{ "": "any", ...(value && { [value]: value }), ...options }} />;
  };
  return (
    <>
      {presets.length > 1 && (
        <Radios of={of} label="For" options={Object.fromEntries(presets.map((p) => [p.lines.join("\n"), p.label]))} />
      )}
      {!valueIn(of.value, "incident_id") && (
        <>
          <div class="beside">
            {list("Service", "service", optionsOf(members, "service"))}
            {members.some((m) => m.environment) &&
              list("Environment", "environment", optionsOf(members, "environment"))}
            {list("Kind of harm", "kind", KINDS)}
          </div>
          <Input
            of={of}
            label="Matchers, one on each line"
            rows={3}
            example={"endpoint=POST /checkout\nbackend=billing"}
            check={checkMatchers}
          />
        </>
      )}
    </>
  );
}

function Windows({ field, value: draft }: Field<Draft>) {
  return (
    <>
      <Checkboxes
        of={field("weekdays")}
        label="A window begins on"
        options={WEEKDAYS}
        problem={draft.weekdays.length === 0 && "Tick a day."}
        testid="silence"
      />
      <div class="beside">
        <Input of={field("from")} label="From" type="time" />
        <Input of={field("until")} label="Until" type="time" />
        <Input of={field("zone")} label="Time zone" check={timeZone} />
      </div>
    </>
  );
}

/** old is the silence whose times stay unless they are changed. */
function Period({ of, old, now }: { of: Field<Draft>; old: Silence | undefined; now: number }) {
  const start = startOf(of.value, now);
  const endAfter = (seconds: number): number => start + seconds * 1000;
  const seconds = parseDuration(of.value.duration.trim());
  const end = seconds === undefined ? old && keptEnd(old, of.value, now) : endAfter(seconds);
  const hasBegun = old !== undefined && old.state !== "pending";
  const checkStart = (text: string) =>
    parseAhead(text, now) === undefined ? "Enter a time such as 2h, 22:00 or 2030-01-02 22:00." : undefined;
  return (
    <div class="beside">
      <Input
        of={of.field("duration")}
        label={hasBegun ? "Duration from now" : "Duration"}
        ifEmpty={old && (hasBegun ? "the end stays" : "the length stays if it is postponed")}
        example="30m, 2h or 1d"
        check={duration(
          (s) => endAfter(s) > Math.max(start, now),
          "a duration that ends after the start, and after now",
        )}
        note={end !== undefined && `It ends at ${when(end, now)}.`}
      />
      {!hasBegun && (
        <Input
          of={of.field("start")}
          label="Start"
          ifEmpty="now"
          check={checkStart}
          note={start < now && "It covers nothing before it is saved."}
        />
      )}
    </div>
  );
}

/** It is drawn, and so read, only while the dialog is open. */
function Preview({ request }: { request: SilenceRequest }) {
  const path = request.matchers?.length ? previewPath(request.matchers, request.repeat) : undefined;
  const [got, setGot] = useState<SilencePreview | Error>();
  useEffect(() => {
    if (!path) return undefined;
    const changed = new AbortController();
    const fail = (err: Error): void => {
      if (!changed.signal.aborted) setGot(err);
    };
    const read = (): void => void send<SilencePreview>({ method: "GET", path }, changed.signal).then(setGot, fail);
    const timer = setTimeout(read, TYPING_MS);
    return () => {
      clearTimeout(timer);
      changed.abort();
    };
  }, [path]);
  return (
    <div class="effect silence-preview" role="status" data-testid="silence-preview">
      {path && got && (got instanceof Error ? <p class="note">{got.message}</p> : <Past preview={got} />)}
    </div>
  );
}

function Past({ preview: p }: { preview: SilencePreview }) {
  const now = Date.now();
  return (
    <>
      {p.warnings?.map((text) => (
        <p key={text} class="note">
          {text}
        </p>
      ))}
      <p>
        {p.notes?.map((text) => `${text} `)}
        {p.total === 0
          ? "The last 30 days have no incident to try it on."
          : `It would have held back ${exact(p.held)} of the ${plural(p.total, "incident")} of the last 30 days.`}
        {p.outside_windows ? ` Its windows would have missed ${exact(p.outside_windows)} more.` : ""}
      </p>
      <ul>
        {p.incidents?.slice(0, MOST_LISTED).map((i) => (
          <li key={`${i.id} ${i.since}`}>
            <bdi>{i.title}</bdi> <span class="aside">{when(parseTime(i.since) ?? now, now)}</span>
          </li>
        ))}
      </ul>
    </>
  );
}
