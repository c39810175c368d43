// The forms of the heartbeat, of the address for links, and of the time zone.

import type { ComponentChildren } from "preact";
import type { Action } from "../actions";
import type { AlertSettings, AlertSettingsChange } from "../api";
import { versionOf } from "../client";
import { webAddress } from "../form/checks";
import { Input } from "../form/fields";
import { Form, type FormProps } from "../form/form";
import { useForm } from "../form/state";
import { parseTime } from "../format";
import { lookup } from "../lookup";
import { PREFIX } from "../prefix";
import { alertSettingsPath } from "../resources";
import { type Store, useStore } from "../store";
import { Act } from "./act";
import { Time } from "./marks";

interface Props {
  store: Store;
  settings: AlertSettings;
  now: number;
}

export function Links({ store, settings }: Props) {
  const values = { url: settings.page_url ?? location.origin + PREFIX };
  const form = useForm(store, "links", { values, version: versionOf(settings) }, { isStanding: true });
  return (
    <Setting
      {...{ store, settings, form }}
      title="Links in messages"
      flag={settings.page_url_flag}
      state={settings.page_url ? `Messages link to ${settings.page_url}.` : "Messages have no link."}
      change={{ page_url: form.value.url.trim() }}
      removal={settings.page_url ? { page_url: "" } : undefined}
    >
      <Input of={form.field("url")} label="The address at which your phone reaches this page" check={webAddress} />
    </Setting>
  );
}

export function TimeZone({ store, settings }: Props) {
  const values = { zone: settings.time_zone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone };
  const form = useForm(store, "time-zone", { values, version: versionOf(settings) }, { isStanding: true });
  return (
    <Setting
      {...{ store, settings, form }}
      title="Times in messages"
      flag={undefined}
      state={`Messages have their times in ${settings.time_zone ?? "UTC"}.`}
      change={{ time_zone: form.value.zone.trim() }}
      removal={settings.time_zone ? { time_zone: "" } : undefined}
    >
      <Input of={form.field("zone")} label="The time zone of your team" example="Europe/Berlin" />
    </Setting>
  );
}

export function Heartbeat({ store, settings, now }: Props) {
  const values = { url: "", token: "" };
  const form = useForm(store, "heartbeat", { values, version: versionOf(settings) }, { isStanding: true });
  return (
    <Setting
      {...{ store, settings, form }}
      title="Heartbeat"
      flag={settings.heartbeat_flag}
      state={<HeartbeatState settings={settings} now={now} />}
      change={{ heartbeat_url: form.value.url.trim(), heartbeat_token: form.value.token }}
      removal={settings.heartbeat_host ? { heartbeat_url: "" } : undefined}
    >
      <p class="aside">
        Create a check with a period of one minute in a watchdog on another machine, such as Healthchecks, Uptime Kuma
        or Gatus. It raises its alarm when this manager can no longer alert.
      </p>
      <Input of={form.field("url")} label="The URL of the check" example="https://hc-ping.com/…" check={webAddress} />
      <Input
        of={form.field("token")}
        label="Its token, which only Gatus needs"
        type="password"
        ifEmpty="no token"
        note="It is saved with the URL. An earlier token does not stay."
      />
    </Setting>
  );
}

function HeartbeatState({ settings: s, now }: Omit<Props, "store">) {
  if (!s.heartbeat_host) return <>Nobody notices if this manager dies.</>;
  if (s.heartbeat_withheld) return <span class="tone-warn">{`It is withheld, because ${s.heartbeat_withheld}.`}</span>;
  if (s.heartbeat_error)
    return <span class="tone-warn">{`${s.heartbeat_host} did not accept the last one: ${s.heartbeat_error}.`}</span>;
  if (!s.last_heartbeat) return <>{s.heartbeat_host} has not had one yet.</>;
  return (
    <>
      {s.heartbeat_host} accepted the last one: <Time at={parseTime(s.last_heartbeat)} now={now} />.
    </>
  );
}

interface SettingProps extends Omit<Props, "now">, Pick<FormProps, "form" | "title" | "children"> {
  /** The flag that decides it. */
  flag: string | undefined;
  state: ComponentChildren;
  /** What saving sends, and what removing sends, if it is set. */
  change: AlertSettingsChange;
  removal: AlertSettingsChange | undefined;
}

/** Reports whether settings show a change. Of the heartbeat's URL, they have only the host. */
function shows(s: AlertSettings, { page_url, time_zone, heartbeat_url = "" }: AlertSettingsChange): boolean {
  const bare = (url = ""): string => url.replace(/\/+$/, "");
  if (page_url !== undefined) return bare(s.page_url) === bare(page_url);
  if (time_zone !== undefined) return (s.time_zone ?? "") === time_zone;
  return s.heartbeat_host ? heartbeat_url.includes(s.heartbeat_host) : heartbeat_url === "";
}

function Setting({ store, settings, form, title, flag, state, change, removal, children }: SettingProps) {
  const isWanted = useStore(store, (s) => s.route.query.get("set") === form.id);
  const isEditable = !flag && !settings.read_only;
  const patch = (body: AlertSettingsChange): Action => ({
    key: `alert-settings/${form.id}`,
    role: "admin",
    method: "PATCH",
    path: alertSettingsPath,
    body,
    version: versionOf(settings),
    lookup: lookup(alertSettingsPath, (s) => s.version !== settings.version && shows(s, body)),
  });
  return (
    <Form
      form={form}
      title={title}
      isOpened={isWanted}
      done={() => "Saved."}
      {...(isEditable && { submit: { label: "Save", testid: `save-${form.id}` }, action: patch(change) })}
      buttons={
        removal && (
          <Act store={store} action={patch(removal)} label="Remove" title={`Remove: ${title}?`} effect={state} />
        )
      }
    >
      <p data-testid={`state-${form.id}`}>{state}</p>
      {flag && (
        <p class="aside">
          The manager runs with <code>{flag}</code>, which wins even if it is empty.
        </p>
      )}
      {isEditable && children}
    </Form>
  );
}
