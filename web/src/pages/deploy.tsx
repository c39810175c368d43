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
import { between, exact, NONE, parseTime, plural } from "../format";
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
            <bdi>{d.service}</bdi>: <bdi>{changeOf(d)}</bdi>
          </h1>
          <a href={trafficHref({ group: d.group ?? "" }, aroundDeploy(d))}>Traffic around it</a>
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
          {d.group && <Fact name="Group">{d.group}</Fact>}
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

/** A column with one figure before and after. */
function compared(
  label: string,
  of: (t: DeployTraffic) => number | undefined,
  format: (n: number, t: DeployTraffic) => string,
): Column<DeployEndpoint> {
  const text = (t: DeployTraffic): string => {
    const n = of(t);
    return n === undefined ? NONE : format(n, t);
  };
  return {
    key: label,
    label,
    num: true,
    sort: (e) => of(e.after),
    cell: (e) => (
      <span>
        <span class="aside">{text(e.before)} →</span> {text(e.after)}
      </span>
    ),
  };
}

const COLUMNS: Column<DeployEndpoint>[] = [
  { key: "endpoint", label: "Endpoint", sort: (e) => e.endpoint, cell: (e) => e.endpoint },
  compared("Requests", (t) => t.requests, exact),
  compared("Failed", (t) => t.failed, exact),
  compared("4xx", (t) => t.rejected, exact),
  compared(
    "Median",
    (t) => t.latency?.p50,
    (_, t) => quantile(t.latency, "p50"),
  ),
  compared(
    "p95",
    (t) => t.latency?.p95,
    (_, t) => quantile(t.latency, "p95"),
  ),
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
        columns={COLUMNS}
        rows={seen.endpoints ?? []}
        id={(e) => e.endpoint}
        testid={(e) => `endpoint-row-${e.endpoint}`}
        href={(e) => trafficHref({ group: d.group ?? "", ...endpointParams(e.endpoint) }, aroundDeploy(d))}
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
