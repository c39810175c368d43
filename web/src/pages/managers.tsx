// The manager group: who leads, how many may fail, and how complete each one is.

import type { Manager } from "../api";
import { Pending } from "../components/act";
import type { Column } from "../components/column";
import { Shape, Time } from "../components/marks";
import { Table } from "../components/table";
import { COUNT, figure, type Figure, type Unit, unknown } from "../figure";
import { buildOf, NONE, parseTime, span } from "../format";
import { managersPath } from "../resources";
import { managerNow, type Store, useData } from "../store";
import { EventList } from "./events";

export function ManagersPage({ store }: { store: Store }) {
  const got = useData(store, managersPath);
  const group = got.body;
  const now = managerNow(store.state, Date.now());
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title">Managers</h1></header>
        <Pending what="The manager group" state={got.state} problem={got.problem} has={group !== undefined}>
          <p class={group?.writable ? "aside" : "problem"} role="status" data-testid="managers-summary">
            {group?.summary.split("`").map((part, i) => (i % 2 === 1 ? <code key={part}>{part}</code> : part))}
          </p>
          {group?.attention.filter((t) => t.severity !== "critical").map((t) => <p key={t.key} class="note">{t.subject} {t.text}.</p>)}
          <Table
            caption="Managers" columns={columns(now)} rows={group?.managers ?? []} id={(m) => m.name} testid={(m) => `manager-row-${m.name}`}
            empty="" brief
          />
        </Pending>
      </section>
      <section aria-labelledby="events-title">
        <header class="bar"><h2 id="events-title">Events</h2></header>
        <EventList store={store} keep={(e) => e.kind.startsWith("manager.") || e.kind.startsWith("state.")} />
      </section>
    </>
  );
}

function columns(now: number): Column<Manager>[] {
  return [
    { key: "name", label: "Name", sort: (m) => m.name, cell: (m) => <>{m.name}{m.self && <span class="aside"> (this one)</span>}</> },
    { key: "role", label: "Role", title: "A follower votes and can lead. A copy does neither.", sort: (m) => m.role, cell: (m) => <Role of={m} now={now} /> },
    { key: "nodes", label: "Managed gateways", title: "those that poll this manager", figure: (m) => figure(COUNT, m.nodes ?? 0) },
    { key: "history", label: "History", title: "Other managers serve the telemetry that it is missing", sort: history, cell: (m) => (m.silent_since ? NONE : history(m)) },
    { key: "lag", label: "Lag", title: "How far its telemetry is behind", figure: (m) => offsetOf(m, m.history?.lag) },
    { key: "clock", label: "Clock", title: "How far its clock is ahead", figure: (m) => offsetOf(m, m.clock) },
    { key: "version", label: "Version", minor: true, sort: (m) => m.version, cell: buildOf },
    { key: "address", label: "Address", minor: true, sort: (m) => m.node_address, cell: (m) => <code>{m.node_address}</code> },
  ];
}

function Role({ of: m, now }: { of: Manager; now: number }) {
  if (!m.silent_since) return <span class="state state-good"><Shape tone="good" />{m.role}</span>;
  return <span class="state state-bad"><Shape tone="bad" />unreachable since <Time at={parseTime(m.silent_since)} now={now} /></span>;
}

const OFFSET: Unit = { name: "seconds", write: (n) => `${n.toFixed(1)} s` };
const offsetOf = (m: Manager, seconds = 0): Figure => (m.silent_since ? unknown(OFFSET) : figure(OFFSET, seconds));

function history(m: Manager): string {
  if (m.history?.catching_up) return "catching up";
  const missing = (m.history?.holes ?? []).reduce((sum, h) => sum + (parseTime(h.to) ?? 0) - (parseTime(h.from) ?? 0), 0);
  return missing > 0 ? `missing ${span(missing)}` : "complete";
}
