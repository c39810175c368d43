// The form that adds or changes a receiver. It can send a test before anything is saved.

import { useEffect, useRef, useState } from "preact/hooks";
import { type Action, perform } from "../actions";
import type { AlertReceiver, ReceiverSettings } from "../api";
import { optionsOf } from "../members";
import {
  type Draft,
  draftOf,
  ENCRYPTIONS,
  entryOf,
  type Format,
  formatOfURL,
  kindOf,
  KINDS,
  lacking,
  type Names,
  settingsOf,
  takesWeekly,
  toggled,
} from "../receivers";
import { receiversPath } from "../resources";
import type { Doing, Store } from "../store";
import { useMembers } from "./names";
import { Select, TextInput } from "./textinput";

const WEEKDAYS = {
  mon: "Monday",
  tue: "Tuesday",
  wed: "Wednesday",
  thu: "Thursday",
  fri: "Friday",
  sat: "Saturday",
  sun: "Sunday",
};
const SEVERITIES = { "": "All alerts", warning: "Warnings and critical alerts", critical: "Only critical alerts" };
const KEPT = "stored; leave empty to keep it";

interface Props {
  store: Store;
  /** The settings of the receiver that it changes. Without them, it adds one. */
  stored?: ReceiverSettings | undefined;
  onClose: () => void;
}

interface PartProps {
  draft: Draft;
  change: (part: Partial<Draft>) => void;
  isStored: boolean;
}

export function ReceiverForm({ store, stored, onClose }: Props) {
  const [draft, setDraft] = useState(() => draftOf(stored ?? {}, Intl.DateTimeFormat().resolvedOptions().timeZone));
  const [outcome, setOutcome] = useState<{ text: string; isBad: boolean }>();
  const [isBusy, setBusy] = useState(false);
  const form = useRef<HTMLFormElement>(null);
  const latest = useRef(draft);
  latest.current = draft;
  useEffect(() => form.current?.querySelector("select")?.focus(), []);
  const change = (part: Partial<Draft>): void => {
    setDraft((old) => ({ ...old, ...part }));
    setOutcome(undefined);
  };
  const call = async (method: Action["method"], path: string): Promise<Doing | undefined> => {
    const lacks = lacking(draft);
    setOutcome({ text: lacks || "Waiting for the manager…", isBad: lacks !== "" });
    if (lacks) return undefined;
    setBusy(true);
    const d = await perform(store, { key: "receiver", role: "admin", method, path, body: settingsOf(draft) });
    setBusy(false);
    if (d.state === "done") return d;
    setOutcome({ text: `Failed: ${d.problem}`, isBad: true });
    return undefined;
  };
  const test = async (): Promise<void> => {
    const got = (await call("POST", `${receiversPath}/test`))?.body as AlertReceiver | undefined;
    if (!got || latest.current !== draft) return; // The outcome is of settings that have changed since.
    const result = got.error
      ? `did not accept the test: ${got.error}.`
      : `accepted the test. Check that it has arrived${draft.format === "pagerduty" ? ", and resolve it there" : ""}.`;
    setOutcome({ text: `${got.host} ${result} ${got.hint ?? ""}`, isBad: Boolean(got.error) });
  };
  const save = async (): Promise<void> => {
    const saved = stored
      ? await call("PUT", `${receiversPath}/${encodeURIComponent(draft.name)}`)
      : await call("POST", receiversPath);
    if (saved) onClose();
  };
  const parts = { draft, change, isStored: stored !== undefined };
  return (
    <form
      ref={form}
      class="panel form receiver-form"
      aria-label={stored ? `Change ${draft.name}` : "Add a receiver"}
      data-testid="receiver-form"
      onSubmit={(e) => {
        e.preventDefault();
        void save();
      }}
    >
      <h2>{stored ? `Change ${draft.name}` : "Add a receiver"}</h2>
      <Destination {...parts} />
      <Filters store={store} {...parts} />
      {takesWeekly(draft.format) && <Weekly {...parts} />}
      {!stored && (
        <TextInput
          label="Name (optional)"
          id="name"
          value={draft.name}
          hint={draft.format}
          onChange={(name) => change({ name })}
        />
      )}
      <div class="row">
        <button
          type="button"
          class="button button-plain"
          disabled={isBusy}
          onClick={() => void test()}
          data-testid="receiver-test"
        >
          Send a test
        </button>
        <button type="submit" class="button button-primary" disabled={isBusy} data-testid="receiver-save">
          Save
        </button>
        <button type="button" class="button button-plain" onClick={onClose} data-testid="receiver-cancel">
          Cancel
        </button>
      </div>
      <p role="status" class={outcome?.isBad ? "problem" : "going"} data-testid="receiver-outcome">
        {outcome?.text}
      </p>
    </form>
  );
}

