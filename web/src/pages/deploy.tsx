// One deploy: its verdict, its endpoints before and after, and example requests.

import { mayReadRequests } from "../access";
import { dismissDeploy } from "../actions";
import type { Deploy, DeployEndpoint, DeployFinding, DeploySeen, DeployTraffic } from "../api";
import { Act, Pending, Progress } from "../components/act";
import { useChoices } from "../components/choices";
import { type Column, exportOnly } from "../components/column";
import { DeployVerdict } from "../components/deploys";
import { ExampleRequest } from "../components/examplerequest";
import { Fact, Facts, Gone } from "../components/facts";
import { Time } from "../components/marks";
import { useScope } from "../components/names";
import { Table } from "../components/table";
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
import { COUNT, figure, type Figure, latencyOf, RATE, SHARE, unknown } from "../figure";
import { between, parseTime, plural } from "../format";
import { requestsHref, SAME_TIME, trafficHref, viewHref } from "../links";
import { scopeOfGroups } from "../members";
import { managerNow, type Store, useData, useStore } from "../store";
import { BackendDeployReport } from "./backenddeploy";

export function DeployPage({ store, id }: { store: Store; id: string }) {
  const got = useData(store, deployPath(id));
  if (got.status === 404) return <Gone what="deploy" id={id} loading={false} href="/deploys" all="All deploys" />;
  const d = got.body;
  const now = managerNow(store.state, Date.now());
  return (
    <Pending what="The deploy" state={got.state} problem={got.problem} has={d !== undefined}>
      {d?.of_backend && <BackendDeployReport store={store} d={d} of={d.of_backend} now={now} />}
      {d && !d.of_backend && <Report store={store} d={d} now={now} />}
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
              <a href={viewHref("deploys", useScope(store), SAME_TIME)}>Deploys</a> /{" "}
            </span>
            <bdi>{d.display_name ?? d.service}</bdi>: <bdi>{changeOf(d)}</bdi>
          </h1>
          <a href={trafficHref(scopeOfGroups([d.group]), aroundDeploy(d))}>Traffic around it</a>
        </header>
        <p class="cause" data-testid="verdict">
          <DeployVerdict d={d} /> {d.reason}
        </p>
        {d.follow_up && (
          <p data-testid="follow-up">
            At the other endpoints{d.follow_up.result ? "" : ", so far"}: {d.follow_up.reason}
          </p>
        )}
        <Aftermath store={store} d={d} now={now} />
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

/** What has become of a failed deploy. */
function Aftermath({ store, d, now }: Props) {
  if (!d.aftermath) return null;
  const { state, text, since } = d.aftermath;
  const dismiss = dismissDeploy(d);
  if (state !== "bad") {
    return (
      <p data-testid="aftermath">
        <Time at={parseTime(since)} now={now} />: {text}
      </p>
    );
  }
  return (
    <div class="actions" data-testid="aftermath">
      <span>{text}</span>
      <Act
        store={store}
        action={dismiss}
        label="Dismiss"
        title="Dismiss the warning about this deploy?"
        effect={<p>The overview no longer calls it a bad deploy. Its verdict stays, and so do its incidents.</p>}
        testid="dismiss"
      />
      <Progress store={store} of={dismiss.key} done={() => ""} />
    </div>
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

const shareOf = (count: number, { requests }: DeployTraffic): Figure =>
  figure(SHARE, requests > 0 ? Math.min(1, count / requests) : undefined);

/** The times before and after differ in length, so only an export has the counts. */
const MEASURES: { label: string; of: (s: Side) => Figure; hidden?: true }[] = [
  { label: "Requests", of: (s) => (s.seconds > 0 ? figure(RATE, s.traffic.requests / s.seconds) : unknown(RATE)) },
  { label: "Failed", of: (s) => shareOf(s.traffic.failed, s.traffic) },
  { label: "4xx", of: (s) => shareOf(s.traffic.rejected, s.traffic) },
  { label: "Median", of: (s) => latencyOf(s.traffic.latency, "p50") },
  { label: "p95", of: (s) => latencyOf(s.traffic.latency, "p95") },
  { label: "Count of requests", of: (s) => figure(COUNT, s.traffic.requests), hidden: true },
  { label: "Count of failed", of: (s) => figure(COUNT, s.traffic.failed), hidden: true },
  { label: "Count of 4xx", of: (s) => figure(COUNT, s.traffic.rejected), hidden: true },
];

const secondsBetween = (since = "", until = ""): number => (Date.parse(until) - Date.parse(since)) / 1000;

function columnsOf(d: Deploy, seen: DeploySeen): Column<DeployEndpoint>[] {
  const seconds = {
    before: seen.before_seconds ?? secondsBetween(seen.before_since, seen.before_until),
    after: seen.after_seconds ?? secondsBetween(seen.after_since, seen.after_until),
  };
  const figures = MEASURES.flatMap(({ label, of, hidden = false }) =>
    (["before", "after"] as const).map((side): Column<DeployEndpoint> => ({
      key: `${label}-${side}`,
      label: `${label} ${side}`,
      hidden,
      figure: (e) => of({ traffic: e[side], seconds: seconds[side] }),
      ...(side === "before" && { dress: (text: string) => <span class="aside">{text}</span> }),
    })),
  );
  const about = {
    Service: d.display_name ?? d.service,
    Change: changeOf(d),
    "Start of before": seen.before_since,
    "End of before": seen.before_until,
    "Start of after": seen.after_since,
    "End of after": seen.after_until,
  };
  return [
    { key: "endpoint", label: "Endpoint", sort: (e) => e.endpoint, cell: (e) => e.endpoint },
    ...figures,
    ...Object.entries(about).map(([label, text]) => exportOnly<DeployEndpoint>(label, label, () => text ?? "")),
  ];
}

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
        columns={columnsOf(d, seen)}
        rows={seen.endpoints ?? []}
        id={(e) => e.endpoint}
        testid={(e) => `endpoint-row-${e.endpoint}`}
        href={(e) => trafficHref({ ...scopeOfGroups([d.group]), ...endpointParams(e.endpoint) }, aroundDeploy(d))}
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
              <ExampleRequest key={r.time + r.span_id} r={r} time={judgedWindow(d)} now={now} />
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
