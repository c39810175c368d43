// The dialog that adds or edits a silence. It shows what the silence would have held back before it is saved.

import { useEffect, useState } from "preact/hooks";
import { addSilence, replaceSilence } from "../actions";
import type { Silence, SilencePreview, SilenceRepeat, SilenceRequest } from "../api";
import { send } from "../client";
import { exact, parseTime, plural, when } from "../format";
import { lineOf, parseMatchers, type Preset, previewPath, valueIn, withValue } from "../matchers";
import { optionsOf } from "../members";
import type { Doing, Store } from "../store";
import { Act, Progress } from "./act";
import { useMembers } from "./names";

const WEEKDAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const KINDS = { failing: "failed or rejected requests", slow: "slow requests", no_traffic: "no traffic or no gateway" };
/** The preview is read when nothing has been typed for so many milliseconds. */
const TYPING_MS = 300;
const MOST_LISTED = 5;

interface Form {
  /** It is undefined until the visitor changes the first preset. */
  matchers?: string;
  repeats: boolean;
  start: string;
  duration: string;
  weekdays: string[];
  from: string;
  until: string;
  zone: string;
  reason: string;
}

const emptyForm = (): Form => ({
  repeats: false,
  start: "",
  duration: "2h",
  weekdays: [],
  from: "02:00",
  until: "04:00",
  zone: Intl.DateTimeFormat().resolvedOptions().timeZone,
  reason: "",
});

const MINUTE_MS = 60_000;

/** A silence that has begun keeps its end, to the minute. One that repeats begins another year. */
function formOf(s: Silence, now: number): Form {
  const start = Math.max(parseTime(s.starts_at) ?? now, now);
  const minutes = Math.ceil(((parseTime(s.ends_at) ?? start) - start) / MINUTE_MS);
  const localStart = new Date(start - new Date(start).getTimezoneOffset() * MINUTE_MS).toISOString().slice(0, 16);
  const times = s.repeat
    ? {
        repeats: true,
        weekdays: s.repeat.weekdays ?? [],
        from: s.repeat.from,
        until: s.repeat.until,
        zone: s.repeat.time_zone,
      }
    : { start: start > now ? localStart : "", duration: `${Math.floor(minutes / 60)}h${minutes % 60}m` };
  const matchers = (s.matchers ?? []).map((m) => lineOf(m.name, m.op ?? "=", m.value)).join("\n");
  return { ...emptyForm(), ...times, matchers, reason: s.reason };
}

function repeatOf(form: Form): SilenceRepeat | undefined {
  if (!form.repeats || form.weekdays.length === 0) return undefined;
  return { weekdays: form.weekdays, from: form.from, until: form.until, time_zone: form.zone.trim() };
}

function requestOf(form: Form, text: string): SilenceRequest {
  const request = { matchers: parseMatchers(text), reason: form.reason };
  const repeat = repeatOf(form);
  if (repeat) return { ...request, repeat };
  const start = parseTime(form.start);
  return { ...request, duration: form.duration, ...(start ? { starts_at: new Date(start).toISOString() } : {}) };
}

interface Props {
  store: Store;
  /** What is silenced, such as "incident 7". Without it, the visitor chooses. */
  subject?: string;
  /** The first fills the form in. The visitor can choose among several. */
  presets?: readonly Preset[];
  /** The group that it is about, if it is one. */
  group?: string | undefined;
  /** The silence that it replaces. */
  edited?: Silence;
}

export function SilenceButton({ store, subject, presets = [], group, edited }: Props) {
  const [form, setForm] = useState(() => (edited ? formOf(edited, Date.now()) : emptyForm()));
  const change = (part: Partial<Form>): void => setForm((old) => ({ ...old, ...part }));
  const text = form.matchers ?? presets[0]?.lines.join("\n") ?? "";
  const request = requestOf(form, text);
  const lacksDay = form.repeats && !request.repeat;
  const call = edited ? replaceSilence(edited.id, request) : addSilence(request);
  const action = { ...call, key: `silence/${subject ?? ""}`, ...(group === undefined ? {} : { group }) };
  const fields = (
    <div class="form silence-form">
      <p>A silence holds back messages to receivers. The history goes on.</p>
      <Matchers store={store} text={text} presets={presets} onChange={(matchers) => change({ matchers })} />
      <Times form={form} change={change} />
      <TextField label="Reason (required)" name="reason" form={form} change={change} />
      <Preview request={request} isTyped={text.trim() !== ""} />
    </div>
  );
  return (
    <>
      <Act
        store={store}
        action={action}
        label={edited ? "Edit" : subject ? "Silence" : "Add a silence"}
        confirm={edited && "Save"}
        title={edited ? "Edit the silence" : subject ? `Silence ${subject}` : "Add a silence"}
        effect={fields}
        incomplete={!request.matchers?.length || lacksDay || form.reason.trim() === ""}
        after={(d) => d.state === "done" && setForm(emptyForm())}
        testid={edited ? "edit-silence" : "silence"}
      />
      {!edited && <Progress store={store} of={action.key} done={outcome} />}
    </>
  );
}

