// One deploy: its verdict, its endpoints before and after, and example requests.

import { mayReadRequests } from "../access";
import type { Deploy, DeployEndpoint, DeployFinding, DeploySeen, DeployTraffic } from "../api";
import { Pending } from "../components/act";
import { useChoices } from "../components/choices";
import { DeployVerdict } from "../components/deploys";
import { ExampleRequest } from "../components/examplerequest";
import { Fact, Facts, Gone } from "../components/facts";
import { Time } from "../components/marks";
import { type Column, Table } from "../components/table";
import {
  aroundDeploy,
  changeOf,
  deployPath,
  endpointParams,
  exampleParams,
  examplesPath,
  findingWords,
  judgedWindow,
} from "../deploys";
import { between, exact, NONE, parseTime, plural, rate, ratio } from "../format";
import { groupValue } from "../members";
import { quantile } from "../latency";
import { requestsHref, trafficHref } from "../routes";
import { managerNow, type Store, useData, useStore } from "../store";

export function DeployPage({ store, id }: { store: Store; id: string }) {
  const got = useData(store, deployPath(id));
  if (got.status === 404) return <Gone what="deploy" id={id} loading={false} href="/deploys" all="All deploys" />;
  return (
    <Pending what="The deploy" state={got.state} problem={got.problem} has={got.body !== undefined}>
      {got.body && <Report store={store} d={got.body} now={managerNow(store.state, Date.now())} />}
    </Pending>
  );
}

interface Props {
  store: Store;
  d: Deploy;
  now: number;
}

function Report({ store, d, now }: Props) {
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">
            <span class="crumb">
              <a href="/deploys">Deploys</a> /{" "}
            </span>
            <bdi>{d.display_name ?? d.service}</bdi>: <bdi>{changeOf(d)}</bdi>
          </h1>
          <a href={trafficHref({ group: groupValue(d.group) }, aroundDeploy(d))}>Traffic around it</a>
        </header>
        <p class="cause" data-testid="verdict">
          <DeployVerdict d={d} /> {d.reason}
        </p>
        {d.follow_up && (
          <p data-testid="follow-up">
            At the other endpoints{d.follow_up.result ? "" : ", so far"}: {d.follow_up.reason}
          </p>
        )}
        {d.seen && <p data-testid="seen">{d.seen.text}</p>}
        <Facts>
          <Fact name="Started">
            <Time at={parseTime(d.started)} now={now} exact />
          </Fact>
          {d.renewed && (
            <Fact name="Processes replaced again">
              <Time at={parseTime(d.renewed)} now={now} exact />
            </Fact>
          )}
          <Fact name="Judged">
            <Time at={parseTime(d.decided)} now={now} exact />
          </Fact>
        </Facts>
      </section>
      <Findings title="Harm" list={d.harm} />
      <Findings title="Harm found after the verdict" list={d.follow_up?.harm} />
      <Findings title="Check that these are still protected" list={d.notices} />
      {d.excused ? (
        <Findings title="Not counted against the deploy" list={d.excused} />
      ) : (
        <Findings title="Not blamed, because the old processes had it too" list={d.shared} />
      )}
      {d.more_excused && <p class="aside below">{plural(d.more_excused, "more finding")} had fewer bad requests.</p>}
      {d.seen ? (
        <Endpoints store={store} d={d} seen={d.seen} now={now} />
      ) : (
        <p class="aside">
          {d.result ? "This verdict is older than the record of endpoints." : "The endpoints follow with the verdict."}
        </p>
      )}
      <Examples store={store} d={d} now={now} />
    </>
  );
}

