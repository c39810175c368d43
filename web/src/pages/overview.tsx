// How is the API doing? What needs attention, the services, the tiles, the map, the charts, the endpoints and the
// newest events. Before the first gateway, the page says how to add one.

import type { Event, Overview, Trouble } from "../api";
import { attentionWords, isCritical, useTroubles } from "../components/attention";
import { BriefTable } from "../components/breakdown";
import { Course, useAnswer } from "../components/course";
import { Headline, useHeadline } from "../components/headline";
import { IncidentHistory, PastSentence, useIncidents } from "../components/incidents";
import { ClusterMap } from "../components/map";
import { useMedia, WALL } from "../components/media";
import { SetupList } from "../components/setuplist";
import { WindowPicker } from "../components/window";
import { quantile } from "../figure";
import { plural, rate, ratio } from "../format";
import { SAME_TIME, viewHref } from "../links";
import { dividePast, oncePerIncident } from "../recap";
import { ALL_SERVICES } from "../search";
import { managerNow, type Store, useEvents, useManaged, useNow, useStore, useWindow } from "../store";
import { rangeOf } from "../traffic";
import { Empty } from "./empty";
import { EventList } from "./events";

export function OverviewPage({ store }: { store: Store }) {
  const overview = useStore(store, (s) => s.overview);
  const range = useWindow(store);
  const got = useAnswer(store);
  const past = useIncidents(store, true);
  const headline = useHeadline(store);
  const { troubles, held } = useTroubles(store);
  if (!overview) return <Frame store={store} />;

  const isLive = range.kind === "live";
  const isUrgent = troubles.some(isCritical);
  const hasChosenRange = store.state.route.query.has("w") || !isLive;
  if (!overview.nodes?.length && !hasChosenRange && !isUrgent) return <Empty store={store} />;

  const current = overview.cluster.health?.incidents ?? [];
  const { ended, history } = dividePast(past, current, managerNow(store.state, Date.now()));
  const { activity, grafana = "/senders#grafana" } = overview.cluster;
  return (
    <>
      <section class="headline" aria-label="Summary">
        <header class="bar">
          <h1>Overview</h1>
          <a class="aside linkish" href={grafana} data-testid="grafana">
            Grafana
          </a>
          <Refusals overview={overview} />
          {!isLive && <Meanwhile troubles={troubles} />}
          <WindowPicker store={store} shown={got.body && rangeOf(got.body.course)} />
        </header>
        {isLive ? (
          <Headline
            store={store}
            overview={overview}
            services={headline?.services ?? []}
            troubles={troubles}
            held={held}
            ended={ended}
            answer={got.body}
          />
        ) : (
          <PastSentence store={store} />
        )}
        {got.state === "failed" && activity && (
          <p class="recap">
            In the last minute: {rate(activity.requests_per_second)}, {ratio(activity.error_ratio)} failed, p95{" "}
            {quantile(activity.latency, "p95")}.
          </p>
        )}
      </section>
      {!isUrgent && <SetupList store={store} />}
      <Course store={store} got={got} lastMinute={isLive ? headline?.last_minute : undefined}>
        {got.body && <ClusterMap store={store} answer={got.body} />}
      </Course>
      {got.body && <BriefTable store={store} answer={got.body} table={0} />}
      {(!isLive || history.length > 0) && (
        <IncidentHistory store={store} keep={(i) => !isLive || history.includes(i)} />
      )}
      <Latest store={store} />
      {isUrgent && <SetupList store={store} />}
    </>
  );
}

/** The page before the first data: the frame at once, and words after a second. */
function Frame({ store }: { store: Store }) {
  const link = useStore(store, (s) => s.link);
  const now = useNow();
  let text = now - link.since > 1000 ? "Connecting to the manager…" : "\u00a0";
  if (link.state === "lost") text = `No data: ${link.problem}. Reconnecting…`;
  return (
    <section class="headline">
      <p class="sentence" data-testid="sentence">
        {text}
      </p>
    </section>
  );
}

/** Refused senders need no attention, because anyone can be one. */
function Refusals({ overview }: { overview: Overview }) {
  const count = overview.cluster.senders?.refused ?? 0;
  if (count === 0) return null;
  return (
    <a class="aside linkish" href="/senders">
      {plural(count, "refused sender")}
    </a>
  );
}

/** A view of the past must not hide what is wrong now. */
function Meanwhile({ troubles }: { troubles: readonly Trouble[] }) {
  const words = attentionWords(troubles);
  if (!words) return null;
  return (
    <a class="tone-warn linkish" href="/" data-sets-window>
      {words} now
    </a>
  );
}

/** The number of events that are shown. A wall has room for more. */
const LATEST = { usual: 5, wall: 11 };

function Latest({ store }: { store: Store }) {
  const most = useMedia(WALL) ? LATEST.wall : LATEST.usual;
  const isManaged = useManaged(store);
  const shown = new Set(oncePerIncident(useEvents(store)).map((e) => e.id));
  // The license concerns only managed gateways.
  const keep = (e: Event): boolean => shown.has(e.id) && (isManaged || !e.kind.startsWith("license."));
  return (
    <section class="latest" aria-labelledby="latest-title">
      <header class="bar">
        <h2 id="latest-title">
          <a href={viewHref("events", ALL_SERVICES, SAME_TIME)}>Events</a>
        </h2>
      </header>
      <EventList store={store} keep={keep} most={most} />
    </section>
  );
}
