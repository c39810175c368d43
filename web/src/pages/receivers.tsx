// Who gets alerts, the heartbeat, and the address for links. Admins set them up here.

import { useState } from "preact/hooks";
import type { Action } from "../actions";
import type { Receiver } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import { Heartbeat, Links, TimeZone } from "../components/alertsettings";
import { Sentence } from "../components/impacts";
import { ReceiverForm } from "../components/receiverform";
import { lookup } from "../lookup";
import { manualHref } from "../manual";
import { kindOf } from "../receivers";
import { alertSettingsPath, receiversPath } from "../resources";
import { managerNow, type Store, useData } from "../store";
import "../styles/receivers.css";
import { filtersOf, LastDelivery } from "./incidents";

const REMOVAL = "remove-receiver";
const removeReceiver = (r: Receiver): Action => ({
  key: REMOVAL,
  role: "admin",
  method: "DELETE",
  path: `${receiversPath}/${encodeURIComponent(r.name)}`,
  version: versionOf(r),
  lookup: lookup(receiversPath, (list) => !list.items?.some(({ name }) => name === r.name)),
});

const CONFIRM_RESTORE: Action = { key: "confirm-restore", role: "admin", method: "POST", path: "/v1/restore/confirm" };

export function ReceiversPage({ store }: { store: Store }) {
  const got = useData(store, receiversPath);
  const settings = useData(store, alertSettingsPath).body;
  const [edited, setEdited] = useState<Receiver | "new" | undefined>(
    store.state.route.query.has("add") ? "new" : undefined,
  );
  const now = managerNow(store.state, Date.now());
  const stored = got.body?.items ?? [];
  const changed = edited === "new" ? undefined : edited;
  // The form stays, with what was typed, if somebody removes its receiver.
  const isRemoved = changed && !stored.some((r) => r.name === changed.name);
  const receivers = isRemoved ? [...stored, changed] : stored;
  const maySave = settings !== undefined && !settings.read_only;
  const close = (): void => setEdited(undefined);
  return (
    <>
      <header class="bar">
        <h1>Receivers</h1>
        <a href={manualHref("tasks/alerts.md")} rel="noreferrer">
          How to send alerts
        </a>
        {maySave && !edited && (
          <button
            type="button"
            class="button button-primary"
            onClick={() => setEdited("new")}
            data-testid="add-receiver"
          >
            Add a receiver
          </button>
        )}
      </header>
      <div class="receivers">
        {settings?.silent && <Silent store={store} why={settings.silent} />}
        <Progress store={store} of={CONFIRM_RESTORE.key} done={() => "The manager sends alerts and heartbeats."} />
        {settings?.read_only && <p class="note">Nothing can be saved, because {settings.read_only}.</p>}
        {maySave && edited === "new" && <ReceiverForm store={store} onClose={close} />}
        <Progress store={store} of={REMOVAL} done={() => ""} />
        <Pending what="The receivers" state={got.state} problem={got.problem} has={got.body !== undefined}>
          {receivers.length === 0 && edited !== "new" && <p class="calm">Nobody is alerted.</p>}
          {receivers.map((r) =>
            r.name === changed?.name ? (
              <ReceiverForm key={`form ${r.name}`} store={store} edited={changed} onClose={close} />
            ) : (
              <Card
                key={r.name}
                store={store}
                receiver={r}
                now={now}
                onEdit={maySave && !edited ? () => setEdited(r) : undefined}
              />
            ),
          )}
        </Pending>
        {settings && <Links store={store} settings={settings} now={now} />}
        {settings && <TimeZone store={store} settings={settings} now={now} />}
        {settings && <Heartbeat store={store} settings={settings} now={now} />}
      </div>
    </>
  );
}

function Silent({ store, why }: { store: Store; why: string }) {
  return (
    <section class="panel receiver" aria-label="Restore" data-testid="silent">
      <p class="tone-warn">
        This manager <Sentence text={why} />.
      </p>
      <div class="row">
        <Act
          store={store}
          action={CONFIRM_RESTORE}
          label="Confirm"
          title="Is the original manager gone?"
          effect="This one then sends alerts and heartbeats. Beside the original, it would page for healthy services."
          testid="confirm-restore"
        />
      </div>
    </section>
  );
}

interface CardProps {
  store: Store;
  receiver: Receiver;
  now: number;
  onEdit: (() => void) | undefined;
}

function Card({ store, receiver: r, now, onEdit }: CardProps) {
  const ends = r.format === "pagerduty" ? " It still gets the ends of its open alerts." : "";
  return (
    <section class="panel receiver" aria-label={r.name} data-testid={`card-${r.name}`}>
      <div>
        <h2>{r.name}</h2>
        <p>
          {kindOf(r.format).label} {r.settings?.to ? `to ${r.settings.to} through` : "at"} {r.host}. Gets:{" "}
          {filtersOf(r)}.
        </p>
        <p class="aside">
          Last delivery: <LastDelivery receiver={r} now={now} />
        </p>
        {r.error && <p class="tone-warn">It did not accept its last message: {r.error}.</p>}
        {r.hint && <p class="tone-warn">{r.hint}</p>}
        {r.flag && (
          <p class="aside">
            Read-only: it comes from <code>{r.flag}</code>, as a flag, a variable or a key of the manager's file.
          </p>
        )}
      </div>
      {r.settings && (
        <div class="row">
          {onEdit && (
            <button type="button" class="button button-plain" onClick={onEdit} data-testid={`edit-${r.name}`}>
              Edit
            </button>
          )}
          <Act
            store={store}
            action={removeReceiver(r)}
            label="Remove"
            title={`Remove ${r.name}?`}
            effect={`It gets no new alerts.${ends}`}
            testid={`remove-${r.name}`}
          />
        </div>
      )}
    </section>
  );
}