function Findings({ title, list }: { title: string; list: readonly DeployFinding[] | undefined }) {
  if (!list) return null;
  return (
    <section aria-label={title}>
      <header class="bar">
        <h2>{title}</h2>
      </header>
      <ol class="panel part">
        {list.map((f) => (
          <li key={f.endpoint + f.what} data-testid="finding">
            <span>
              <strong>{f.endpoint ?? "The gateway"}</strong> {findingWords(f)}
              {f.why && <span class="aside">, which does not count because {f.why}</span>}
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

/** One side of the comparison: the traffic of an endpoint, and the seconds in which it was seen. */
interface Side {
  traffic: DeployTraffic;
  seconds: number;
}

interface Figure {
  label: string;
  value: (s: Side) => number | undefined;
  text: (value: number, s: Side) => string;
  /** The count behind a rate or a share. It is shown on hover, and exported. */
  count?: (t: DeployTraffic) => number;
}

const shareOf = (count: number, { requests }: DeployTraffic): number | undefined =>
  requests > 0 ? Math.min(1, count / requests) : undefined;

/** The times before and after differ in length, so counts could not be compared. */
const FIGURES: Figure[] = [
  {
    label: "Requests",
    value: (s) => (s.seconds > 0 ? s.traffic.requests / s.seconds : undefined),
    text: rate,
    count: (t) => t.requests,
  },
  { label: "Failed", value: (s) => shareOf(s.traffic.failed, s.traffic), text: ratio, count: (t) => t.failed },
  { label: "4xx", value: (s) => shareOf(s.traffic.rejected, s.traffic), text: ratio, count: (t) => t.rejected },
  { label: "Median", value: (s) => s.traffic.latency?.p50, text: (_, s) => quantile(s.traffic.latency, "p50") },
  { label: "p95", value: (s) => s.traffic.latency?.p95, text: (_, s) => quantile(s.traffic.latency, "p95") },
];

const secondsBetween = (since = "", until = ""): number => (Date.parse(until) - Date.parse(since)) / 1000;

/** A column with one figure before and after. */
function compared(seen: DeploySeen, { label, value, text, count }: Figure): Column<DeployEndpoint> {
  const before = (e: DeployEndpoint): Side => ({
    traffic: e.before,
    seconds: secondsBetween(seen.before_since, seen.before_until),
  });
  const after = (e: DeployEndpoint): Side => ({
    traffic: e.after,
    seconds: secondsBetween(seen.after_since, seen.after_until),
  });
  const write = (s: Side): string => {
    const n = value(s);
    return n === undefined ? NONE : text(n, s);
  };
  const counts = (e: DeployEndpoint) => count && `${exact(count(e.before))} → ${exact(count(e.after))}`;
  return {
    key: label,
    label,
    num: true,
    sort: (e) => value(after(e)),
    raw: counts,
    cell: (e) => (
      <span title={count && `Counts: ${counts(e)}`}>
        <span class="aside">{write(before(e))} →</span> {write(after(e))}
      </span>
    ),
  };
}

const columnsOf = (seen: DeploySeen): Column<DeployEndpoint>[] => [
  { key: "endpoint", label: "Endpoint", sort: (e) => e.endpoint, cell: (e) => e.endpoint },
  ...FIGURES.map((figure) => compared(seen, figure)),
];

function Endpoints({ store, d, seen, now }: Props & { seen: DeploySeen }) {
  const range = (since?: string, until?: string): string =>
    since && until ? between(Date.parse(since), Date.parse(until), now) : "no data";
  return (
    <section aria-labelledby="endpoints-title">
      <header class="bar">
        <h2 id="endpoints-title">Endpoints</h2>
        <span class="aside">
          before ({range(seen.before_since, seen.before_until)}) → after ({range(seen.after_since, seen.after_until)})
        </span>
      </header>
      <Table
        {...useChoices(store, false)}
        caption="Endpoints before and after"
        columns={columnsOf(seen)}
        rows={seen.endpoints ?? []}
        id={(e) => e.endpoint}
        testid={(e) => `endpoint-row-${e.endpoint}`}
        href={(e) => trafficHref({ group: groupValue(d.group), ...endpointParams(e.endpoint) }, aroundDeploy(d))}
        empty="No endpoint had a request."
      />
      {seen.more_endpoints && (
        <p class="aside below">
          The verdict saw {plural(seen.more_endpoints, "more endpoint")}, which had fewer requests.
        </p>
      )}
    </section>
  );
}

function Examples({ store, d, now }: Props) {
  const isAllowed = useStore(store, (s) => mayReadRequests(s.me));
  const got = useData(store, examplesPath(d));
  const requests = got.body?.items ?? [];
  return (
    <section aria-labelledby="examples-title">
      <header class="bar">
        <h2 id="examples-title">Example requests</h2>
        {isAllowed && <a href={requestsHref(exampleParams(d), judgedWindow(d))}>All such requests</a>}
      </header>
      {isAllowed ? (
        <Pending what="The requests" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <ol class={requests.length > 0 ? "panel part timed" : "panel part"}>
            {requests.map((r) => (
              <ExampleRequest key={r.time + r.span_id} r={r} now={now} />
            ))}
            {requests.length === 0 && (
              <li class="aside">None is stored. The gateways sent no trace of one, or it has expired.</li>
            )}
          </ol>
        </Pending>
      ) : (
        <p class="aside">They need the role operator or the right traces:read.</p>
      )}
    </section>
  );
}
