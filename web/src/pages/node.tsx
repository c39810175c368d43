// One node: its state, its traffic, its log and its history.

import { useMemo } from "preact/hooks";
import { may, mayReadRequests } from "../access";
import { drainNode, forgetNode, restartNode, revokeNode, undrainNode } from "../actions";
import type { Event, LedgerEntry, Node } from "../api";
import { Act, Progress } from "../components/act";
import { BriefTable } from "../components/breakdown";
import { Certificates } from "../components/certificates";
import type { Column } from "../components/column";
import { Course, useAnswer } from "../components/course";
import { Fact, Facts, Gone } from "../components/facts";
import { Concerns } from "../components/incidents";
import { NodeLog } from "../components/logs";
import { conditionsOf, phaseOf, StateMark, Time } from "../components/marks";
import { More } from "../components/more";
import { Ribbon } from "../components/ribbon";
import { WindowPicker } from "../components/window";
import { Table } from "../components/table";
import { ago, buildOf, countdown, hoverTime, NONE, parseTime, plural, rate, span } from "../format";
import { SAME_TIME, viewHref } from "../links";
import { scopeOfGroups } from "../members";
import { navigate } from "../navigate";
import { concerns, leaseEnded } from "../health";
import { stretches } from "../membership";
import { nodeEventsPath } from "../resources";
import { groupHref } from "../routes";
import { managerNow, type Store, useData, useNow, useStore } from "../store";
import { rangeOf } from "../traffic";
import { CopyBlock } from "../components/copyblock";
import { ManagedBadge } from "../components/fleet";
import { joinBlock, managerAddress } from "../components/setup";
import { EventList } from "./events";

export function NodePage({ store, id }: { store: Store; id: string }) {
  const overview = useStore(store, (s) => s.overview);
  const got = useAnswer(store);
  const me = useStore(store, (s) => s.me);
  const now = managerNow(store.state, Date.now());
  const n = overview?.nodes?.find((x) => x.id === id);
  if (!n) return <Gone what="gateway" id={id} loading={!overview} href="/nodes" all="All gateways" />;
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">{n.name || n.id}</h1>
          <ManagedBadge node={n} />
          <StateMark node={n} why={leaseEnded(n) ? "lease ended" : undefined} />
          <span class="aside">{n.phase_cause}{n.phase_since && <> since <Time at={parseTime(n.phase_since)} now={now} /></>}</span>
          <WindowPicker store={store} shown={got.body && rangeOf(got.body.course)} />
        </header>
        <Concerns store={store} answer={got.body} keep={(i) => concerns(i, { node: id })} />
        {!n.managed && n.group && <p class="aside">The manager counts the requests of this gateway, and does not configure it. <a href="/senders">Senders</a> says why it is in group {n.group}.</p>}
        {!n.managed && !n.group && (
          <details class="aside" data-testid="unmanaged">
            <summary>The manager counts the requests of this gateway, and does not configure it.</summary>
            <p>To manage it too, add this key to the top-level <code>extra_config</code> of its <code>krakend.json</code> and start it with <code>binnacle-gateway run</code>; it keeps serving as before, and takes a seat of the license.</p>
            <CopyBlock text={joinBlock(managerAddress(overview?.cluster.managers ?? [], location.hostname))} />
          </details>
        )}
        {conditionsOf(n).map((c) => (
          <p key={c.kind} class="note"><strong>{c.kind.replaceAll("_", " ")}</strong>: {c.cause}, since <Time at={parseTime(c.since)} now={now} /></p>
        ))}
        {n.managed && <NodeActions store={store} n={n} />}
      </section>
      <Course store={store} got={got} />
      <div class="pairs">{[0, 1].map((table) => got.body && <BriefTable key={table} store={store} answer={got.body} table={table} />)}</div>
      {n.managed && <NodeLog store={store} node={n} />}
      <section aria-labelledby="about-title">
        <header class="bar"><h2 id="about-title">Details</h2>{mayReadRequests(me) && n.managed && <a href={viewHref("clients", { ...scopeOfGroups([n.group]), node: id }, SAME_TIME)}>Top clients</a>}</header>
        <Facts>
          <Fact name="Lease" testid="lease"><Lease n={n} now={now} /></Fact>
          <Fact name="Enrolled"><Time at={parseTime(n.enrolled)} now={now} /></Fact>
          <Fact name="Last poll">{parseTime(n.last_poll) === undefined ? NONE : <time title={hoverTime(parseTime(n.last_poll) ?? 0, now)}>{ago(parseTime(n.last_poll) ?? 0, now)}</time>}</Fact>
          <Fact name="Group">{n.managed && n.group && may(me, "operator", "", n.group) ? <a href={groupHref(n.group)}>{n.group}</a> : n.group || n.service || NONE}</Fact>
          <Fact name="Address">{n.address || NONE}</Fact>
          <Fact name="Version">{buildOf(n)}</Fact>
          <Fact name="ID"><code>{n.id}</code></Fact>
          {Object.entries(n.labels ?? {}).map(([k, v]) => <Fact key={k} name={k}>{v}</Fact>)}
        </Facts>
      </section>
      <Certificates list={n.certificates ?? []} now={now} />
      <div class="pairs">
        {n.ledger && <LedgerTable n={n} now={now} />}
        <History store={store} n={n} />
      </div>
    </>
  );
}

