// Is the fleet well? The incidents or the sentence, the three charts, what needs attention, the
// tables; and, before the first gateway, how to add one.

import type { ComponentChildren } from "preact";
import type { Overview, Trouble } from "../api";
import { Charts } from "../components/charts";
import { EndpointsTable } from "../components/endpoints";
import { BackendsTable, NodesTable } from "../components/fleet";
import { Example, IncidentHistory, IncidentList, PastSentence, Phrases } from "../components/incidents";
import { Shape, toneWord } from "../components/marks";
import { useMedia, WALL } from "../components/media";
import { WindowName, WindowPicker } from "../components/window";
import { exact, hoverTime, NONE, parseTime, plural, rate, ratio, seconds, when } from "../format";
import { TONES } from "../health";
import { trafficPath } from "../resources";
import { isNow, windowLabel } from "../routes";
import { managerNow, type Store, useData, useNow, useStore, useWindow } from "../store";
import { activityOf, failureShare } from "../traffic";
import { Empty } from "./empty";
import { EventList } from "./events";

export function OverviewPage({ store }: { store: Store }) {
  const overview = useStore(store, (s) => s.overview);
  const w = useWindow(store);
  if (!overview) return <Frame store={store} />;
  if ((overview.nodes ?? []).length === 0 && isNow(w)) return <Empty store={store} />;
  const troubles = overview.cluster.health?.attention ?? [];
  const harmed = w.kind === "live" && (overview.cluster.health?.incidents ?? []).length > 0;
  const lines = w.kind === "live" ? troubles.filter((t) => !t.incident) : [];
  const table = (name: string, href: string, content: ComponentChildren) => (
    <section aria-label={name}>
      <header class="bar"><h2><a href={href}>{name}</a></h2><WindowName store={store} /></header>
      {content}
    </section>
  );
  return (
    <>
      <section class="headline" aria-label="Summary">
        <header class="bar"><h1>Overview</h1><a class="aside linkish" href={overview.cluster.grafana ?? "/senders#grafana"} data-testid="grafana">Grafana</a><Refusals overview={overview} />{w.kind === "fixed" && <Meanwhile troubles={troubles} />}<WindowPicker store={store} /></header>
        {w.kind === "live" ? <Sentence store={store} overview={overview} /> : <PastSentence store={store} />}
        {!harmed && <Tiles store={store} overview={overview} />}
      </section>
      <div class="upper">
        <Charts store={store} />
        <div class={lines.length > 0 ? "side" : "side alone"}>
          {lines.length > 0 && <Attention store={store} troubles={lines.filter((t) => t.severity !== "info")} notices={lines.filter((t) => t.severity === "info")} />}
          <Latest store={store} />
        </div>
      </div>
      {harmed && <Tiles store={store} overview={overview} />}
      {!isNow(w) && <IncidentHistory store={store} />}
      {table("Endpoints", "/endpoints", <EndpointsTable store={store} whole={false} />)}
      <div class="pairs wall">
        {table("Backends", "/backends", <BackendsTable store={store} whole={false} />)}
        {table("Nodes", "/nodes", <NodesTable store={store} whole={false} />)}
      </div>
    </>
  );
}

/** The page before the first data: the frame at once, words after a second (by the style sheet). */
function Frame({ store }: { store: Store }) {
  const link = useStore(store, (s) => s.link);
  const now = useNow();
  const waits = now - link.since > 1000;
  return (
    <section class="headline">
      <p class="sentence" data-testid="sentence">
        {link.state === "lost" ? `No data: ${link.problem}. Reconnecting…` : waits ? "Connecting to the manager…" : "\u00a0"}
      </p>
    </section>
  );
}

const attentionWords = (troubles: readonly Trouble[]): string => {
  const count = troubles.filter((t) => t.severity !== "info").length;
  return count === 0 ? "" : `${plural(count, "thing needs", "things need")} attention`;
};

const MOST_INCIDENTS = 5;

/** The incidents that last, with an example request of the worst. Without any, it is the manager's summary. */
function Sentence({ store, overview }: { store: Store; overview: Overview }) {
  const { summary = [], attention = [], incidents = [] } = overview.cluster.health ?? {};
  const [worst] = incidents;
  return (
    <>
      {worst && <IncidentList store={store} incidents={incidents.slice(0, MOST_INCIDENTS)} />}
      {incidents.length > MOST_INCIDENTS && <p><a href="/incidents">{plural(incidents.length - MOST_INCIDENTS, "more incident")}</a></p>}
      <p class={worst ? "recap" : "sentence"} data-testid="sentence"><Phrases phrases={summary} now={managerNow(store.state, Date.now())} /></p>
      {worst && <Example store={store} incident={worst} />}
      <p class="sr" role="status">{attentionWords(attention) || (overview.nodes?.length ? "Nothing needs attention" : "")}</p>
    </>
  );
}

/** Refused senders need no attention, because anyone can be one. */
function Refusals({ overview }: { overview: Overview }) {
  const count = overview.cluster.senders?.refused ?? 0;
  return count > 0 ? <a class="aside linkish" href="/senders">{plural(count, "refused sender")}</a> : null;
}

