// Incidents: the manager's sentences about them, an example request, and their history.

import { useMemo, useState } from "preact/hooks";
import type { Incident, IncidentState, Phrase } from "../api";
import { DURATION, figure, write } from "../figure";
import { exact, parseTime, plural, when } from "../format";
import { mayReturn, TONES, worstOf } from "../health";
import { traceHref, trafficHref } from "../links";
import { scopeOfGroups } from "../members";
import { type Answer, atMomentOf } from "../question";
import { examplePath, historyPath, incidentsPath } from "../resources";
import { around, incidentHref, type Window, windowLabel } from "../routes";
import type { Search } from "../search";
import { managerNow, type Store, useData, useNow, useStore, useWindow } from "../store";
import { Pending } from "./act";
import { BriefLines, headlineOf, Phrases, plainLine, startOf } from "./brief";
import { CountLink } from "./harmcount";
import { Shape, Time } from "./marks";
import { UserLinks } from "./userlinks";

export const sentenceOf = (i: Incident): Phrase[] => [...(i.summary ?? []), ...(i.change ?? [])];

/** The unusual incidents of the traffic that color a view: those of the window if it is fixed or with ended, and else the current ones. */
export function useIncidents(store: Store, ended = false): readonly Incident[] {
  const w = useWindow(store);
  const current = useStore(store, (s) => s.overview?.cluster.health?.incidents);
  const past = useData(store, incidentsPath(w)).body?.items;
  return useMemo(() => (w.kind === "fixed" || ended ? (past ?? []).filter((i) => i.severity !== "info") : (current ?? [])), [w.kind, current, past]);
}

/** The time that the links of an incident show. now is in milliseconds. */
export const timeOf = ({ since, until }: Incident, now: number): Window => around(Date.parse(since) / 1000, until ? Date.parse(until) / 1000 : undefined, now / 1000);

/** An incident's times are known to a step of so many seconds. */
const STEP = 10;

/** The time in harm, which leaves out pauses. */
export function lasted(i: Incident, now: number): string {
  const { times, paused_seconds: paused = 0 } = i.card ?? {};
  const seconds = ((parseTime(i.until) ?? now) - (parseTime(i.since) ?? now)) / 1000 - paused;
  const rounded = times ? Math.max(STEP, STEP * Math.round(seconds / STEP)) : seconds;
  return write(figure(DURATION, rounded, times)) + (paused ? " in harm" : "");
}

function Returned({ incident, now }: { incident: Incident; now: number }) {
  const at = parseTime(incident.card?.returned);
  return at ? <small data-testid="returned">returned <Time at={at} now={now} /></small> : null;
}

/** What stands before the title. */
export const ENDINGS: Record<IncidentState, string> = { ongoing: "", ended: "Ended: ", closed: "Closed: " };

/** An incident that is over has no color, and its severity comes second. */
function Status({ incident: i, now }: { incident: Incident; now: number }) {
  const { state = "ongoing", worst = i.severity } = i.card ?? {};
  if (state === "closed") return <span>closed, no recovery seen<small>was {worst}</small></span>;
  if (state === "ended") return <span>ended {when(parseTime(i.until) ?? now, now)}<small>was {worst}{mayReturn(i, now) && ", may return"}</small></span>;
  const handling = i.acknowledged ? "acknowledged" : i.silenced_by ? "silenced" : state;
  return <span><Shape tone={TONES[i.severity]} /> {i.severity}<small>{handling}{worst !== i.severity && `, was ${worst}`}</small></span>;
}

/** Incidents as rows, each a link to its page. cards adds the lines of its brief. */
export function IncidentList({ store, incidents, cards }: { store: Store; incidents: readonly Incident[]; cards?: boolean }) {
  const now = managerNow(store.state, useNow());
  return (
    <ul class="incidents">
      {incidents.map((i) => (
        <li key={i.key + i.since}>
          <a href={incidentHref(i)} class={i.until ? undefined : `lasts lasts-${TONES[i.severity]}`} data-testid="incident">
            <span><span class="ended">{i.card && ENDINGS[i.card.state]}</span><strong>{headlineOf(i)}</strong>{!cards && <small><Phrases phrases={plainLine(i, "Cause")} now={now} /></small>}{i.card?.earlier && <small>{i.card.earlier}</small>}</span>
            <Status incident={i} now={now} />
            <span>
              {lasted(i, now)}
              <small>{i.until ? "from" : "since"} <Time at={startOf(i)} now={now} /></small>
              <Returned incident={i} now={now} />
            </span>
            <span>{i.card?.harm?.who}{!cards && <small data-testid="affected">{i.card?.harm?.requests}</small>}</span>
            {cards && <BriefLines incident={i} now={now} />}
          </a>
        </li>
      ))}
    </ul>
  );
}

