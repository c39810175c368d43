// Who sends telemetry, who is refused, and which services are declared gateways.

import { may } from "../access";
import { declareGateway, undeclareGateway } from "../actions";
import type { Declaration, RefusedSender, Sender, SenderList } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import { type Column, exportOnly } from "../components/column";
import { NamePicker, useScope } from "../components/names";
import { Setup } from "../components/setup";
import { Table } from "../components/table";
import { COUNT, figure } from "../figure";
import { Select } from "../form/fields";
import { useForm } from "../form/state";
import { ago, NONE, parseTime } from "../format";
import { SAME_TIME, trafficHref } from "../links";
import { lookup } from "../lookup";
import { scopeOfGroups } from "../members";
import { scoped, sendersPath } from "../resources";
import { loginHref, nodeHref } from "../routes";
import { managerNow, type Store, useData, useNow, useStore } from "../store";

export function SendersPage({ store }: { store: Store }) {
  const got = useData(store, scoped(sendersPath, useScope(store)));
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title">Senders</h1></header>
        <NamePicker store={store} />
        <Pending what="The senders" state={got.state} problem={got.problem} has={got.body !== undefined}>
          {!got.body?.items?.length && <p class="none">No telemetry has arrived.</p>}
        </Pending>
        <Senders store={store} />
      </section>
      <Setup store={store} />
    </>
  );
}

/** The lists that have any rows. */
export function Senders({ store }: { store: Store }) {
  const list = useData(store, scoped(sendersPath, useScope(store))).body;
  const now = managerNow(store.state, useNow());
  const age = (time: string): string => ago(Math.min(parseTime(time) ?? now, now), now);
  const signals = (s: Sender): string => Object.entries(s.signals ?? {}).map(([signal, time]) => `${signal} ${age(time)}`).join(", ");
  const senders: Column<Sender>[] = [
    { key: "sender", label: "Sender", wrap: true, sort: (s) => s.name, cell: (s) => (s.counted ? <a href={nodeHref(s.id)}>{s.name}</a> : s.name) },
    { key: "service", label: "Service", sort: (s) => s.service, cell: (s) => s.service || NONE },
    ...(list?.items?.some((s) => s.environment) ? [{ key: "environment", label: "Environment", sort: (s: Sender) => s.environment, cell: (s: Sender) => s.environment || NONE }] : []),
    { key: "role", label: "Role", sort: (s) => s.role, cell: (s) => s.role },
    { key: "signals", label: "Last sent", wrap: true, sort: (s) => s.last_seen, raw: (s) => s.last_seen, cell: signals },
    { ...exportOnly<Sender>("kinds", "Signals", (s) => Object.keys(s.signals ?? {}).join(" ")), isFurther: true },
    { key: "counted", label: "Counted", wrap: true, sort: counted, cell: (s) => <span class={s.advice ? "tone-warn" : undefined}>{counted(s)}</span> },
    { key: "act", label: "", title: "Action", sort: () => null, cell: (s) => s.role === "service" && s.service && <Declare store={store} service={s.service} known={!!s.product} declared={declarationOf(list, s.service)} /> },
  ];
  const refused: Column<RefusedSender>[] = [
    { key: "from", label: "From", sort: (r) => r.address, cell: (r) => r.address },
    { key: "program", label: "Program", minor: true, sort: (r) => r.user_agent, cell: (r) => <span title={r.user_agent}>{r.user_agent?.slice(0, 32) || NONE}</span> },
    { key: "signal", label: "Signal", sort: (r) => r.signal, cell: (r) => r.signal || NONE },
    { key: "why", label: "Why, and what to change", wrap: true, sort: (r) => r.reason, cell: (r) => r.message },
    { key: "count", label: "Exports", figure: (r) => figure(COUNT, r.count) },
    { key: "last", label: "Last", sort: (r) => r.last_seen, raw: (r) => r.last_seen, cell: (r) => age(r.last_seen) },
  ];
  const removal = (d: Declaration) => ({ ...undeclareGateway(d.service), version: versionOf(d), lookup: lookup(sendersPath, (all) => !declarationOf(all, d.service)) });
  const undeclare = (d: Declaration) => (
    <Act store={store} action={removal(d)} label="Undeclare" title={`Stop counting ${d.service}?`} effect={<p>Its telemetry is still stored, and what was counted stays.</p>} testid="undeclare" />
  );
  const declared: Column<Declaration>[] = [
    { key: "service", label: "Service", sort: (d) => d.service, cell: (d) => d.service },
    { key: "group", label: "Group", sort: (d) => d.group, cell: (d) => <a href={trafficHref(scopeOfGroups([d.group]), SAME_TIME)}>{d.group}</a> },
    { key: "position", label: "Position", sort: (d) => d.position, cell: (d) => POSITIONS[d.position] },
    { key: "act", label: "", title: "Action", sort: () => null, cell: undeclare },
  ];
  return (
    <div class="senders">
      <List name="senders" title="Heard in the last day" columns={senders} rows={list?.items} id={(s) => `${s.service}/${s.id}`} />
      <Progress store={store} of="declare" done={() => ""} />
      <List name="refusals" title="Refused in the last hour" columns={refused} rows={list?.refused} id={(r) => [r.address, r.user_agent, r.signal, r.reason].join("/")} />
      {list?.truncated && <p class="aside">There are more senders or refusals than these lists hold.</p>}
      <List name="declarations" title="Declared gateways" columns={declared} rows={list?.declarations} id={(d) => d.service} />
    </div>
  );
}

function counted(s: Sender): string {
  if (!s.counted) return s.advice ? `No. ${s.advice}` : "No, only stored";
  return s.in_total ? "Yes" : "Yes, but not in the total";
}

function List<T>({ name, title, columns, rows, id }: { name: string; title: string; columns: Column<T>[]; rows: T[] | null | undefined; id: (row: T) => string }) {
  if (!rows?.length) return null;
  return (
    <div data-testid={name}>
      <header class="bar"><h2>{title}</h2></header>
      <Table caption={title} columns={columns} rows={rows} id={id} testid={(row) => `${name}-${id(row)}`} empty="" />
    </div>
  );
}

const POSITIONS: Record<string, string> = {
  auto: "In front of the other gateways, if there are any",
  front: "Always in front of other gateways",
  beside: "Beside them, with traffic of its own",
};

const declarationOf = (list: SenderList | undefined, service: string) => list?.declarations?.find((d) => d.service === service);

function Declare({ store, service, known, declared }: { store: Store; service: string; known: boolean; declared: Declaration | undefined }) {
  const me = useStore(store, (s) => s.me);
  const form = useForm(store, "declare", { values: { position: declared?.position ?? "auto" } });
  if (!may(me, "operator")) return known ? <a href={loginHref("/senders")}>Log in to declare it</a> : null;
  const { position } = form.value;
  const saved = lookup(sendersPath, (list) => declarationOf(list, service)?.position === position);
  const action = { ...declareGateway(service, position), version: versionOf(declared), lookup: saved };
  const effect = (
    <>
      <p>Its requests count from its next export on, as a service of its own. The cluster's total leaves out a proxy in front of other gateways, so that no request counts twice.</p>
      <Select of={form.field("position")} label="Position" options={POSITIONS} />
    </>
  );
  return <Act store={store} action={action} label="Declare a gateway" title={`Count ${service} as a gateway?`} effect={effect} primary={known} testid={`declare-${service}`} />;
}
