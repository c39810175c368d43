// The services of the overview: one row for each, the worst first, and below them what holds for several.

import { useMemo, useState } from "preact/hooks";
import { may } from "../access";
import type { LastMinute, ServiceChange, ServiceHeadline, TrafficList } from "../api";
import { figure, quantile, RATE, write } from "../figure";
import { exact, NONE, parseTime, plural, ratio } from "../format";
import { stoppedGroups } from "../gaps";
import { TONES } from "../health";
import { SAME_TIME, trafficHref, viewHref } from "../links";
import { linesOfGroup } from "../matchers";
import { filtersOfGroup, groupValue } from "../members";
import { ALL_SERVICES, type Scope } from "../search";
import { receiversOf, serviceTrendsNeed, stateWords, toneOfService } from "../services";
import { type Store, useData, useWindow } from "../store";
import { countsOf, shareOf, type Step } from "../traffic";
import { trendsOf } from "../trends";
import { Shape, Time } from "./marks";
import { useMembers } from "./names";
import { SilenceButton } from "./silencebutton";
import { LATENCY, REQUESTS, Sparkline } from "./sparkline";

/** More rows than this are folded. */
const MOST_ROWS = 24;
/** With more services than this, a calm one has a single line on a phone. */
const FEW_SERVICES = 6;

interface Props {
  store: Store;
  services: readonly ServiceHeadline[];
  /** The traffic of the range, whose gaps get a footnote. */
  course: TrafficList | undefined;
  now: number;
}

export function Services({ store, services, course, now }: Props) {
  const [showsAll, setShowsAll] = useState(false);
  const list = useData(store, serviceTrendsNeed(useWindow(store)).path).body;
  const trends = useMemo(() => list && trendsOf(list, "group"), [list]);
  if (services.length === 0) return null;

  // The lines of a young cluster begin with its first whole step.
  const begun = (parseTime(list?.data_since) ?? 0) / 1000;
  const stepsOf = (s: ServiceHeadline): Step[] => {
    const all = trends?.of({ group: s.group }) ?? [];
    // While its traffic is not known, the time since its last requests is no fall to zero.
    const lastKnown = s.last_minute ? all.length : all.findLastIndex((step) => step.requests > 0);
    const marked = all.map((step, i) => (i > lastKnown ? { ...step, lacking: true } : step));
    return marked.filter((step) => step.from >= begun);
  };
  const shown = showsAll ? services : services.slice(0, MOST_ROWS);
  const stopped = stoppedGroups(course?.gaps);
  return (
    <>
      <div class={services.length > FEW_SERVICES ? "services many" : "services"}>
        <table>
          <caption class="sr">Services in the last minute</caption>
          <Head />
          <tbody>
            {shown.map((s) => (
              <Row
                key={s.group}
                store={store}
                service={s}
                steps={stepsOf(s)}
                hasStopped={stopped.includes(s.group)}
                now={now}
              />
            ))}
          </tbody>
        </table>
      </div>
      <p class="aside footnotes">
        {shown.length < services.length && (
          <button type="button" class="linkish" onClick={() => setShowsAll(true)}>
            Show {plural(services.length - shown.length, "more service")}
          </button>
        )}
        <span data-testid="receivers">
          {receiversOf(services).join(" ")}{" "}
          <a href={may(store.state.me, "admin") ? "/receivers" : viewHref("incidents", ALL_SERVICES, SAME_TIME)}>
            Receivers
          </a>
        </span>
        {shown.some((s) => stopped.includes(s.group)) && <span data-testid="stops">* {STOPS}</span>}
      </p>
    </>
  );
}

const STOPS =
  "A few requests of this range may be missing, because a KrakenD that stops does not report its last ones.";

function Head() {
  return (
    <thead>
      <tr>
        <th scope="col">Service</th>
        <th scope="col">State</th>
        <th scope="col">Requests, last minute</th>
        <th scope="col" data-col="failed">
          Failed
        </th>
        <th scope="col">Latency, p95</th>
        <th scope="col">Runs</th>
        <th scope="col">Last deploy</th>
        <th scope="col">
          <span class="sr">Action</span>
        </th>
      </tr>
    </thead>
  );
}

interface RowProps {
  store: Store;
  service: ServiceHeadline;
  steps: readonly Step[];
  hasStopped: boolean;
  now: number;
}