/** A view of the past must not hide what is wrong now. */
function Meanwhile({ troubles }: { troubles: readonly Trouble[] }) {
  const words = attentionWords(troubles);
  return words ? <a class="tone-warn linkish" href="/" data-sets-window>{words} now</a> : null;
}

function Tiles({ store, overview }: { store: Store; overview: Overview }) {
  const w = useWindow(store);
  const row = useData(store, trafficPath(w, { by: "cluster" })).body?.rows?.[0];
  const a = isNow(w) ? overview.cluster.activity : activityOf(row);
  // The stream is some seconds ahead of the stored traffic, and each of its errors is a failure too.
  const failed = row && Math.max(failureShare(row.failures, row), a ? failureShare(a.errors, a) : 0);
  const window = windowLabel(w, managerNow(store.state, Date.now()));
  return (
    <dl class="facts">
      <Fact name={`Requests, ${window}`} value={rate(a?.requests_per_second)} raw={a?.requests_per_second} testid="cluster-requests-per-second" />
      <Fact name="Not served in full" value={ratio(failed)} raw={failed} testid="cluster-failed" />
      <Fact name="Error ratio" value={ratio(a?.error_ratio)} raw={a?.error_ratio} testid="cluster-error-ratio" />
      <Fact name="Median" value={seconds(a?.latency?.p50)} raw={a?.latency?.p50} testid="cluster-p50" />
      <Fact name="p99" value={seconds(a?.latency?.p99)} raw={a?.latency?.p99} testid="cluster-p99" />
      <Fact name={isNow(w) ? "Since enrollment" : "Total"} value={a ? exact(a.requests_total) : NONE} raw={a?.requests_total} testid="cluster-requests-total" />
      {w.kind === "live" && <Fact name="License" value={license(overview)} raw={undefined} testid="cluster-license" />}
    </dl>
  );
}

function license({ cluster: { license: l } }: Overview): string {
  const seats = l.seats === 0 ? plural(l.seats_used, "seat used", "seats used") : `${exact(l.seats_used)} of ${plural(l.seats, "seat")}`;
  return l.plan === "" ? l.state : `${l.plan}, ${seats}`;
}

function Fact({ name, value, raw, testid }: { name: string; value: string; raw: number | null | undefined; testid: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd data-testid={testid} data-value={raw ?? undefined}>{value}</dd>
    </div>
  );
}

/** More lines than this are folded. */
const MOST_TROUBLES = 12;

function Attention({ store, troubles, notices }: { store: Store; troubles: readonly Trouble[]; notices: readonly Trouble[] }) {
  const now = managerNow(store.state, Date.now());
  return (
    <section class="attention" aria-labelledby="attention-title" data-testid="attention">
      <header class="bar">
        <h2 id="attention-title">{troubles.length > 0 ? "Needs attention" : "In progress"}</h2>
      </header>
      {troubles.length > 0 && (
        <ul>
          {troubles.slice(0, MOST_TROUBLES).map((t) => <Line key={t.key} trouble={t} now={now} />)}
        </ul>
      )}
      {troubles.length > MOST_TROUBLES && (
        <details>
          <summary>{exact(troubles.length - MOST_TROUBLES)} more</summary>
          <ul>{troubles.slice(MOST_TROUBLES).map((t) => <Line key={t.key} trouble={t} now={now} />)}</ul>
        </details>
      )}
      {notices.length > 0 && (
        <>
          {troubles.length > 0 && <h3>In progress</h3>}
          <ul>{notices.slice(0, MOST_TROUBLES).map((t) => <Line key={t.key} trouble={t} now={now} />)}</ul>
          {notices.length > MOST_TROUBLES && <p class="aside">and {exact(notices.length - MOST_TROUBLES)} more</p>}
        </>
      )}
    </section>
  );
}

/** The newest events: what is going on now. A wall has room for more. */
const LATEST = { usual: 5, wall: 11 };

function Latest({ store }: { store: Store }) {
  const most = useMedia(WALL) ? LATEST.wall : LATEST.usual;
  return (
    <section class="latest" aria-labelledby="latest-title">
      <header class="bar">
        <h2 id="latest-title"><a href="/events">{isNow(useWindow(store)) ? "Latest events" : "Events"}</a></h2>
      </header>
      <EventList store={store} keep={everything} most={most} />
    </section>
  );
}

const everything = (): boolean => true;

function Line({ trouble: t, now }: { trouble: Trouble; now: number }) {
  const tone = TONES[t.severity];
  const since = parseTime(t.since);
  return (
    <li class={`item item-${tone}`}>
      <a href={t.link}>
        <Shape tone={tone} />
        <span>
          <span class="sr">{toneWord(tone)}: </span>
          <strong>{t.subject}</strong> {t.text}
        </span>
        {since !== undefined && <span class="since"><time dateTime={t.since} title={hoverTime(since, now)}>since {when(since, now)}</time></span>}
      </a>
    </li>
  );
}
