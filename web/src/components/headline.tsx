// The top of the overview: a verdict, what needs doing, the services, and then what needs nobody.

import { useRef } from "preact/hooks";
import type { Alert, Headline as HeadlineBody, Incident, Overview, ServiceHeadline, Trouble } from "../api";
import { plural } from "../format";
import { SAME_TIME, viewHref } from "../links";
import { type Answer, atMomentOf } from "../question";
import { MOST_INCIDENTS } from "../recap";
import { alertsPath, headlineNeed } from "../resources";
import { ALL_SERVICES } from "../search";
import { toneOfService, verdictOf } from "../services";
import { managerNow, type Store, useData, useStore } from "../store";
import { Attention, isCritical, needsAction, Notes } from "./attention";
import { Phrases } from "./brief";
import { Example, IncidentList } from "./incidents";
import { Shape } from "./marks";
import { Services } from "./services";

/** The manager's headline. The last one stays while the next is loading, so that nothing jumps. */
export function useHeadline(store: Store): HeadlineBody | undefined {
  const path = useStore(store, (s) => headlineNeed(s.overview?.cluster.health?.attention ?? []).path);
  const got = useData(store, path);
  const last = useRef<HeadlineBody | undefined>(undefined);
  // A headline that could not be read again is no longer true.
  if (got.state !== "loading") last.current = got.problem ? undefined : got.body;
  return last.current;
}

interface HeadlineProps {
  store: Store;
  overview: Overview;
  services: readonly ServiceHeadline[];
  troubles: readonly Trouble[];
  /** The alerts whose incidents have ended. */
  held: readonly Alert[];
  /** The critical incidents that have just ended. */
  ended: readonly Incident[];
  answer: Answer | undefined;
}

export function Headline({ store, overview, services, troubles, held, ended, answer }: HeadlineProps) {
  const { incidents: current = [] } = overview.cluster.health ?? {};
  const { remarks = [] } = overview;
  const now = managerNow(store.state, Date.now());
  const areAlertsUnread = useData(store, alertsPath).state === "loading";

  const cards = (some: readonly Incident[]) => some.slice(0, MOST_INCIDENTS).map((i) => atMomentOf(answer, i));
  const lines = troubles.filter((t) => !t.incident);
  const isSure = !areAlertsUnread && remarks.length + current.length + ended.length + held.length === 0;
  return (
    <>
      <Verdict store={store} overview={overview} services={services} troubles={troubles} isSure={isSure} />
      {remarks.length > 0 && (
        <p class="note" data-testid="remarks">
          <Phrases phrases={remarks} now={now} />
        </p>
      )}
      {current.length > 0 && <IncidentList store={store} incidents={cards(current)} cards />}
      {current.length > MOST_INCIDENTS && (
        <p>
          <a href={viewHref("incidents", ALL_SERVICES, SAME_TIME)}>
            {plural(current.length - MOST_INCIDENTS, "more incident")}
          </a>
        </p>
      )}
      {current[0] && <Example store={store} incident={atMomentOf(answer, current[0])} />}
      <Attention lines={lines.filter(needsAction)} now={now} />
      <Services store={store} services={services} course={answer?.course} now={now} />
      <Notes lines={lines.filter((t) => !needsAction(t))} now={now} />
      {ended.length > 0 && <IncidentList store={store} incidents={cards(ended)} />}
      {held.length > 0 && <p class="aside">{heldWords(held)}</p>}
    </>
  );
}

type VerdictProps = Pick<HeadlineProps, "store" | "overview" | "services" | "troubles"> & { isSure: boolean };

function Verdict({ store, overview, services, troubles, isSure }: VerdictProps) {
  const open = troubles.filter(needsAction);
  const troubled = services.filter(toneOfService);
  const isOfRow = (t: Trouble): boolean => troubled.some((s) => concernsService(t, s));
  const others = open.filter((t) => !isOfRow(t)).length;
  const isBad = open.some(isCritical) || services.some((s) => s.severity === "critical");
  const hasGateways = Boolean(overview.nodes?.length);
  const problem = useData(store, headlineNeed(overview.cluster.health?.attention ?? []).path).problem;
  return (
    <p class="sentence verdict" role="status" data-testid="sentence">
      {open.length + troubled.length > 0 && <Shape tone={isBad ? "bad" : "warn"} />}
      {!hasGateways && "No gateway is reporting to this manager. "}
      {problem && "The state of the services could not be read. "}
      {verdictOf(services, others, isSure) || "\u00a0"}
    </p>
  );
}

function concernsService(t: Trouble, s: ServiceHeadline): boolean {
  if (t.incident) return t.incident.groups?.includes(s.group) ?? true;
  return Boolean(t.of_service) && (t.group ?? "") === s.group;
}

function heldWords(held: readonly Alert[]): string {
  const receivers = [...new Set(held.flatMap((a) => a.open_at ?? []))].toSorted();
  const where = receivers.length > 0 ? ` Still open at: ${receivers.join(", ")}.` : "";
  if (held.length === 1)
    return `1 critical incident has ended; its alert is held for ten minutes in case it returns.${where}`;
  return `${held.length} critical incidents have ended; their alerts are held for ten minutes in case they return.${where}`;
}
