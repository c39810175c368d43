// The form that adds or changes a receiver. It can send a test before anything is saved.

import type { Action } from "../actions";
import type { AlertReceiver, Receiver } from "../api";
import { localZone } from "../availability";
import { versionOf } from "../client";
import { timeZone, webAddress } from "../form/checks";
import { Checkbox, Checkboxes, Input, type Options, Select } from "../form/fields";
import { Button, Form } from "../form/form";
import { type Field, useForm } from "../form/state";
import { lookup } from "../lookup";
import { optionsOf } from "../members";
import {
  chosenNames,
  type Draft,
  draftOf,
  ENCRYPTIONS,
  formatOfURL,
  isStoredAs,
  kindOf,
  KINDS,
  type Names,
  settingsOf,
  takesWeekly,
} from "../receivers";
import { receiversPath } from "../resources";
import { type Doing, type Store, useData } from "../store";
import { useMembers } from "./names";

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
const FORMATS = Object.fromEntries(Object.entries(KINDS).map(([format, { label }]) => [format, label]));
const MODES = { all: "All", only: "Only these", except: "All but these" };
const checkName = (text: string) =>
  /^[a-z0-9][a-z0-9._-]{0,39}$/.test(text)
    ? undefined
    : "Enter up to 40 lower-case letters, digits and ._-, such as on-call.";

/** edited is the receiver as it was when the form was opened. Without it, the form adds one. */
export function ReceiverForm({ store, edited, onClose }: { store: Store; edited?: Receiver; onClose: () => void }) {
  const all = useData(store, receiversPath).body?.items ?? [];
  const latest = all.find((r) => r.name === edited?.name);
  const values = draftOf((latest ?? edited)?.settings ?? {}, localZone());
  const form = useForm(store, "receiver", { values, version: edited && versionOf(latest) });
  const { field, value: draft } = form;
  const members = useMembers(store);
  // A receiver that somebody has removed meanwhile is added again.
  const isStored = edited !== undefined && form.seen.version !== versionOf(undefined);
  const add: Action = { key: "receiver", role: "admin", method: "POST", path: receiversPath, body: settingsOf(draft) };
  const save: Action = isStored
    ? { ...add, method: "PUT", path: `${receiversPath}/${encodeURIComponent(draft.name)}` }
    : add;
  const isNew = (r: Receiver): boolean => !all.some((old) => old.name === r.name && old.version === r.version);
  const saved = lookup(receiversPath, (list) =>
    list.items?.find((r) => isNew(r) && isStoredAs(draft, r.settings ?? {})),
  );
  const test = (): void => void (form.check() && form.run({ ...add, path: `${receiversPath}/test` }));
  const severities = draft.severity === "info" ? { ...SEVERITIES, info: SEVERITIES[""] } : SEVERITIES;
  return (
    <Form
      form={form}
      title={edited ? `Change ${edited.name}` : "Add a receiver"}
      isOpened
      submit={{ label: "Save", testid: "receiver-save" }}
      action={{ ...save, lookup: saved }}
      onClose={onClose}
      buttons={
        <Button
          label="Send a test"
          onClick={test}
          isDisabled={form.doing?.state === "running"}
          testid="receiver-test"
        />
      }
      done={(d) => testResult(d, draft)}
    >
      <Destination of={form} kept={isStored && draft.format === values.format ? KEPT : undefined} />
      <div class="beside">
        <Select of={field("severity")} label="Severity" options={severities} />
        <NameChoice of={field("environments")} label="Environments" known={optionsOf(members, "environment")} />
        <NameChoice of={field("services")} label="Services" known={optionsOf(members, "service")} />
      </div>
      {takesWeekly(draft.format) && <Weekly {...form} />}
      {!edited && <Input of={field("name")} label="Name" ifEmpty={draft.format} check={checkName} />}
    </Form>
  );
}

function testResult(d: Doing, draft: Draft) {
  const { host, error, hint } = d.body as AlertReceiver;
  if (error) return <p class="problem">{`${host} did not accept the test: ${error}. ${hint ?? ""}`}</p>;
  const resolve = draft.format === "pagerduty" ? ", and resolve it there" : "";
  return `${host} accepted the test. Check that it has arrived${resolve}. ${hint ?? ""}`;
}

/** kept says what an empty secret stands for, if one is stored. */
function Destination({ of: { field, value: draft, update }, kept }: { of: Field<Draft>; kept: string | undefined }) {
  const kind = kindOf(draft.format);
  const paste = (change: (old: string) => string): void =>
    update((old) => ({ ...old, url: change(old.url), format: formatOfURL(change(old.url)) ?? old.format }));
  return (
    <>
      <Select of={field("format")} label="Send alerts to" options={FORMATS} />
      <p class="aside" data-testid="receiver-help">
        {kind.help}
      </p>
      {kind.example && (
        <Input
          of={{ ...field("url"), update: paste }}
          label="URL"
          ifEmpty={kept}
          example={kind.example}
          check={webAddress}
        />
      )}
      {draft.format === "pagerduty" && (
        <>
          <Input of={field("key")} label="Integration key" ifEmpty={kept} />
          <Input
            of={field("events")}
            label="Events API"
            ifEmpty="that of the US region"
            check={webAddress}
            note="In the EU, it is https://events.eu.pagerduty.com/v2/enqueue."
          />
        </>
      )}
      {draft.format === "email" && (
        <div class="beside">
          <Input of={field("to")} label="To" example="ops@example.com" />
          <Input of={field("from")} label="From" ifEmpty="the user" />
          <Input of={field("host")} label="Mail server, as host or host:port" example="smtp.example.com" />
          <Select of={field("encryption")} label="Encryption" options={ENCRYPTIONS} />
          <Input of={field("user")} label="User" ifEmpty="no login" />
          <Input of={field("password")} label="Password" type="password" ifEmpty={draft.user ? kept : "none"} />
        </div>
      )}
    </>
  );
}

function NameChoice({ of, label, known }: { of: Field<Names>; label: string; known: Options }) {
  const { mode, other } = of.value;
  const add = (): void => of.update((old) => ({ ...old, [mode]: chosenNames(old), other: "" }));
  // Settings without a name would select all names.
  const problem = chosenNames(of.value).length === 0 && "Tick or add a name, or choose All.";
  return (
    <div class="names">
      <Select of={of.field("mode")} label={label} options={MODES} testid={of.id} />
      {mode !== "all" && (
        <Checkboxes of={of.field(mode)} label={MODES[mode]} options={known} problem={problem} testid={of.id}>
          <div class="row">
            <Input of={of.field("other")} label={`Another of the ${label.toLowerCase()}`} ifEmpty="" onEnter={add} />
            <Button label="Add" onClick={add} isDisabled={other.trim() === ""} testid={`${of.id}-add`} />
          </div>
        </Checkboxes>
      )}
    </div>
  );
}

function Weekly({ field, value: draft }: Field<Draft>) {
  return (
    <>
      <Checkbox of={field("weekly")} label="Send a weekly message on availability, incidents and deploys" />
      {draft.weekly && (
        <div class="beside">
          <Select of={field("weekday")} label="Day" options={WEEKDAYS} />
          <Input of={field("time")} label="Time" type="time" />
          <Input of={field("zone")} label="Time zone" check={timeZone} />
        </div>
      )}
    </>
  );
}