function Destination(parts: PartProps) {
  const { draft, change, isStored } = parts;
  const kind = kindOf(draft.format);
  const labels = Object.fromEntries(Object.entries(KINDS).map(([format, { label }]) => [format, label]));
  const paste = (url: string): void => change({ url, format: formatOfURL(url) ?? draft.format });
  return (
    <>
      <Select
        label="Send alerts to"
        id="format"
        value={draft.format}
        options={labels}
        onChange={(format) => change({ format: format as Format })}
      />
      <p class="aside" data-testid="receiver-help">
        {kind.help}
      </p>
      {kind.example && (
        <TextInput label="URL" id="url" value={draft.url} hint={isStored ? KEPT : kind.example} onChange={paste} />
      )}
      {draft.format === "pagerduty" && (
        <>
          <TextInput
            label="Integration key"
            id="key"
            value={draft.key}
            hint={isStored ? KEPT : ""}
            onChange={(key) => change({ key })}
          />
          <TextInput
            label="Events API (only outside the US region)"
            id="events"
            value={draft.events}
            hint="https://events.eu.pagerduty.com/v2/enqueue"
            onChange={(events) => change({ events })}
          />
        </>
      )}
      {draft.format === "email" && <Mailbox {...parts} />}
    </>
  );
}

function Mailbox({ draft, change, isStored }: PartProps) {
  return (
    <div class="beside">
      <TextInput label="To" id="to" value={draft.to} hint="ops@example.com" onChange={(to) => change({ to })} />
      <TextInput label="From, if not the user" id="from" value={draft.from} onChange={(from) => change({ from })} />
      <TextInput
        label="Mail server, as host or host:port"
        id="host"
        value={draft.host}
        hint="smtp.example.com"
        onChange={(host) => change({ host })}
      />
      <Select
        label="Encryption"
        id="encryption"
        value={draft.encryption}
        options={ENCRYPTIONS}
        onChange={(encryption) => change({ encryption })}
      />
      <TextInput label="User" id="user" value={draft.user} onChange={(user) => change({ user })} />
      <TextInput
        label="Password"
        id="password"
        type="password"
        value={draft.password}
        hint={isStored && draft.user ? KEPT : ""}
        onChange={(password) => change({ password })}
      />
    </div>
  );
}

function Filters({ store, draft, change }: PartProps & { store: Store }) {
  const members = useMembers(store);
  const severities = draft.severity === "info" ? { ...SEVERITIES, info: SEVERITIES[""] } : SEVERITIES;
  return (
    <div class="beside">
      <Select
        label="Severity"
        id="severity"
        value={draft.severity}
        options={severities}
        onChange={(severity) => change({ severity })}
      />
      <NameChoice
        label="Environments"
        known={optionsOf(members, "environment")}
        choice={draft.environments}
        onChange={(environments) => change({ environments })}
      />
      <NameChoice
        label="Services"
        known={optionsOf(members, "service")}
        choice={draft.services}
        onChange={(services) => change({ services })}
      />
    </div>
  );
}

interface NameChoiceProps {
  label: string;
  /** The labels of the known names, by their values. */
  known: Record<string, string>;
  choice: Names;
  onChange: (choice: Names) => void;
}

function NameChoice({ label, known, choice, onChange }: NameChoiceProps) {
  const id = label.toLowerCase();
  const [other, setOther] = useState("");
  const chosen = choice.names.map((entry) => (choice.mode === "except" ? entry.slice(1) : entry));
  const offered = { ...Object.fromEntries(chosen.map((name) => [name, name])), ...known };
  const addOther = (): void => {
    const name = other.trim();
    if (name && !chosen.includes(name)) onChange(toggled(choice, name));
    setOther("");
  };
  return (
    <div class="names">
      <Select
        label={label}
        id={id}
        value={choice.mode}
        options={{ all: "All", only: "Only these", except: "All but these" }}
        onChange={(mode) => onChange({ mode: mode as Names["mode"], names: [] })}
      />
      {choice.mode !== "all" && (
        <>
          {Object.entries(offered).map(([name, shown]) => (
            <label key={name}>
              <input
                type="checkbox"
                checked={choice.names.includes(entryOf(choice.mode, name))}
                onChange={() => onChange(toggled(choice, name))}
                data-testid={`receiver-${id}-${name}`}
              />{" "}
              <bdi>{shown}</bdi>
            </label>
          ))}
          <div class="row">
            <input
              aria-label={`Another of the ${id}`}
              placeholder="another name"
              value={other}
              onInput={(e) => setOther(e.currentTarget.value)}
              data-testid={`receiver-${id}-other`}
            />
            <button
              type="button"
              class="button button-plain"
              disabled={other.trim() === ""}
              onClick={addOther}
              data-testid={`receiver-${id}-add`}
            >
              Add
            </button>
          </div>
        </>
      )}
    </div>
  );
}

function Weekly({ draft, change }: PartProps) {
  return (
    <>
      <label>
        <input
          type="checkbox"
          checked={draft.hasWeekly}
          onChange={() => change({ hasWeekly: !draft.hasWeekly })}
          data-testid="receiver-weekly"
        />{" "}
        Send a weekly message on availability, incidents and deploys
      </label>
      {draft.hasWeekly && (
        <div class="beside">
          <Select
            label="Day"
            id="weekday"
            value={draft.weekday}
            options={WEEKDAYS}
            onChange={(weekday) => change({ weekday })}
          />
          <TextInput label="Time" id="time" type="time" value={draft.time} onChange={(time) => change({ time })} />
          <TextInput label="Time zone" id="zone" value={draft.zone} onChange={(zone) => change({ zone })} />
        </div>
      )}
    </>
  );
}
