// The four figures above the charts. Each leads to the requests that it has counted.

import type { ComponentChildren } from "preact";
import { mayReadRequests } from "../access";
import type { LastMinute } from "../api";
import { COUNT, figure, type Figure, latencyOf, quantile, RATE, write } from "../figure";
import { asDuration, clock, exact, rate, ratio } from "../format";
import { requestsHref } from "../links";
import { type Answer, compared, countsCalls, withResults } from "../question";
import { windowLabel } from "../routes";
import type { Search } from "../search";
import { type Store, useStore } from "../store";
import { countOf, type Counts, countsOf, type Kind, lagsBehind, reasonsWith, shareOf, type Step } from "../traffic";

interface TilesProps {
  store: Store;
  answer: Answer;
  total: Counts;
  /** The newest whole step of a live range. */
  last: Step | undefined;
  before: Counts | undefined;
  /** If this is set, it is shown large, and the range is shown small. */
  lastMinute: LastMinute | undefined;
}

interface Tile {
  id: string;
  name: ComponentChildren;
  /** The figure of a range. */
  of: (c: Counts) => Figure;
  detail: string;
  /** Writes the last minute. */
  now: (c: Counts, minute: LastMinute) => string;
  /** What stands after the range's figure when that is small. */
  brief: string;
  search: Search;
  link: string;
}

export function Tiles(props: TilesProps) {
  const { store, answer, total, before, lastMinute } = props;
  const { filters, window: range } = answer.question;
  const isLinked = useStore(store, (s) => mayReadRequests(s.me));
  const tiles = [
    requestsTile(props),
    unservedTile(props, "rejected", ["client_error", "rejected"], "Client errors and rejections", "List"),
    unservedTile(props, "failed", ["failed"], "Failed", "List failed"),
    latencyTile(props),
  ];
  const rangeName = windowLabel(range, Date.now()).toLowerCase();
  const isBehind = lastMinute && lagsBehind(answer.course, lastMinute);
  return (
    <dl class={lastMinute ? "tiles with-minute" : "tiles"}>
      {tiles.map((tile) => {
        const shown = tile.of(total);
        const marks = {
          "data-testid": `tile-${tile.id}`,
          "data-value": shown.value,
          "data-selected": tile.id === "requests" ? shown.value : undefined,
        };
        const link = isLinked && Boolean(shown.value) && (
          <a
            href={requestsHref({ ...filters, ...tile.search }, range)}
            data-testid={`requests-${tile.id}`}
            data-count={shown.unit === COUNT ? shown.value : undefined}
          >
            {tile.link}
          </a>
        );
        return (
          <div class="panel" key={tile.id}>
            <dt>{tile.name}</dt>
            {lastMinute ? (
              <>
                <dd title={`The minute until ${clock(Date.parse(lastMinute.until), true)}`}>
                  <strong data-testid={`minute-${tile.id}`}>
                    {tile.now(countsOf(lastMinute.traffic), lastMinute)}
                  </strong>{" "}
                  <span class="aside minute">last minute</span>
                </dd>
                <dd class="aside range" title={tile.detail}>
                  <span>
                    {rangeName}: {isBehind ? "counting…" : <span {...marks}>{write(shown)}</span>}
                    {!isBehind && tile.brief}
                  </span>{" "}
                  {link}
                </dd>
              </>
            ) : (
              <>
                <dd>
                  <strong {...marks}>{write(shown)}</strong>{" "}
                  {before && <Change {...compared(answer, shown, tile.of(before))} />}
                </dd>
                <dd class="aside" title={tile.detail}>
                  {tile.detail}
                </dd>
                {link && <dd class="to">{link}</dd>}
              </>
            )}
          </div>
        );
      })}
    </dl>
  );
}

function Change({ before, change }: { before: Figure; change: Figure }) {
  if (before.value === undefined) return null;
  return (
    <span class="delta" data-testid="before">
      was {write(before)}
      {change.value !== undefined && `, ${write(change)}`}
    </span>
  );
}

/** A step that is longer than this is not "now". */
const LONGEST_NOW = 60;

function requestsTile({ answer, total, last }: TilesProps): Tile {
  const isNow = last && last.to - last.from <= LONGEST_NOW;
  const detail = isNow
    ? `${rate(last.requests / (last.to - last.from))} now`
    : `${write(figure(RATE, answer.course.total?.requests_per_second ?? 0, total.certainty))} on average`;
  return {
    id: "requests",
    name: countsCalls(answer.question) ? "Calls" : "Requests",
    of: (c) => countOf(c),
    detail,
    // A part of a minute gives no rate.
    now: (c, minute) => (minute.partial ? exact(c.requests) : rate(minute.traffic.requests_per_second)),
    brief: "",
    search: {},
    link: "List requests",
  };
}

function unservedTile({ answer, total }: TilesProps, id: Kind, results: Kind[], name: string, link: string): Tile {
  const sum = (c: Counts): number => results.reduce((n, result) => n + c[result], 0);
  const share = (c: Counts): string => ratio(shareOf({ ...c, [id]: sum(c) }, id));
  const [top, ...others] = reasonsWith(answer.course.total?.reasons ?? [], results);
  const more = others.length > 0 ? ` +${others.length} more` : "";
  const hasAny = sum(total) > 0;
  return {
    id,
    name: (
      <>
        <span class={`swatch swatch-${id}`} />
        {name}
      </>
    ),
    of: (c) => countOf(c, ...results),
    detail: hasAny ? `${share(total)} · ${top?.text}${more}` : "none",
    now: share,
    brief: hasAny ? ` (${share(total)})` : "",
    search: withResults(answer.question, results),
    link,
  };
}

function latencyTile({ total }: TilesProps): Tile {
  const { latency } = total;
  const slowerFrom = latency?.p95_range?.min ?? latency?.p95_range?.max ?? latency?.p95 ?? 0;
  return {
    id: "p95",
    name: "Latency, p95",
    of: (c) => latencyOf(c.latency, "p95"),
    detail: `p50 ${quantile(latency, "p50")} · p99\u00a0${quantile(latency, "p99")}`,
    now: (c) => quantile(c.latency, "p95"),
    brief: "",
    search: { min: asDuration(slowerFrom) },
    link: "List slower",
  };
}