function Row({ store, service: s, steps, hasStopped, now }: RowProps) {
  const tone = toneOfService(s);
  const counts = countsOf(s.last_minute?.traffic);
  const members = useMembers(store);
  const scope = members.length > 1 ? filtersOfGroup(members, s.group) : ALL_SERVICES;
  const link = members.length > 1 ? trafficHref(scope, SAME_TIME) : s.link;
  const presets = [{ label: s.name, lines: linesOfGroup(members, s.group) }];
  const isCalm = !tone && s.state !== "failures";
  return (
    <tr class={isCalm ? "service-calm" : `service-${tone ?? "info"}`} data-testid="service" data-state={s.state}>
      <th scope="row" data-col="name">
        <a href={link} title={s.name}>
          <bdi>{s.name}</bdi>
        </a>
        {hasStopped && (
          <span class="aside" title={STOPS}>
            *
          </span>
        )}
      </th>
      <td data-col="state">
        <State service={s} />
        <Watch service={s} scope={scope} now={now} />
        {s.marks && (
          <a class="unwatched aside" href={viewHref("marks", scope, SAME_TIME)} data-testid="marks">
            {plural(s.marks, "mark")}
          </a>
        )}
        {s.spent_budgets && (
          <a class="unwatched aside" href={viewHref("objectives", scope, SAME_TIME)} data-testid="spent-budget">
            error budget spent
          </a>
        )}
      </td>
      <td data-col="rate">
        <span class="figure">{rateOf(s.last_minute)}</span>
        <Sparkline kind={REQUESTS} steps={steps} />
      </td>
      <td data-col="failed" data-label="failed" class={counts.failed > 0 ? undefined : "zero"}>
        {ratio(shareOf(counts, "failed"))}
      </td>
      <td data-col="p95" data-label="p95">
        <span class="figure">{quantile(counts.latency, "p95")}</span>
        <Sparkline kind={LATENCY} steps={steps} />
      </td>
      <td data-col="runs">
        <Runs service={s} scope={scope} />
      </td>
      <td data-col="change">
        {s.last_change ? <Change change={s.last_change} now={now} /> : <span class="zero">{NONE}</span>}
      </td>
      <td data-col="action" class="action">
        <SilenceButton store={store} subject={s.name} presets={presets} group={groupValue(s.group)} />
      </td>
    </tr>
  );
}

/** A minute that lacks some counts gives a rate that is too low. */
function rateOf(minute: LastMinute | undefined): string {
  const perSecond = minute && (minute.traffic.requests_per_second ?? 0);
  return write(figure(RATE, perSecond, Boolean(minute?.partial && perSecond) && "at_least"));
}

function State({ service: s }: { service: ServiceHeadline }) {
  const tone = toneOfService(s);
  const shape = tone ?? (s.state === "healthy" ? "good" : "info");
  const words = (
    <>
      <Shape tone={shape} />
      {stateWords(s)}
    </>
  );
  if (!s.state_link) return <span class={`state state-${shape}`}>{words}</span>;
  return (
    <a class={`state state-${shape}`} href={s.state_link}>
      {words}
    </a>
  );
}

/** Says so if nobody would hear of an outage. That a manager has no receiver at all stands below the table. */
function Watch({ service: s, scope, now }: { service: ServiceHeadline; scope: Scope; now: number }) {
  if (!s.unheard && !s.silenced_until) return null;
  return (
    <a class="unwatched tone-warn" href={viewHref("incidents", scope, SAME_TIME)} data-testid="unwatched">
      {s.unheard && "alerts reach nobody"}
      {s.unheard && s.silenced_until && ", "}
      {s.silenced_until && (
        <>
          silenced until <Time at={parseTime(s.silenced_until)} now={now} />
        </>
      )}
    </a>
  );
}

function Runs({ service, scope }: { service: ServiceHeadline; scope: Scope }) {
  const { versions = [], serving, expected, drained } = service;
  const href = viewHref("nodes", scope, SAME_TIME);
  if (expected + (drained ?? 0) === 0) return <a href={href}>no gateway reports</a>;
  const version = versions.map((v) => v.replace(/^version /, "")).join(", ");
  const gateways =
    serving < expected ? `${exact(serving)} of ${plural(expected, "gateway")}` : plural(serving, "gateway");
  return (
    <>
      {version && <bdi>{version} </bdi>}
      <a class="aside" href={href}>
        {version && "on "}
        {gateways}
        {drained ? `, ${exact(drained)} drained` : ""}
      </a>
    </>
  );
}

function Change({ change: c, now }: { change: ServiceChange; now: number }) {
  return (
    <a href={c.link} class={c.severity && `tone-${TONES[c.severity]}`}>
      <span class={c.kind === "restart" ? undefined : "kind"}>{c.kind} </span>
      <Time at={parseTime(c.started)} now={now} /> {c.outcome}
    </a>
  );
}
