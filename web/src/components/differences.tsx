// What is different in the time that is selected on a chart.

import { useEffect, useRef } from "preact/hooks";
import { mayReadRequests } from "../access";
import type { TrafficDifference } from "../api";
import { asDuration, between, exact, seconds, span } from "../format";
import { requestsHref, SAME_TIME, trafficHref } from "../links";
import { countsCalls, differencesPath, type Question, withResults } from "../question";
import { type Fixed, lengthOf, withKey, withWindow } from "../routes";
import { ALL_SERVICES, type Search } from "../search";
import { type Store, useData, useNaming, useStore } from "../store";
import { narrowed } from "../terms";
import { type Dimension, valueOf } from "../traffic";
import { Pending } from "./act";

function headline({ what, count, expected, slower_than }: TrafficDifference, noun: string): string {
  const amount = `${exact(Math.abs(count - expected))} ${count > expected ? "more" : "fewer"}`;
  if (what === "client_error") return `${amount} client errors`;
  return `${amount} ${what === "requests" ? noun : what === "slow" ? `slower than ${seconds(slower_than)}` : what}`;
}

export function Differences({ store, question, selected }: { store: Store; question: Question; selected: Fixed }) {
  const got = useData(store, differencesPath(question, selected));
  const query = useStore(store, (s) => s.route.query);
  const naming = useNaming(store);
  const panel = useRef<HTMLElement>(null);
  useEffect(() => void panel.current?.scrollIntoView({ block: "nearest" }), [selected.from, selected.to, got.state]);
  const requests = (d: TrafficDifference | undefined, filter: Search = {}) => {
    const search = d?.slower_than ? { min: asDuration(d.slower_than) } : d && d.what !== "requests" ? withResults(question, [d.what]) : {};
    return mayReadRequests(store.state.me) && <a class="aside linkish" href={requestsHref({ ...narrowed(question.filters, filter), ...search }, selected)}>requests</a>;
  };
  return (
    <section class="panel differences" aria-labelledby="differences-title" data-testid="differences" ref={panel}>
      <header class="bar">
        <h2 id="differences-title">What is different in {between(selected.from * 1000, selected.to * 1000, Date.now())}</h2>
        <span class="aside">against the {span(lengthOf(selected) * 1000)} before; bars show each value's part of the change</span>
        <span class="apart" data-sets-window>
          {Object.keys(question.filters).length > 0 && <a class="button" href={trafficHref({ ...ALL_SERVICES, select: `${selected.from}-${selected.to}` }, question.window)} data-testid="unfiltered">Look in all traffic</a>}
          <a class="button" href={location.pathname + withWindow(query, selected)} data-testid="zoom">Zoom in</a>
          <a class="button" href={location.pathname + withKey(query, "select", "")}>Close</a>
        </span>
      </header>
      <Pending what="The differences" state={got.state} problem={got.problem} has={got.body !== undefined}>
        {got.body?.items?.length === 0 && <p class="calm">Nothing differs by more than chance. To explain a change, select from its start. {requests(undefined)}</p>}
        <div class="parts">
          {got.body?.items?.map((d) => (
            <div key={d.what} data-testid={`difference-${d.what}`}>
              <h3>{headline(d, countsCalls(question) ? "calls" : "requests")} <span class="aside">{exact(d.expected)} → {exact(d.count)}</span> {requests(d)}</h3>
              {!d.values?.length && <p class="calm">They are spread like the rest of this traffic.</p>}
              <ul class="shares">
                {d.values?.map((v) => {
                  const { id, name, filter } = valueOf(v.row, v.by as Dimension, naming);
                  return (
                    <li key={v.by + id} data-by={v.by} title={`${exact(v.expected)} → ${exact(v.count)}`}>
                      <span class="aside">{v.by}</span>
                      <a href={trafficHref({ ...narrowed(question.filters, filter), select: query.get("select") ?? "" }, SAME_TIME)}><bdi>{name}</bdi></a>
                      <span class="share" aria-hidden="true"><span class={`swatch-${d.what}`} style={{ width: `${100 * v.share}%` }} /></span>
                      <span class="num">{Math.round(100 * v.share)}&nbsp;%</span>
                      {requests(d, filter)}
                    </li>
                  );
                })}
              </ul>
            </div>
          ))}
        </div>
      </Pending>
    </section>
  );
}
