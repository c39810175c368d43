// One lane of the map. On a phone its columns are lists.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { TrafficList } from "../api";
import { figure, latencyOf, RATE, write } from "../figure";
import { plural, ratio } from "../format";
import { type LinkTime, traceHref, trafficHref } from "../links";
import { type Behind, type Box, hostsOf, type Lane, slowestOf, usersPath } from "../map";
import { layOut, type Link, ROW } from "../maplayout";
import { scopeOfGroups } from "../members";
import { type Window, windowLabel } from "../routes";
import type { Search } from "../search";
import { type Store, useData } from "../store";
import { shareOf } from "../traffic";
import { Mark, phaseOf, Shape, StateMark } from "./marks";

/** So many endpoints of a box are named. */
const MOST_ENDPOINTS = 6;
/** A pointer that only crosses a box causes no query. */
const POINTING_MS = 200;

interface Props {
  store: Store;
  lane: Lane;
  title: string;
  busiest: number;
  window: Window;
  time: LinkTime;
  ofIncident: boolean;
  /** What the counts are confined to. */
  filters: Search;
}

/** The ids on the paths through a box. */
function pathsThrough({ sources, backends, behind }: Lane, id: string): Set<string> {
  const own = behind.find((b) => b.id === id);
  const isSource = sources.some((b) => b.id === id);
  const via = isSource ? backends.map((b) => b.id) : [...(own?.backends ?? [id])];
  const isOnWay = (b: Behind): boolean =>
    own ? b === own || own.callers.has(b.id) || b.callers.has(id) : via.some((backend) => b.backends.has(backend));
  return new Set([
    id,
    ...(isSource ? [] : sources.map((b) => b.id)),
    ...via,
    ...behind.filter(isOnWay).map((b) => b.id),
  ]);
}

export function MapLane({ store, lane, title, busiest, window, time, ofIncident, filters }: Props) {
  const [pointed, point] = useState("");
  const { sources, backends } = lane;
  const { height, middles, columns, gaps } = layOut(lane, busiest);
  const lit = middles.has(pointed) ? pathsThrough(lane, pointed) : undefined;
  const scope = { ...filters, ...scopeOfGroups([lane.group]) };
  const isDim = (id: string | undefined): boolean => Boolean(lit && id && !lit.has(id));

  const item = (b: Box | Behind, href: string, children: ComponentChildren, count?: number, isUnknown = false) => (
    <li key={b.id} style={{ top: `${(middles.get(b.id) ?? 0) - ROW / 2}px` }}>
      <a
        class={`box box-${b.tone ?? (isUnknown ? "unknown" : "calm")}${isDim(b.id) ? " dim" : ""}`}
        href={href}
        data-count={count}
        data-testid={`map-${b.id.replace(" ", "-").trim()}`}
        onPointerEnter={() => point(b.id)}
        onPointerLeave={() => point("")}
        onFocus={() => point(b.id)}
        onBlur={() => point("")}
      >
        <bdi class="name" title={[b.name, b.detail].join(" ").trim()}>
          {!("node" in b && b.node) && <Mark tone={b.tone} />}
          {b.name} {b.detail && <span class="aside">{b.detail}</span>}
        </bdi>
        {children}
      </a>
    </li>
  );
  const counted = (b: Box, by: string, children: ComponentChildren, isUnknown?: boolean) => {
    const href = trafficHref({ ...scope, ...b.filter, by: b.parts || Array.isArray(b.filter.backend) ? by : "" }, time);
    return item(b, href, children, b.parts ? undefined : b.counts.requests, isUnknown);
  };
  const requests = sources.reduce((sum, b) => sum + b.counts.requests, 0);
  const source = (b: Box) => {
    const share = ofIncident ? shareOf(b.counts, "failed") : requests > 0 ? b.counts.requests / requests : null;
    const lacksData = Boolean(b.node && (phaseOf(b.node) === "unknown" || !b.node.activity?.last_seen));
    const state = b.node && (phaseOf(b.node) === "alive" ? <Alive box={b} /> : <StateMark node={b.node} />);
    const cells = (
      <>
        {state || <span />}
        <Cell name="rate" value={b.rate} text={lacksData && !b.rate ? "no data" : rateOf(b)} />
        <Cell
          name="share"
          label={ofIncident ? "failed" : "of the load"}
          value={share}
          text={ratio(share)}
          bar={share}
        />
      </>
    );
    return counted(b, "node", cells, lacksData);
  };
  const slowest = slowestOf(backends);
  const longest = Math.max(...backends.map((b) => b.counts.latency?.p95 ?? 0));
  const backend = (b: Box) => {
    const p95 = latencyOf(b.counts.latency, "p95");
    const cells = (
      <>
        <span>{b === slowest && <span class="tag">slowest</span>}</span>
        <Cell name="rate" value={b.rate} text={rateOf(b)} />
        <Cell name="failed" label="failed" value={b.counts.failed} text={ratio(shareOf(b.counts, "failed"))} />
        <Cell name="p95" label="p95" value={p95.value} text={write(p95)} bar={p95.value && p95.value / longest} />
      </>
    );
    return counted(b, "backend", cells);
  };
  const further = (b: Behind) => {
    const callers = [...backends, ...lane.behind].filter((c) => b.callers.has(c.id)).map((c) => c.name);
    const via = backends.filter((c) => b.backends.has(c.id)).flatMap(hostsOf);
    const href = b.sample ? traceHref(b.sample, time) : trafficHref({ ...scope, backend: via }, time);
    return item(b, href, <span class="callers">behind {callers.join(", ")}</span>);
  };

  const examined = Math.max(0, ...lane.behind.map((b) => b.sample?.examined ?? 0));
  const hidden = lane.behind.length - columns.flat().length;
  const list = (name: string, head: ComponentChildren, items: ComponentChildren) => (
    <div class={`column column-${name}`}>
      <div class="box head">{head}</div>
      <ul style={{ "--height": `${height}px` }}>{items}</ul>
    </div>
  );
  const gap = (i: number) => <Gap links={gaps[i] ?? []} height={height} isDim={isDim} />;
  const sourceHead = (
    <>
      <h2 class="name">
        <bdi>{title}</bdi>
      </h2>
      <span />
      <span>Rate</span>
      <span>{ofIncident ? "Failed" : "Load"}</span>
    </>
  );
  const range = ofIncident ? "" : `, ${windowLabel(window, Date.now()).toLowerCase()}`;
  const backendHead = [`Backends${range}`, "", "Calls", "Failed", "p95"].map((text) => <span key={text}>{text}</span>);
  const noCalls = <li class="aside">No calls to backends are counted in this range.</li>;
  const sample = `Behind them${examined ? `, in ${plural(examined, "trace")} each` : ""}${hidden ? `; ${hidden} more` : ""}`;
  return (
    <div class={`lane lane-${columns.length}`} data-testid={`lane-${lane.group}`}>
      {list("sources", sourceHead, sources.map(source))}
      {gap(0)}
      {list("backends", backendHead, backends.length > 0 ? backends.map(backend) : noCalls)}
      {columns.flatMap((column, i) => [gap(i + 1), list("behind", i === 0 && sample, column.map(further))])}
      <Users store={store} window={window} lane={lane} pointed={lit ? pointed : ""} scope={scope} />
    </div>
  );
}