/** Drain, restart, forget: each asks once, and says how it goes. */
function NodeActions({ store, n }: { store: Store; n: Node }) {
  const me = useStore(store, (s) => s.me);
  const nodes = useStore(store, (s) => s.overview?.nodes) ?? [];
  const events = useStore(store, (s) => s.events);
  const received = useStore(store, (s) => s.received);
  if (!may(me, "operator", "", n.group)) return null;
  const name = n.name || n.id;
  const others = nodes.filter((x) => x.managed && x.id !== n.id && x.group === n.group && phaseOf(x) === "alive").length;
  const traffic = rate(n.activity?.requests_per_second);
  const gone = n.state === "down" || n.state === "left" || n.state === "unreachable";
  return (
    <div class="actions" data-testid="node-actions">
      <More label="Drain, restart or remove" testid="actions">
        {n.ledger?.drain ? (
          <Act store={store} action={undrainNode(n.id)} label={`Undrain ${name}`} effect={<p>{name} becomes ready, and load balancers send traffic to it again.</p>} testid="undrain" />
        ) : (
          <Act
            store={store} action={drainNode(n.id)} label={`Drain ${name}`} danger testid="drain"
            effect={
              <>
                <p><strong>{traffic}</strong> move to {others === 0 ? <strong class="tone-bad">no other gateway of group {n.group}: its clients will not be served</strong> : <strong>{plural(others, "gateway")}</strong>}.</p>
                <p>{name} keeps running, reports not ready, and responds with <code>Connection: close</code> until it is undrained.</p>
              </>
            }
          />
        )}
        <Act
          store={store} action={restartNode(n.id)} label={`Restart ${name}`} disabled={gone} testid="restart"
          effect={<p>A new worker takes over the sockets of {name}, and the old one finishes its requests and exits. Its <strong>{traffic}</strong> continue, and no request should fail.</p>}
        />
        {may(me, "admin") && (
          <>
            <Act
              store={store} action={forgetNode(n.id)} label={`Forget ${name}`} danger testid="forget" after={(d) => d.state === "done" && navigate(store, "/nodes")}
              effect={<p>{name} loses its identity{gone ? "" : ` and falls back to its own file and the fallback rate; it serves ${traffic} now`}. It can enroll again with a valid join token. The gossip key is rotated on all other gateways.</p>}
            />
            <Act
              store={store} action={revokeNode(n.id)} label={`Revoke ${name}`} danger after={(d) => d.state === "done" && navigate(store, "/nodes")}
              effect={<p>The key and ID of {name} are blocked <strong>permanently</strong>: it can never enroll with them again{gone ? "" : `. It serves ${traffic} now`}.</p>}
              testid="revoke"
            />
          </>
        )}
      </More>
      <Progress store={store} of={drainNode(n.id).key} done={(d) => drainWords(n, received > d.at + OVERVIEW_AGE_MS)} />
      <Progress store={store} of={restartNode(n.id).key} done={(d) => restartWords(events, n.id, name, d.at)} />
      <Progress store={store} of={forgetNode(n.id).key} />
    </div>
  );
}

/** The stream sends an overview that was made at most so long before. */
const OVERVIEW_AGE_MS = 2500;

