// One incident in the order of its report.

import type { ComponentChildren } from "preact";
import { may, mayReadConsumers } from "../access";
import { acknowledge, type Action, addNote, declareUsual, unacknowledge } from "../actions";
import type { Incident, IncidentDetail, IncidentEpisode, TimelineEntry } from "../api";
import { versionOf } from "../client";
import { Act, Pending, Progress } from "../components/act";
import { BriefLines, headlineOf, Phrases, startOf } from "../components/brief";
import { useAnswer } from "../components/course";
import { ExampleRequest } from "../components/examplerequest";
import { Fact, Facts, Gone } from "../components/facts";
import { CountLink } from "../components/harmcount";
import { IncidentCharts } from "../components/incidentchart";
import { ENDINGS, lasted, timeOf } from "../components/incidents";
import { Shape, Time } from "../components/marks";
import { CopyLink } from "../components/copylink";
import { ClusterMap } from "../components/map";
import { Origins } from "../components/origins";
import { ProgramLink } from "../components/programlink";
import { useMembers, useScope } from "../components/names";
import { MarkButtons } from "../components/markbuttons";
import { SilenceButton } from "../components/silencebutton";
import { objectiveHref, SAME_TIME, trafficHref, viewHref, within } from "../links";
import { presetsOfIncident } from "../matchers";
import { scopeOfGroups } from "../members";
import { UserLinks, useUserHrefs } from "../components/userlinks";
import { Input } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact, parseTime, plural } from "../format";
import { isSince, lookup } from "../lookup";
import { mayReturn, TONES } from "../health";
import { atMomentOf, questionAbout } from "../question";
import { incidentPath, incidentRolloutPath } from "../resources";
import { fixed, MIN_ZOOM } from "../routes";
import type { Scope } from "../search";
import { managerNow, type Store, useData, useNow, useStore } from "../store";
import { TakeBack, TakeBackProgress } from "./rollout";

export function IncidentPage({ store, id }: { store: Store; id: string }) {
  const got = useData(store, incidentPath(id));
  const now = managerNow(store.state, useNow());
  if (got.status === 404) return <Gone what="incident" id={id} loading={false} href="/incidents" all="All incidents" />;
  return (
    <Pending what="The incident" state={got.state} problem={got.problem} has={got.body !== undefined}>
      {got.body && <Report store={store} incident={got.body} now={now} />}
    </Pending>
  );
}

