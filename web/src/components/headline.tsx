// The top of the overview: two sentences for each service, the incidents, and what else needs attention.

import { useRef } from "preact/hooks";
import type { Headline as HeadlineBody, Incident, Overview, Phrase, ServiceHeadline, Trouble } from "../api";
import { plural } from "../format";
import { mayReturn } from "../health";
import { type Answer, atMomentOf } from "../question";
import { withoutIncidents } from "../recap";
import { alertsPath, headlineNeed } from "../resources";
import { managerNow, type Store, useData, useStore } from "../store";
import { attentionWords } from "./attention";
import { Example, IncidentList, Phrases } from "./incidents";

/** The manager's headline. The last one stays while the next is loading, so that nothing jumps. */
export function useHeadline(store: Store): HeadlineBody | undefined {
  const path = useStore(store, (s) => headlineNeed(s.overview?.cluster.health?.attention ?? []).path);
  const got = useData(store, path);
  const last = useRef<HeadlineBody | undefined>(undefined);
  // A headline that could not be read again is no longer true.
  if (got.state !== "loading") last.current = got.problem ? undefined : got.body;
  return last.current;
}

const MOST_SERVICES = 3;
const MOST_INCIDENTS = 5;
const CALM = " Nothing needs attention.";

interface HeadlineProps {
  store: Store;
  overview: Overview;
  services: readonly ServiceHeadline[];
  troubles: readonly Trouble[];
  /** The number of alerts whose incidents have ended. */
  held: number;
  past: readonly Incident[];
  answer: Answer | undefined;
}

export function Headline({ store, overview, services, troubles, held, past, answer }: HeadlineProps) {
  const { summary = [], attention = [], incidents: current = [] } = overview.cluster.health ?? {};
  const now = managerNow(store.state, Date.now());
  const areAlertsUnread = useData(store, alertsPath).state === "loading";

  const isCurrent = (i: Incident): boolean => current.some((c) => c.key === i.key);
  const recent = past.filter((i) => i.severity === "critical" && mayReturn(i, now) && !i.silenced_by && !isCurrent(i));
  const incidents = [...current, ...recent];
  const cards = incidents.slice(0, MOST_INCIDENTS).map((i) => atMomentOf(answer, i));

  const openAlerts = troubles.length - attention.length;
  const mayBeCalm = incidents.length + openAlerts + held === 0 && !areAlertsUnread;
  const news = withoutIncidents(overview.news ?? summary, cards).filter((p) => p.text !== CALM || mayBeCalm);
  const phrases = [...openAlertsPhrases(openAlerts), ...news, ...heldPhrases(held)];
  const isCalm = phrases.some((p) => p.text === CALM);
  const isLeading = services.length === 0 && incidents.length === 0;
  return (
    <>
      <Services services={services} now={now} />
      {cards.length > 0 && <IncidentList store={store} incidents={cards} cards />}
      {incidents.length > MOST_INCIDENTS && (
        <p>
          <a href="/incidents">{plural(incidents.length - MOST_INCIDENTS, "more incident")}</a>
        </p>
      )}
      <p class={isLeading && !isCalm ? "sentence" : "recap"} data-testid="sentence">
        <Phrases phrases={phrases} now={now} />
      </p>
      {current[0] && <Example store={store} incident={current[0]} />}
      <p class="sr" role="status">
        {attentionWords(troubles) || (isCalm ? "Nothing needs attention" : "")}
      </p>
    </>
  );
}

/** The worst services come first. The others are folded, so that a fleet of many groups keeps its charts in view. */
function Services({ services, now }: { services: readonly ServiceHeadline[]; now: number }) {
  const list = (some: readonly ServiceHeadline[]) =>
    some.map((s) => (
      <div key={s.group} class="service" data-testid="service">
        <p class="sentence">
          <Phrases phrases={s.traffic ?? []} now={now} />
        </p>
        <p class="service-gateways">
          <Phrases phrases={s.gateways ?? []} now={now} />
        </p>
      </div>
    ));
  const folded = services.slice(MOST_SERVICES);
  return (
    <div class={services.length > 1 ? "services several" : "services"}>
      {list(services.slice(0, MOST_SERVICES))}
      {folded.length > 0 && (
        <details>
          <summary>{plural(folded.length, "more service")}</summary>
          {list(folded)}
        </details>
      )}
    </div>
  );
}

function openAlertsPhrases(count: number): Phrase[] {
  if (count <= 0) return [];
  const text = `${plural(count, "critical alert is", "critical alerts are")} open.`;
  return [{ text, severity: "critical", link: "/incidents" }, { text: " " }];
}

function heldPhrases(count: number): Phrase[] {
  if (count === 0) return [];
  if (count === 1)
    return [{ text: " 1 critical incident has ended; its alert is held for ten minutes in case it returns." }];
  return [
    { text: ` ${count} critical incidents have ended; their alerts are held for ten minutes in case they return.` },
  ];
}