/** How an order to drain or undrain goes. isSeenSince says that the node is as it was seen after the order. */
export function drainWords(n: Node, isSeenSince: boolean): string {
  const [name, phase] = [n.name || n.id, phaseOf(n)];
  if (!isSeenSince || phase === "drain_pending" || phase === "resuming") return `Waiting for ${name} to confirm.`;
  if (phase === "alive") return `${name} takes traffic again.`;
  if (phase !== "draining") return `The order is stored, and ${name} is ${phase.replaceAll("_", " ")}.`;
  const arriving = n.activity?.requests_per_second;
  if (arriving === undefined) return "Draining.";
  return `Draining: ${arriving > 0 ? `${rate(arriving)} still arrive (mean of the last minute)` : "no more requests are arriving"}.`;
}

/** A restart is done when the node reports it. */
function restartWords(events: readonly Event[], id: string, name: string, at: number): string {
  const reported = events.find((e) => e.kind === "node.restarted" && e.node === id && Date.parse(e.time) > at - 2000);
  return reported ? `${name} finished restarting after ${span(Math.max(0, Date.parse(reported.time) - at))}.` : `Restart requested; waiting for ${name} to confirm.`;
}

/** What is left of the lease, counted down. */
function Lease({ n, now }: { n: Node; now: number }) {
  useNow();
  const expires = parseTime(n.lease?.expires);
  if (expires === undefined) return <span class={n.managed ? "tone-bad" : undefined}>{n.managed ? "none" : NONE}</span>;
  const holds = expires > now && !leaseEnded(n);
  return <time dateTime={new Date(expires).toISOString()} title={hoverTime(expires, now)} class={holds ? undefined : "tone-bad"}>{holds ? `expires in ${countdown(expires - now)}${n.lease?.state === "warning" ? "; renewal is overdue" : ""}` : `expired ${span(Math.max(0, now - expires))} ago`}</time>;
}

const NO_EVENTS: readonly Event[] = [];

/** How the node stood over time, and its events: those of the log with those that came since. */
function History({ store, n }: { store: Store; n: Node }) {
  const stored = useData(store, nodeEventsPath(n.id)).body;
  const past = stored?.items ?? NO_EVENTS;
  const live = useStore(store, (s) => s.events);
  const now = managerNow(store.state, Date.now());
  const events = useMemo(() => {
    const by = new Map([...past, ...live.filter((e) => e.node === n.id)].map((e) => [e.id, e]));
    return [...by.values()].sort((a, b) => b.id - a.id);
  }, [past, live, n.id]);
  return (
    <section aria-labelledby="events-title" data-testid="history">
      <header class="bar"><h2 id="events-title">History</h2></header>
      {n.managed && <Ribbon list={stretches(events, n.state, now)} now={now} />}
      <EventList store={store} keep={always} list={events} hasMore={stored?.more} />
    </section>
  );
}

const always = (): boolean => true;

function LedgerTable({ n, now }: { n: Node; now: number }) {
  const all: [string, LedgerEntry | null | undefined][] = [
    ["desired", n.ledger?.desired],
    ["attempted", n.ledger?.attempted],
    ["applied", n.ledger?.applied],
    ["last good", n.ledger?.last_good],
  ];
  const settled = all.every(([, e]) => e?.sha256 === n.ledger?.applied?.sha256 && !e?.error);
  const lines = all.filter(([name]) => !settled || name === "applied");
  const columns: Column<(typeof all)[number]>[] = [
    { key: "status", label: "Configuration status", sort: (line) => all.indexOf(line), cell: ([name]) => name },
    { key: "revision", label: "Revision", sort: ([, e]) => e?.number, cell: ([, e]) => (e ? e.number || "own file" : NONE) },
    { key: "sha256", label: "SHA-256", sort: ([, e]) => e?.sha256, cell: ([, e]) => <code title={e?.sha256}>{e?.sha256.slice(0, 12) || NONE}</code> },
    { key: "time", label: "Time", sort: ([, e]) => parseTime(e?.time), cell: ([, e]) => <Time at={parseTime(e?.time)} now={now} /> },
    { key: "error", label: "Error", wrap: true, sort: ([, e]) => e?.error, cell: ([, e]) => (e?.error ? <span class="tone-bad">{e.error}</span> : NONE) },
  ];
  return (
    <section aria-labelledby="ledger-title">
      <header class="bar"><h2 id="ledger-title">Configuration</h2></header>
      <Table caption="Configuration" columns={columns} rows={lines} id={([name]) => name} testid={([name]) => `ledger-row-${name}`} empty="" />
    </section>
  );
}
