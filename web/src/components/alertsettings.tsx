// The forms of the heartbeat and of the address for links.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { perform } from "../actions";
import type { AlertSettings, AlertSettingsChange } from "../api";
import { parseTime } from "../format";
import { PREFIX } from "../prefix";
import { alertSettingsPath } from "../resources";
import { type Store, useStore } from "../store";
import { Act, Progress } from "./act";
import { Time } from "./marks";
import { TextInput } from "./textinput";

interface Props {
  store: Store;
  settings: AlertSettings;
  now: number;
}

export function Links({ store, settings }: Props) {
  const [typed, setTyped] = useState<string>();
  const url = typed ?? settings.page_url ?? location.origin + PREFIX;
  return (
    <Setting
      store={store}
      id="links"
      title="Links in messages"
      flag={settings.page_url_flag}
      isReadOnly={Boolean(settings.read_only)}
      state={settings.page_url ? `Messages link to ${settings.page_url}.` : "Messages have no link."}
      change={{ page_url: url }}
      removal={settings.page_url ? { page_url: "" } : undefined}
      onSaved={() => setTyped(undefined)}
    >
      <TextInput
        label="The address at which your phone reaches this page"
        id="page-url"
        value={url}
        onChange={setTyped}
      />
    </Setting>
  );
}

export function Heartbeat({ store, settings, now }: Props) {
  const [url, setURL] = useState("");
  const [token, setToken] = useState("");
  const clear = (): void => {
    setURL("");
    setToken("");
  };
  return (
    <Setting
      store={store}
      id="heartbeat"
      title="Heartbeat"
      flag={settings.heartbeat_flag}
      isReadOnly={Boolean(settings.read_only)}
      state={<HeartbeatState settings={settings} now={now} />}
      change={url.trim() === "" ? undefined : { heartbeat_url: url, heartbeat_token: token }}
      removal={settings.heartbeat_host ? { heartbeat_url: "" } : undefined}
      onSaved={clear}
    >
      <p class="aside">
        Create a check with a period of one minute in a watchdog on another machine, such as Healthchecks, Uptime Kuma
        or Gatus. It raises its alarm when this manager can no longer alert.
      </p>
      <TextInput
        label="The URL of the check"
        id="heartbeat-url"
        value={url}
        hint="https://hc-ping.com/…"
        onChange={setURL}
      />
      <TextInput
        label="Its token, which only Gatus needs. It is saved with the URL, and replaces an earlier one"
        id="heartbeat-token"
        type="password"
        value={token}
        onChange={setToken}
      />
    </Setting>
  );
}

function HeartbeatState({ settings: s, now }: Omit<Props, "store">) {
  if (!s.heartbeat_host) return <>Nobody notices if this manager dies.</>;
  if (s.heartbeat_error)
    return <span class="tone-warn">{`${s.heartbeat_host} did not accept the last one: ${s.heartbeat_error}.`}</span>;
  if (!s.last_heartbeat) return <>{s.heartbeat_host} has not had one yet.</>;
  return (
    <>
      {s.heartbeat_host} accepted the last one: <Time at={parseTime(s.last_heartbeat)} now={now} />.
    </>
  );
}

interface SettingProps {
  store: Store;
  id: string;
  title: string;
  /** The flag that decides it. */
  flag: string | undefined;
  isReadOnly: boolean;
  state: ComponentChildren;
  /** What saving sends, once the form is filled in, and what removing sends, if it is set. */
  change: AlertSettingsChange | undefined;
  removal: AlertSettingsChange | undefined;
  onSaved: () => void;
  children: ComponentChildren;
}

function Setting(p: SettingProps) {
  const form = useRef<HTMLFormElement>(null);
  const isWanted = useStore(p.store, (s) => s.route.query.get("set") === p.id);
  useEffect(() => void (isWanted && form.current?.querySelector("input")?.focus()), [isWanted]);
  const action = { key: `alert-settings/${p.id}`, role: "admin", method: "PATCH", path: alertSettingsPath } as const;
  const save = async (): Promise<void> => {
    const d = await perform(p.store, { ...action, body: p.change });
    if (d.state === "done") p.onSaved();
  };
  return (
    <form
      ref={form}
      class="panel form receiver-form"
      aria-label={p.title}
      data-testid={`settings-${p.id}`}
      onSubmit={(e) => {
        e.preventDefault();
        void save();
      }}
    >
      <h2>{p.title}</h2>
      <p data-testid={`state-${p.id}`}>{p.state}</p>
      {p.flag && (
        <p class="aside">
          The manager runs with <code>{p.flag}</code>, which wins even if it is empty.
        </p>
      )}
      {!p.flag && !p.isReadOnly && (
        <>
          {p.children}
          <div class="row">
            <button type="submit" class="button button-primary" disabled={!p.change} data-testid={`save-${p.id}`}>
              Save
            </button>
            {p.removal && (
              <Act
                store={p.store}
                action={{ ...action, body: p.removal }}
                label="Remove"
                title={`Remove: ${p.title}?`}
                effect={p.state}
              />
            )}
          </div>
          <Progress store={p.store} of={action.key} done={() => "Saved."} />
        </>
      )}
    </form>
  );
}
