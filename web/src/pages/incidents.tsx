// The incidents, beside the alerts that fire, the silences and the receivers.

import { may } from "../access";
import { sendTestAlert } from "../actions";
import type { Alert, AlertReceiver, AlertReceiverList } from "../api";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { IncidentHistory } from "../components/incidents";
import { Mark, Time } from "../components/marks";
import { NamePicker, useScope } from "../components/names";
import { Silences } from "../components/silences";
import { Table } from "../components/table";
import { WindowPicker } from "../components/window";
import { COUNT, figure } from "../figure";
import { and, exact, parseTime, plural } from "../format";
import { isHeld, severityOf, TONES } from "../health";
import { alertsPath, scoped } from "../resources";
import { type Doing, managerNow, type Store, useData, useStore } from "../store";

export function IncidentsPage({ store }: { store: Store }) {
  const scope = useScope(store);
  const got = useData(store, scoped(alertsPath, scope));
  const health = useStore(store, (s) => s.overview?.cluster.health);
  const { firing = [], receivers = [] } = got.body ?? {};
  const now = managerNow(store.state, Date.now());
  return (
    <>
      <header class="bar"><h1>Incidents</h1><WindowPicker store={store} /></header>
      <NamePicker store={store} />
      <IncidentHistory store={store} scope={scope} />
      <section aria-labelledby="alerts-title">
        <header class="bar"><h2 id="alerts-title">Alerts</h2><span class="aside">firing now; that of an incident is held for ten minutes after its end</span></header>
        <Pending what="The alerts" state={got.state} problem={got.problem} has={got.body !== undefined}>
          {firing.length === 0 ? <p class="calm">No alerts are firing.</p> : <ul class="attention alerts">{firing.map((a) => <Firing key={JSON.stringify(a.labels)} alert={a} held={Boolean(health) && isHeld(a, health?.incidents)} now={now} />)}</ul>}
        </Pending>
      </section>
      <Silences store={store} now={now} />
      {got.body && <Receivers store={store} receivers={receivers} now={now} />}
    </>
  );
}

function Firing({ alert, held, now }: { alert: Alert; held: boolean; now: number }) {
  const { labels, annotations, since, redundant, silenced_by } = alert;
  const tone = silenced_by || held ? "info" : TONES[severityOf(alert)];
  const words = (annotations.description ?? "").split("`"); // commands stand between backticks
  return (
    <li data-testid="alert">
      <p>
        <Mark tone={tone} />
        <strong>{annotations.summary || labels.alertname}</strong> <span class="aside">{labels.alertname}, since <Time at={parseTime(since)} now={now} />{held && `, held${alert.open_at ? ` at ${alert.open_at.join(", ")}` : ""} in case it returns`}{redundant && ", not sent to chats"}{silenced_by && ", silenced"}</span>
      </p>
      <p>{words.map((w, i) => (i % 2 === 1 ? <code key={i}>{w}</code> : w))}</p>
    </li>
  );
}

/** Words a list such as "shop,!billing", in which an exclamation mark leaves a name out. */
function namesInWords(kind: string, list: string): string {
  const entries = list.split(",").map((entry) => entry.trim());
  const chosen = entries.filter((entry) => !entry.startsWith("!"));
  const spared = entries.filter((entry) => entry.startsWith("!")).map((entry) => entry.slice(1));
  const all = chosen.length > 0 ? `${kind} ${and(chosen)}` : `all ${kind}`;
  return spared.length > 0 ? `${all} except ${and(spared)}` : all;
}

/** Says which alerts a receiver gets. */
export function filtersOf(r: AlertReceiver): string {
  const lists = { services: r.services, environments: r.environments, groups: r.groups };
  const parts = Object.entries(lists).flatMap(([kind, list]) => (list ? namesInWords(kind, list) : []));
  if (r.severity) parts.push(`severity from ${r.severity}`);
  return (parts.join("; ") || "all") + (r.weekly ? `; a weekly message on ${r.weekly}` : "");
}

export function LastDelivery({ receiver: r, now }: { receiver: AlertReceiver; now: number }) {
  if (r.last_delivery) return <Time at={parseTime(r.last_delivery)} now={now} />;
  return <>{r.error ? "none" : "not called yet"}</>;
}

function Receivers({ store, receivers, now }: { store: Store; receivers: AlertReceiver[]; now: number }) {
  const columns: Column<AlertReceiver>[] = [
    { key: "name", label: "Receiver", sort: (r) => r.name, cell: (r) => r.name },
    { key: "host", label: "Host", sort: (r) => r.host, cell: (r) => r.host },
    { key: "gets", label: "Gets", wrap: true, sort: filtersOf, cell: filtersOf },
    { key: "waiting", label: "Waiting", figure: (r) => figure(COUNT, r.waiting) },
    { key: "last", label: "Last delivery", sort: (r) => r.last_delivery, raw: (r) => r.last_delivery, cell: (r) => <LastDelivery receiver={r} now={now} /> },
    { key: "error", label: "Problem", wrap: true, sort: (r) => r.error, cell: (r) => <span class="tone-warn">{[r.error, r.hint].filter(Boolean).join(". ")}</span> },
  ];
  return (
    <section aria-labelledby="receivers-title">
      <header class="bar">
        <h2 id="receivers-title">Receivers</h2>
        {may(store.state.me, "admin") && <a href="/receivers">Add or change</a>}
        {receivers.length > 0 && (
          <Act store={store} action={sendTestAlert} label="Send a test alert" effect={`It goes to ${plural(receivers.length, "receiver")} and may page someone.`} testid="test-alert" />
        )}
      </header>
      <Progress store={store} of={sendTestAlert.key} done={outcome} />
      <Table
        caption="Alert receivers" columns={columns} rows={receivers} id={(r) => r.name} testid={(r) => `receiver-${r.name}`}
        empty="No receivers are configured. An admin can add one."
      />
    </section>
  );
}

function outcome(d: Doing): string {
  const all = (d.body as AlertReceiverList).items ?? [];
  return `${exact(all.filter((r) => !r.error).length)} of ${plural(all.length, "receiver")} accepted the test alert. ${all[0]?.notice ?? ""}`.trim();
}