function Report({ store, incident, now }: { store: Store; incident: IncidentDetail; now: number }) {
  const question = questionAbout(incident);
  const traffic = useAnswer(store, question);
  const i = atMomentOf(traffic.body, incident);
  const [since = now, until] = [startOf(i), parseTime(i.until)];
  const [scope, time] = [scopeOfGroups(i.groups), timeOf(i, now)];
  const then = (href: string): string => within(href, scope, time);
  const listed = useScope(store);
  const listsUsers = useUserHrefs(store, i).length > 0;
  const consumers = mayReadConsumers(store.state.me, i.groups) && consumersHref(incident, question.filters, now);
  const { card, began_with: deploy } = i;
  const about = card?.times ? "about " : "";
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title"><span class="crumb"><a href={viewHref("incidents", listed, SAME_TIME)}>Incident</a> {i.id} / </span>{card && ENDINGS[card.state]}{headlineOf(i)}</h1><CopyLink /></header>
        {deploy && <p class="cause" data-testid="began-with"><strong><Phrases phrases={deploy.sentence ?? []} now={now} /></strong></p>}
        <BriefLines incident={i} now={now} link={then} />
        {card?.earlier && <p class="note concern" data-testid="earlier">{card.earlier}</p>}
        {i.until && i.ending && <p class="note concern" data-testid="ending"><strong>{i.ending}</strong></p>}
        <Facts>
          <Fact name="Severity">{i.until ? "was" : <Shape tone={TONES[i.severity]} />} {i.severity}{card?.earlier && `, was ${card.worst}`}</Fact>
          <Fact name="Start">{about}<Time at={since} now={now} exact /></Fact>
          <Fact name="End" testid="incident-end">{until ? <>{about}<Time at={until} now={now} exact /></> : "ongoing"}</Fact>
          <Fact name="Duration">{lasted(i, now)}</Fact>
          {card?.harm?.counts?.map((c) => <Fact key={c.kind} name={c.name} testid="affected"><CountLink store={store} count={c} /></Fact>)}
          {i.reported_users && <Fact name="Users, at least" testid="users">{listsUsers ? <UserLinks store={store} incident={i} label={exact(i.reported_users)} /> : exact(i.reported_users)}</Fact>}
          {i.consumer_count && <Fact name="Consumers">{consumers ? <a href={consumers} data-testid="all-consumers">{exact(i.consumer_count)}</a> : exact(i.consumer_count)}</Fact>}
          {i.caused_by && <Fact name="Caused by"><a href={trafficHref({ ...scope, consumer: i.caused_by }, time)}><bdi>{i.caused_by}</bdi></a></Fact>}
          {i.usual_since && <Fact name="Usual since"><Time at={parseTime(i.usual_since)} now={now} exact /></Fact>}
          {i.declared && <Fact name="Declared usual by" testid="declared"><bdi>{i.declared.by}</bdi></Fact>}
          {i.returns && <Fact name="Reopened">{plural(i.returns, "time")}</Fact>}
          {card?.returned && <Fact name="Last return">{about}<Time at={parseTime(card.returned)} now={now} exact /></Fact>}
          {i.objectives?.map((o) => <Fact key={objectiveHref(o)} name="Burned the budget of"><a href={objectiveHref(o)}>{o.name}</a></Fact>)}
        </Facts>
        <ProgramLink store={store} incident={i} now={now} />
      </section>
      <Respond store={store} i={i} now={now} />
      {i.warnings?.map((w) => <p key={w} class="problem">{w}</p>)}
      {traffic.body && <ClusterMap store={store} answer={traffic.body} incident={i} time={time} />}
      {i.origins && <Origins origins={i.origins} time={time} followsDeploy={deploy !== undefined && deploy.result !== "pass"} />}
      {i.episodes && i.episodes.length > 1 && (
        <Part title="Problems" timed>
          {i.episodes.map((e, n) => (
            <Episode key={e.since + e.cause} store={store} e={e} about={about} now={now}>
              {!e.until && hasSeveralCauses(i) && <DeclareOne store={store} i={i} episode={n + 1} />}
            </Episode>
          ))}
        </Part>
      )}
      {i.chart && <IncidentCharts store={store} incident={incident} got={traffic} />}
      <div class="parts">
        {i.consumer_count && (
          <Part title="Consumers hit worst">
            {i.consumers?.map((c) => <li key={c.name}><a href={trafficHref({ ...scope, consumer: c.name }, time)}><bdi>{c.name}</bdi></a><span>{c.estimated && "about "}{plural(c.requests, "request")}</span></li>)}
            {i.consumers ? <More count={i.consumer_count - i.consumers.length} /> : (
              <li class="aside">{mayReadConsumers(store.state.me) ? "Their names are not available." : "Their names need the role operator or the right consumers:read."}</li>
            )}
          </Part>
        )}
        {i.endpoints && (
          <Part title="Endpoints">
            {i.endpoints.map((e) => <li key={JSON.stringify(e)}><a href={trafficHref({ ...scopeOfGroups([e.group]), method: e.method, route: e.route }, time)}>{e.method} {e.route}</a><span class="aside">{i.display_names?.[i.groups?.indexOf(e.group) ?? 0]}</span></li>)}
            <More count={(i.endpoint_count ?? 0) - i.endpoints.length} />
          </Part>
        )}
      </div>
      {i.example_requests && (
        <Part title="Example requests" timed more={card?.harm?.all && <CountLink store={store} count={card.harm.all} label="All affected requests" />}>
          {i.example_requests.map((r) => <ExampleRequest key={r.time + r.span_id} r={r} time={time} now={now} />)}
        </Part>
      )}
      {i.changes && <Part title="Changes before it" timed><Entries entries={i.changes} now={now} /></Part>}
      <Part title="Timeline" timed><Entries entries={i.timeline ?? []} now={now} /></Part>
      <NoteForm store={store} i={i} />
    </>
  );
}

/** The consumers of an incident's endpoints in its time. Unless it was slow, only those are shown who were not always served. */
function consumersHref(i: Incident, filters: Scope, now: number): string {
  const from = Math.floor(Date.parse(i.since) / 1000);
  const to = Math.max(from + MIN_ZOOM, Math.ceil((parseTime(i.until) ?? now) / 1000));
  const wasSlow = i.kind === "slow" || i.episodes?.some((e) => e.slow > 0);
  return trafficHref({ ...filters, by: "consumer", show: wasSlow ? "" : "failing" }, fixed(from, to));
}

function Part({ title, timed, more, children }: { title: string; timed?: boolean; more?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section aria-label={title}>
      <header class="bar"><h2>{title}</h2>{more}</header>
      <ol class={timed ? "panel part timed" : "panel part"}>{children}</ol>
    </section>
  );
}

/** Causes that began together are declared usual one by one. */
function hasSeveralCauses(i: Incident): boolean {
  const lasting = i.episodes?.filter((e) => !e.until);
  return new Set(lasting?.map((e) => e.key)).size > 1;
}

function DeclareOne({ store, i, episode }: { store: Store; i: Incident; episode: number }) {
  if (!mayOperate(store, i)) return null;
  const effect = "This problem ends, and the others go on. From now on, only traffic that is worse than this opens another.";
  return <Act store={store} action={declareUsual(i.id ?? "", episode)} label="Declare usual" effect={effect} testid={`usual-${episode}`} />;
}

interface EpisodeProps {
  store: Store;
  e: IncidentEpisode;
  about: string;
  now: number;
  children: ComponentChildren;
}