const rateOf = (b: Box): string => write(figure(RATE, b.rate, b.rate > 0 && b.counts.certainty));

/** A gateway that serves needs no word, unless an incident is about it. */
function Alive({ box }: { box: Box }) {
  return (
    <span class={`state state-${box.tone ?? "good"}`}>
      <Shape tone={box.tone ?? "good"} />
      <span class={box.tone ? undefined : "sr"}>{box.tone ? "failing" : "alive"}</span>
    </span>
  );
}

interface CellProps {
  name: string;
  label?: string;
  value: number | null | undefined;
  text: string;
  /** A part of 1. */
  bar?: number | null | undefined;
}

function Cell({ name, label, value, text, bar }: CellProps) {
  return (
    <span class={value ? "cell" : "cell zero"} data-col={name} data-value={value} style={{ "--bar": bar ?? 0 }}>
      {text}
      <span class="unit"> {label}</span>
    </span>
  );
}

function Gap({ links, height, isDim }: { links: Link[]; height: number; isDim: (id: string | undefined) => boolean }) {
  return (
    <svg class="gap" viewBox={`0 0 100 ${height}`} height={height} preserveAspectRatio="none" aria-hidden="true">
      {links.map(({ from, to, d, width, rate, tone = "calm" }) => (
        <path
          key={`${from} ${to}`}
          class={`link-${tone}${rate ? "" : " uncounted"}${isDim(from) || isDim(to) ? " dim" : ""}`}
          d={d}
          stroke-width={width}
          data-rate={rate}
        />
      ))}
    </svg>
  );
}

type UsersProps = Pick<Props, "store" | "window" | "lane"> & { pointed: string; scope: Search };

/** Names the endpoints that use what the visitor points at. */
function Users({ store, window, lane, pointed, scope }: UsersProps) {
  const behind = lane.behind.find((b) => b.id === pointed);
  const box = [...lane.sources, ...lane.backends].find((b) => b.id === pointed);
  const via = lane.backends.filter((b) => b === box || behind?.backends.has(b.id)).flatMap(hostsOf);
  const path = pointed ? usersPath(window, { ...scope, ...(via.length > 0 ? { backend: via } : box?.filter) }) : "";
  useEffect(() => {
    const ask = (): void => store.set({ inView: { ...store.state.inView, pointed: [path] } });
    const timer = path ? setTimeout(ask, POINTING_MS) : undefined;
    return () => clearTimeout(timer);
  }, [path]);
  const got = useData<TrafficList>(store, path);
  if (!pointed) return null;

  const rows = (got.body?.rows ?? []).filter((r) => r.route).toSorted((a, b) => b.requests - a.requests);
  const routes = [...new Set(rows.map((r) => (via.length > 0 ? r.route : `${r.method} ${r.route}`)))];
  const more = routes.length > MOST_ENDPOINTS ? ` and ${routes.length - MOST_ENDPOINTS} more` : "";
  const named = routes.slice(0, MOST_ENDPOINTS).join(", ") + more;
  const seen = behind?.sample && `in ${behind.sample.traces} of ${plural(behind.sample.examined, "trace")}. `;
  const users = got.state === "loading" ? "…" : got.problem || named || "none is known";
  return (
    <p class="users" role="status" data-testid="map-users">
      <strong>{(behind ?? box)?.name}</strong> {seen}
      {behind ? "Endpoints of its backends" : "Endpoints"}: {users}
    </p>
  );
}
