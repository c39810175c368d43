// The manager group: who leads, how many may fail, and how complete each one is.

import { useState } from "preact/hooks";
import type { Manager } from "../api";
import { Pending } from "../components/act";
import { Shape, Time } from "../components/marks";
import { type Column, Table } from "../components/table";
import { buildOf, exact, NONE, parseTime, span } from "../format";
import { managersPath } from "../resources";
import { managerNow, type Store, useData } from "../store";
import { EventList } from "./events";

export function ManagersPage({ store }: { store: Store }) {
  const got = useData(store, managersPath);
  const [sort, setSort] = useState("");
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
            sort={sort} onSort={setSort} empty="" brief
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
  const ifAnswers = (cell: (m: Manager) => string) => (m: Manager) => (m.silent_since ? NONE : cell(m));
  return [
    { key: "name", label: "Name", sort: (m) => m.name, cell: (m) => <>{m.name}{m.self && <span class="aside"> (this one)</span>}</> },
    { key: "role", label: "Role", title: "A follower votes and can lead. A copy does neither.", sort: (m) => m.role, cell: (m) => <Role of={m} now={now} /> },
    { key: "nodes", label: "Managed gateways", title: "those that poll this manager", num: true, sort: (m) => m.nodes ?? 0, cell: (m) => exact(m.nodes ?? 0) },
    { key: "history", label: "History", title: "Other managers serve the telemetry that it is missing", sort: history, cell: ifAnswers(history) },
    { key: "lag", label: "Lag", title: "How far its telemetry is behind", num: true, sort: (m) => m.history?.lag ?? 0, cell: ifAnswers((m) => seconds(m.history?.lag)) },
    { key: "clock", label: "Clock", title: "How far its clock is ahead", num: true, sort: (m) => m.clock ?? 0, cell: ifAnswers((m) => seconds(m.clock)) },
    { key: "version", label: "Version", minor: true, sort: (m) => m.version, cell: buildOf },
    { key: "address", label: "Address", minor: true, sort: (m) => m.node_address, cell: (m) => <code>{m.node_address}</code> },
  ];
}

function Role({ of: m, now }: { of: Manager; now: number }) {
  if (!m.silent_since) return <span class="state state-good"><Shape tone="good" />{m.role}</span>;
  return <span class="state state-bad"><Shape tone="bad" />unreachable since <Time at={parseTime(m.silent_since)} now={now} /></span>;
}

const seconds = (n = 0): string => `${n.toFixed(1)} s`;

function history(m: Manager): string {
  if (m.history?.catching_up) return "catching up";
  const missing = (m.history?.holes ?? []).reduce((sum, h) => sum + (parseTime(h.to) ?? 0) - (parseTime(h.from) ?? 0), 0);
  return missing > 0 ? `missing ${span(missing)}` : "complete";
}