function Episode({ store, e, about, now, children }: EpisodeProps) {
  return (
    <li data-testid="episode">
      <span>{about}<Time at={parseTime(e.since)} now={now} exact /></span>
      <span>
        <Phrases phrases={[...(e.summary ?? []), ...(e.change ?? [])]} now={now} />{e.ending && ` ${e.ending}`}{" "}
        <span class="aside">{e.severity}{e.harm?.map((c) => <span key={c.kind}>, {c.name.toLowerCase()}: <CountLink store={store} count={c} /></span>)}</span>{" "}
        {children}
      </span>
    </li>
  );
}

const More = ({ count }: { count: number }) => (count > 0 ? <li class="aside">and {exact(count)} more</li> : null);

function Entries({ entries, now }: { entries: readonly TimelineEntry[]; now: number }) {
  return (
    <>
      {entries.map((e) => (
        <li key={e.time + e.kind + e.text} data-kind={e.kind}>
          <Time at={parseTime(e.time)} now={now} exact />
          <span>{e.actor && <strong><bdi>{e.actor}</bdi>: </strong>}{e.text}</span>
        </li>
      ))}
    </>
  );
}

/** The groups whose operators may act on an incident. No right names the group "*", so that needs the role. */
const groupsOf = (i: Incident): string[] => (i.groups ?? [""]).map((g) => g || "*");

function mayOperate(store: Store, i: Incident): boolean {
  return groupsOf(i).every((g) => may(store.state.me, "operator", "", g));
}

/** What a person can do about an incident. It stays in view. */
function Respond({ store, i, now }: { store: Store; i: Incident; now: number }) {
  const me = useStore(store, (s) => s.me);
  const rollout = useData(store, incidentRolloutPath(i, me)).body;
  const id = i.id ?? "";
  const operates = mayOperate(store, i);
  const acts = (!i.until || mayReturn(i, now)) && operates;
  const wasMissing = Boolean(i.counts?.missing) && !i.declared;
  const lacking = Object.keys(i.counts ?? {}).join() === "incomplete" ? i.backends?.[0] : undefined;
  // What an incident was about can be silenced also when it is over.
  const presets = presetsOfIncident(useMembers(store), i).slice(acts && !i.silenced_by ? 0 : 1);
  return (
    <div class="respond">
      <div class="row">
        {acts && <Act store={store} action={acknowledgement(i)} label={i.acknowledged ? "Unacknowledge" : "Acknowledge"} primary={!i.acknowledged} testid="acknowledge" />}
        {operates && presets.length > 0 && <SilenceButton store={store} subject={`incident ${id}`} presets={presets} />}
        {operates && i.endpoints && (
          <MarkButtons store={store} group={i.endpoints[0]?.group} routes={i.endpoints.map((e) => `${e.method} ${e.route}`)} backend={lacking} />
        )}
        {acts && !i.until && i.episodes && !hasSeveralCauses(i) && (
          <Act store={store} action={declareUsual(id)} label="Declare usual" title="Declare this level usual?" testid="usual"
            effect="The incident ends. From now on, only traffic that is worse than this opens another." />
        )}
        {operates && i.until && wasMissing && (
          <Act store={store} action={declareUsual(id)} label="Declare usual" title="Declare this missing traffic usual?" testid="usual"
            effect="It no longer counts as time in outage. The availability lists it apart, with your name." />
        )}
        {rollout && <TakeBack store={store} r={rollout} />}
        <a class="button button-plain" href={`${incidentPath(id)}/report`} download data-testid="report">Download report</a>
        {i.acknowledged && <span data-testid="acknowledged">Acknowledged by <bdi>{i.acknowledged.by}</bdi>, <Time at={parseTime(i.acknowledged.at)} now={now} /></span>}
        {i.silenced_by && <a href={viewHref("incidents", scopeOfGroups(i.groups), SAME_TIME)} data-testid="silenced">Silenced</a>}
      </div>
      <Progress store={store} of={acknowledge(id).key} done={() => ""} />
      <Progress store={store} of={declareUsual(id).key} done={() => "This level now counts as usual."} />
      {rollout && <TakeBackProgress store={store} r={rollout} />}
    </div>
  );
}

/** Acknowledges an incident, or takes that back. */
function acknowledgement({ id = "", acknowledged }: Incident): Action {
  const isDone = lookup(incidentPath(id), (i) => Boolean(i.acknowledged) !== Boolean(acknowledged));
  return { ...(acknowledged ? unacknowledge : acknowledge)(id), version: versionOf(acknowledged), lookup: isDone };
}

function NoteForm({ store, i }: { store: Store; i: Incident }) {
  const form = useForm(store, "note", { values: "" });
  if (!groupsOf(i).some((g) => may(store.state.me, "operator", "", g))) return null;
  const now = managerNow(store.state, Date.now());
  const isNew = (e: TimelineEntry): boolean => e.text === form.value.trim() && isSince(e.time, now);
  const saved = lookup(incidentPath(i.id ?? ""), (detail) => detail.timeline?.some(isNew));
  return (
    <Form form={form} title="Add a note" isUntitled class="" submit={{ label: "Add note", testid: "add-note" }} action={{ ...addNote(i.id ?? "", form.value), lookup: saved }}>
      <Input of={form} label="A note for the timeline, which every viewer can read" rows={2} maxLength={2000} />
    </Form>
  );
}