/** Says how many requests and consumers an incident has harmed, who was hit worst, and how often it returned. */
function Harm({ incident: i, now }: { incident: Incident; now: number }) {
  const counts = i.card?.harm?.sentence;
  if (!counts && !i.returns) return null;
  return (
    <p class="harm" data-testid="harm">
      {counts}
      {i.consumers?.map((c, n, all) => (
        <span key={c.name}>{n === 0 ? " Worst hit: " : ", "}<a href={trafficHref({ ...scopeOfGroups(i.groups), consumer: c.name }, timeOf(i, now))}><bdi>{c.name}</bdi></a> ({c.estimated && "about "}{exact(c.requests)}){n === all.length - 1 && "."}</span>
      ))}
      {i.returns ? ` The cause returned ${i.returns === 1 ? "once" : plural(i.returns, "time")}.` : null}
    </p>
  );
}

/** Links to the newest request of a current incident, with its error text, and to all of them. */
export function Example({ store, incident }: { store: Store; incident: Incident }) {
  const r = useData(store, examplePath(incident)).body?.items?.[0];
  const all = incident.card?.harm?.all;
  if (!incident.examples && !all) return null;
  return (
    <p class="example">
      {r && <a href={traceHref(r, timeOf(incident, managerNow(store.state, Date.now())))} data-testid="example">Example: {r.method} {r.path}</a>}
      {r?.error && <code class="errortext">{r.error}</code>}
      {all && <CountLink store={store} count={all} label="All affected requests" testid="examples" />}
      <UserLinks store={store} incident={incident} label="All affected users" />
    </p>
  );
}

/** The current incidents that concern a view. A fixed window has none, because they may have begun after it. */
export function Concerns({ store, answer, keep }: { store: Store; answer: Answer | undefined; keep: (i: Incident) => boolean }) {
  const incidents = useIncidents(store);
  return useWindow(store).kind === "fixed" ? null : <IncidentNotes store={store} incidents={incidents.filter(keep).map((i) => atMomentOf(answer, i))} />;
}

function IncidentNotes({ store, incidents }: { store: Store; incidents: readonly Incident[] }) {
  const now = managerNow(store.state, Date.now());
  return (
    <>
      {incidents.map((i) => (
        <div key={i.key + i.since} class={i.severity === "critical" ? "note concern concern-bad" : "note concern"} data-testid="concern">
          <p><Phrases phrases={sentenceOf(i)} now={now} /> {i.id && <a href={incidentHref(i)}>Open incident {i.id}</a>}</p>
          <Harm incident={i} now={now} />
          <Example store={store} incident={i} />
        </div>
      ))}
    </>
  );
}

/** Sums up a fixed window by its worst incident. It takes the place of the summary, so that a zoom hardly moves the charts. */
export function PastSentence({ store }: { store: Store }) {
  const got = useData(store, incidentsPath(useWindow(store)));
  const all = got.body?.items ?? [];
  const worst = worstOf(all);
  const now = managerNow(store.state, Date.now());
  return (
    <p class="sentence" data-testid="past-sentence">
      {worst ? <Phrases phrases={sentenceOf(worst)} now={now} /> : got.body ? "No incident was recorded in this range." : "\u00a0"}
      {all.length > 1 && <> <a href="#incidents-title">The history</a> has {exact(all.length - 1)} more.</>}
    </p>
  );
}

/** The history begins with few rows. It grows by a page at a time. */
const ROWS = { few: 10, page: 100 };

/** The incidents, alerts and summary lines of the window. Those that last come first. */
export function IncidentHistory({ store, scope, keep = Boolean }: { store: Store; scope?: Search; keep?: (i: Incident) => boolean }) {
  const w = useWindow(store);
  const got = useData(store, scope ? historyPath(w, scope) : incidentsPath(w));
  const [most, setMost] = useState(ROWS.few);
  const all = (got.body?.items ?? []).filter(keep).sort((a, b) => Number(!b.until) - Number(!a.until));
  return (
    <section aria-labelledby="incidents-title" data-testid="incidents">
      <header class="bar"><h2 id="incidents-title">History</h2><span class="aside">{windowLabel(w, managerNow(store.state, Date.now()))}</span></header>
      <Pending what="The incidents" state={got.state} problem={got.problem} has={got.body !== undefined}>
        {all.length > 0 ? <IncidentList store={store} incidents={all.slice(0, most)} /> : <p class="calm">No incident or alert was recorded in this range.</p>}
        {all.length > most && (
          <p class="aside below">{most} of {exact(all.length)} are shown. <button type="button" class="linkish" onClick={() => setMost(most + ROWS.page)}>Show more</button></p>
        )}
      </Pending>
    </section>
  );
}
