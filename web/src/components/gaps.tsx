// What the counts of a range lack: a footnote for ordinary stops, and a warning for all else.

import type { GapCause, TrafficList, UsageGap } from "../api";
import { and, between, parseTime, plural, when } from "../format";
import { hidesFailures, isStop, stoppedGroups } from "../gaps";
import { type Store, useNaming, useStore, useWindow } from "../store";

const GAP_TEXTS: Record<GapCause, string> = {
  late: "this manager has not received all of that telemetry",
  unclosed: "a worker is gone, and its last reports have not arrived",
  missing: "this manager lacks some reports",
  unreplicated: "this manager lacks telemetry that other managers have",
  restored: "the restored backup does not have this time",
  damaged: "the store was damaged",
  refused: "the manager has refused exports",
  undated: "requests of unknown times are not counted",
  clock: "a clock was wrong, so the requests count at other times",
  unstored: "the manager's disk was full, so only the requests that arrived later are counted",
  estimated: "exports were lost, so the requests are spread evenly",
  stopped: "a KrakenD that stops does not report the requests since its last export",
};

const SHOWN_GAPS = 3;

export function sentenceOf(g: UsageGap, now: number): string {
  const stops = g.stops ? ` at ${plural(g.stops, "stop")}` : "";
  const where = g.node ? ` of ${g.node_name ?? g.node}` : stops;
  return ` Traffic${where}, ${between(Date.parse(g.since), Date.parse(g.until), now)}: ${GAP_TEXTS[g.cause]}.`;
}

export function Incomplete({ store, list }: { store: Store; list: TrafficList | undefined }) {
  const isLive = useWindow(store).kind === "live";
  const { cluster } = useStore(store, (s) => s.overview) ?? {};
  const now = Date.now();
  const first = parseTime(list?.data_since);
  const all = list?.gaps ?? [];
  const groups = stoppedGroups(all);
  // A gateway that nothing has replaced may only be cut off, and still serve.
  const isMissed =
    isLive && cluster?.health?.attention?.some((t) => hidesFailures(t) && groups.includes(t.group ?? ""));
  // The overview says both in the rows and in what needs attention.
  const hasRows = isLive && store.state.route.page === "overview";
  const warnsOfStops = isMissed && !hasRows;
  const names = groups.map(useNaming(store).service);
  return (
    <>
      {first !== undefined && (
        <p class="aside" data-testid="data-since">
          The data begins with the export of {when(first, now, true)}, after the start of this range.
        </p>
      )}
      {list && <Warning list={list} gaps={warnsOfStops ? all : all.filter((g) => !isStop(g))} now={now} />}
      {groups.length > 0 && !warnsOfStops && !hasRows && (
        <p class="aside" data-testid="stops">
          A few requests of {and(names)} may be missing.
          {all.filter(isStop).map((g) => sentenceOf(g, now))}
        </p>
      )}
    </>
  );
}

function Warning({ list, gaps, now }: { list: TrafficList; gaps: readonly UsageGap[]; now: number }) {
  const since = parseTime(list.incomplete_since);
  if (since === undefined && gaps.length === 0) return null;
  const more = gaps.length - SHOWN_GAPS + (list.more_gaps ?? 0);
  const doubt = gaps.some((g) => g.cause === "unstored") ? "Some counts came late." : "Some counts are estimates.";
  const lesser = gaps.every(isStop) ? "A gateway has stopped reporting." : doubt;
  return (
    <p class="note" role="status" data-testid="incomplete">
      <strong>{since === undefined ? lesser : `Counts since ${when(since, now, true)} are incomplete.`}</strong>
      {gaps.slice(0, SHOWN_GAPS).map((g) => sentenceOf(g, now))}
      {more > 0 && ` A shorter range shows ${plural(more, "more gap")}.`}
    </p>
  );
}