function outcome(d: Doing) {
  const s = d.body as Silence;
  const start = parseTime(s.window?.from ?? s.starts_at) ?? 0;
  return (
    <>
      <a href="/incidents">The silence</a> {s.state === "active" ? "is active" : `begins ${when(start, d.at)}`}.{" "}
      {s.warnings?.join(" ")}
    </>
  );
}

interface MatchersProps {
  store: Store;
  text: string;
  presets: readonly Preset[];
  onChange: (text: string) => void;
}

/** The lines decide. Each list only changes one of them. */
function Matchers({ store, text, presets, onChange }: MatchersProps) {
  const members = useMembers(store);
  const list = (label: string, name: string, options: Record<string, string>) => {
    const chosen = valueIn(text, name);
    const all = { "": "any", ...(chosen ? { [chosen]: chosen } : {}), ...options };
    return (
      <label class="field">
        {label}
        <select
          value={chosen}
          onChange={(e) => onChange(withValue(text, name, e.currentTarget.value))}
          data-testid={`silence-${name}`}
        >
          {Object.entries(all).map(([value, shown]) => (
            <option key={value} value={value}>
              {shown}
            </option>
          ))}
        </select>
      </label>
    );
  };
  const known = (key: "service" | "environment") => optionsOf(members, key);
  return (
    <>
      {presets.length > 1 && (
        <fieldset class="field">
          <legend>For</legend>
          <div class="choice">
            {presets.map((p) => (
              <label key={p.label}>
                <input
                  type="radio"
                  checked={text === p.lines.join("\n")}
                  onChange={() => onChange(p.lines.join("\n"))}
                />{" "}
                {p.label}
              </label>
            ))}
          </div>
        </fieldset>
      )}
      {!valueIn(text, "incident_id") && (
        <>
          <div class="beside">
            {list("Service", "service", known("service"))}
            {members.some((m) => m.environment) && list("Environment", "environment", known("environment"))}
            {list("Kind of harm", "kind", KINDS)}
          </div>
          <label class="field">
            Matchers, one on each line
            <textarea
              rows={3}
              value={text}
              placeholder={"endpoint=POST /checkout\nbackend=billing"}
              spellcheck={false}
              onInput={(e) => onChange(e.currentTarget.value)}
              data-testid="silence-matchers"
            />
          </label>
        </>
      )}
    </>
  );
}

interface FieldsProps {
  form: Form;
  change: (part: Partial<Form>) => void;
}

interface TextFieldProps extends FieldsProps {
  label: string;
  name: "start" | "duration" | "from" | "until" | "zone" | "reason";
  type?: "time" | "datetime-local";
}

function TextField({ label, name, type, form, change }: TextFieldProps) {
  return (
    <label class="field">
      {label}
      <input
        {...(type ? { type } : {})}
        value={form[name]}
        onInput={(e) => change({ [name]: e.currentTarget.value })}
        data-testid={`silence-${name}`}
      />
    </label>
  );
}

function Times(fields: FieldsProps) {
  const { form, change } = fields;
  const toggle = (day: string): void =>
    change({ weekdays: WEEKDAYS.filter((d) => form.weekdays.includes(d) !== (d === day)) });
  return (
    <>
      <label>
        <input
          type="checkbox"
          checked={form.repeats}
          onChange={() => change({ repeats: !form.repeats })}
          data-testid="silence-repeats"
        />{" "}
        Repeat each week, for a year
      </label>
      {form.repeats ? (
        <>
          <fieldset class="field">
            <legend>A window begins on</legend>
            <div class="choice">
              {WEEKDAYS.map((day) => (
                <label key={day} class="weekday">
                  <input
                    type="checkbox"
                    checked={form.weekdays.includes(day)}
                    onChange={() => toggle(day)}
                    data-testid={`silence-${day}`}
                  />{" "}
                  {day}
                </label>
              ))}
            </div>
          </fieldset>
          <div class="beside">
            <TextField label="From" name="from" type="time" {...fields} />
            <TextField label="Until" name="until" type="time" {...fields} />
            <TextField label="Time zone" name="zone" {...fields} />
          </div>
        </>
      ) : (
        <div class="beside">
          <TextField label="Duration, such as 30m or 2h" name="duration" {...fields} />
          <TextField label="Start, if not now" name="start" type="datetime-local" {...fields} />
        </div>
      )}
    </>
  );
}

/** It is drawn, and so read, only while the dialog is open. */
function Preview({ request, isTyped }: { request: SilenceRequest; isTyped: boolean }) {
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
  const problem = path ? got instanceof Error && got.message : isTyped && "Each line needs the form name=value.";
  return (
    <div class="preview" role="status" data-testid="silence-preview">
      {problem && <p class="note">{problem}</p>}
      {path && got && !(got instanceof Error) && <Past preview={got} />}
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
