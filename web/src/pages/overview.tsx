// Is the fleet well? The incidents or the sentence, the three charts, what needs attention, the
// tables; and, before the first gateway, how to add one.

import type { Alert, Incident, Overview, Trouble } from "../api";
import { BriefTable } from "../components/breakdown";
import { Course, useAnswer } from "../components/course";
import { NodesTable } from "../components/fleet";
import { Example, IncidentHistory, IncidentList, PastSentence, Phrases, useIncidents } from "../components/incidents";
import { Shape, toneWord } from "../components/marks";
import { useMedia, WALL } from "../components/media";
import { SetupList } from "../components/setuplist";
import { WindowPicker } from "../components/window";
import { exact, hoverTime, parseTime, plural, rate, ratio, when } from "../format";
import { isHeld, mayReturn, severityOf, TONES } from "../health";
import { type Answer, atMomentOf } from "../question";
import { oncePerIncident, withoutIncidents } from "../recap";
import { alertsPath } from "../resources";
import { managerNow, type Store, useData, useEvents, useNow, useStore, useWindow } from "../store";
import { rangeOf } from "../traffic";
import { Empty } from "./empty";
import { EventList } from "./events";
import { quantile } from "../latency";

export function OverviewPage({ store }: { store: Store }) {
  const overview = useStore(store, (s) => s.overview);
  const [w, got, past] = [useWindow(store), useAnswer(store), useIncidents(store, true)];
  const { troubles, held } = useTroubles(store);
  if (!overview) return <Frame store={store} />;
  if (!overview.nodes?.length && !store.state.route.query.has("w") && w.kind === "live" && !troubles.some(isCritical)) return <Empty store={store} />;
  const lines = w.kind === "live" ? troubles.filter((t) => !t.incident) : [];
  const isUrgent = troubles.some(isCritical);
  const { activity, grafana = "/senders#grafana" } = overview.cluster;
  return (
    <>
      <section class="headline" aria-label="Summary">
        <header class="bar">
          <h1>Overview</h1>
          <a class="aside linkish" href={grafana} data-testid="grafana">Grafana</a>
          <Refusals overview={overview} />
          {w.kind === "fixed" && <Meanwhile troubles={troubles} />}
          <WindowPicker store={store} shown={got.body && rangeOf(got.body.course)} />
        </header>
        {w.kind === "live" ? <Sentence store={store} overview={overview} troubles={troubles} held={held.length} past={past} answer={got.body} /> : <PastSentence store={store} />}
        {got.state === "failed" && activity && <p class="recap">In the last minute: {rate(activity.requests_per_second)}, {ratio(activity.error_ratio)} failed, p95 {quantile(activity.latency, "p95")}.</p>}
      </section>
      {!isUrgent && <SetupList store={store} />}
      <div class="upper">
        <Course store={store} got={got} />
        <div class={lines.length > 0 ? "side" : "side alone"}>
          {lines.length > 0 && <Attention store={store} troubles={lines.filter((t) => t.severity !== "info")} notices={lines.filter((t) => t.severity === "info")} />}
          <Latest store={store} />
        </div>
      </div>
      {(w.kind === "fixed" || past.some((i) => i.until && !mayReturn(i, Date.now()))) && <IncidentHistory store={store} keep={(i) => w.kind === "fixed" || Boolean(i.until)} />}
      {got.body && <BriefTable store={store} answer={got.body} table={0} />}
      <div class="pairs wall">
        {got.body && <BriefTable store={store} answer={got.body} table={1} />}
        <section aria-label="Nodes">
          <header class="bar"><h2>Nodes</h2><a href="/traffic?by=node&chart=requests">Open in Traffic</a></header>
          <NodesTable store={store} whole={false} traffic={got.body?.tables[2]} />
        </section>
      </div>
      {isUrgent && <SetupList store={store} />}
    </>
  );
}

const isCritical = (t: Trouble): boolean => t.severity === "critical";

/** What needs attention. The summary leaves out alerts that an incident stands for, but they can fire without it, as between two outages. */
function useTroubles(store: Store): { troubles: readonly Trouble[]; held: readonly Alert[] } {
  const { attention: known = [], incidents } = useStore(store, (s) => s.overview?.cluster.health) ?? {};
  const firing = useData(store, alertsPath).body?.firing?.filter((a) => severityOf(a) === "critical" && !a.silenced_by && !a.redundant) ?? [];
  if (known.some(isCritical)) return { troubles: known, held: [] };
  const held = firing.filter((a) => isHeld(a, incidents));
  const open = firing.filter((a) => !held.includes(a));
  const alerts = open.map(({ labels, annotations, since }): Trouble => (
    { key: JSON.stringify(labels), severity: "critical", subject: "Alert:", text: annotations.summary || (labels.alertname ?? ""), link: "/incidents", since }
  ));
  return { troubles: [...alerts, ...known], held };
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

const CALM = " Nothing needs attention.";

const heldWords = (count: number): string =>
  count === 1 ? " 1 critical incident has ended; its alert is held for ten minutes in case it returns." : ` ${count} critical incidents have ended; their alerts are held for ten minutes in case they return.`;

interface SentenceProps {
  store: Store;
  overview: Overview;
  troubles: readonly Trouble[];
  /** The number of alerts whose incidents have ended. */
  held: number;
  past: readonly Incident[];
  answer: Answer | undefined;
}

/** The incidents that last or may return, with an example request of the worst, and what else the manager's summary says. */
function Sentence({ store, overview, troubles, held, past, answer }: SentenceProps) {
  const { summary = [], attention = [], incidents: current = [] } = overview.cluster.health ?? {};
  const now = managerNow(store.state, Date.now());
  const incidents = [...current, ...past.filter((i) => i.severity === "critical" && mayReturn(i, now) && !i.silenced_by && !current.some((c) => c.key === i.key))];
  const [[worst], alerts] = [incidents, troubles.length - attention.length];
  const unread = useData(store, alertsPath).state === "loading";
  const cards = incidents.slice(0, MOST_INCIDENTS).map((i) => atMomentOf(answer, i));
  const phrases = withoutIncidents(summary, cards).filter((p) => p.text !== CALM || !(worst || alerts + held > 0 || unread));
  if (held > 0) phrases.push({ text: heldWords(held) });
  if (alerts > 0) phrases.unshift({ text: `${plural(alerts, "critical alert is", "critical alerts are")} open.`, severity: "critical", link: "/incidents" }, { text: " " });
  return (
    <>
      {worst && <IncidentList store={store} incidents={cards} cards />}
      {incidents.length > MOST_INCIDENTS && <p><a href="/incidents">{plural(incidents.length - MOST_INCIDENTS, "more incident")}</a></p>}
      <p class={worst ? "recap" : "sentence"} data-testid="sentence"><Phrases phrases={phrases} now={now} /></p>
      {current[0] && <Example store={store} incident={current[0]} />}
      <p class="sr" role="status">{attentionWords(troubles) || (phrases.some((p) => p.text === CALM) ? "Nothing needs attention" : "")}</p>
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
  const shown = new Set(oncePerIncident(useEvents(store)).map((e) => e.id));
  return (
    <section class="latest" aria-labelledby="latest-title">
      <header class="bar">
        <h2 id="latest-title"><a href="/events">Events</a></h2>
      </header>
      <EventList store={store} keep={(e) => shown.has(e.id)} most={most} />
    </section>
  );
}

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
