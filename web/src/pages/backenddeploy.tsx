// One deploy of a backend: what is known of it, and its traffic before and after. It has no verdict.

import type { BackendDeploy, BackendDeploySide, Deploy } from "../api";
import type { Column } from "../components/column";
import { Fact, Facts } from "../components/facts";
import { Time } from "../components/marks";
import { useScope } from "../components/names";
import { Table } from "../components/table";
import { changeOf } from "../deploys";
import { COUNT, figure, latencyOf, SHARE } from "../figure";
import { between, parseTime, plural } from "../format";
import { type Selection, SAME_TIME, trafficHref, viewHref } from "../links";
import { scopeOfGroups } from "../members";
import { fixed } from "../routes";
import type { Store } from "../store";
import { searchFrom } from "../terms";

/** The manager compares up to so many seconds on each side. */
const COMPARED_FOR = 600;

const TRACES: Record<string, string> = {
  seen: "have shown this version",
  awaited: "have not shown this version yet",
  missing: "have not shown this version, and another has gone on serving",
};

interface Row extends BackendDeploySide {
  name: string;
}

function columnsOf(of: string | undefined, now: number): Column<Row>[] {
  const shareOf = (count: number, r: Row) =>
    figure(SHARE, r.requests > 0 ? Math.min(1, count / r.requests) : undefined, r.certainty && "about");
  const range = (r: Row): string => between(Date.parse(r.since), Date.parse(r.until), now);
  return [
    { key: "side", label: "Side", sort: (r) => r.since, cell: (r) => r.name },
    { key: "time", label: "Time", sort: (r) => r.since, cell: range, raw: (r) => `${r.since}/${r.until}` },
    {
      key: "count",
      label: of === "calls" ? "Calls" : "Requests",
      figure: (r) => figure(COUNT, r.requests, r.certainty),
    },
    { key: "failed", label: "Failed", figure: (r) => shareOf(r.failed, r) },
    { key: "rejected", label: "4xx", figure: (r) => shareOf(r.rejected, r) },
    { key: "p50", label: "Median", figure: (r) => latencyOf(r.latency, "p50") },
    { key: "p95", label: "p95", figure: (r) => latencyOf(r.latency, "p95") },
  ];
}

/** Selects the endpoints that call the backend, or all of its service if they are not all known. */
function selectionOf({ group, endpoints = [], more_endpoints: more }: BackendDeploy): Selection {
  const routes = more ? {} : searchFrom(endpoints.map((value) => ({ key: "route", value })));
  return { ...routes, ...scopeOfGroups([group]) } as Selection;
}

/** The manager takes only such links. This also holds for a state that somebody has edited. */
const isWebLink = (link: string): boolean => /^https?:\/\//i.test(link);

export function BackendDeployReport({
  store,
  d,
  of,
  now,
}: {
  store: Store;
  d: Deploy;
  of: BackendDeploy;
  now: number;
}) {
  const { traffic, link = "" } = of;
  const started = Math.floor(Date.parse(of.started) / 1000);
  const around = fixed(started - COMPARED_FOR, Math.min(started + COMPARED_FOR, Math.ceil(now / 1000)));
  const rows: Row[] = [
    ...(traffic?.before ? [{ ...traffic.before, name: "Before" }] : []),
    ...(traffic?.after ? [{ ...traffic.after, name: "After" }] : []),
  ];
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">
            <span class="crumb">
              <a href={viewHref("deploys", useScope(store), SAME_TIME)}>Deploys</a> /{" "}
            </span>
            <bdi>{changeOf(d)}</bdi>
          </h1>
          <a href={trafficHref(selectionOf(of), around)}>Traffic around it</a>
        </header>
        <p class="cause" data-testid="seen">
          {traffic?.text}
        </p>
        <Facts>
          <Fact name="Service">
            <bdi>{d.display_name}</bdi>
          </Fact>
          <Fact name="Started">
            <Time at={parseTime(of.started)} now={now} exact />
          </Fact>
          <Fact name="Source">{of.recorded_by ? <bdi>recorded by {of.recorded_by}</bdi> : "its traces"}</Fact>
          {of.traces && <Fact name="Traces">{TRACES[of.traces]}</Fact>}
          {isWebLink(link) && (
            <Fact name="Link">
              <a href={link} target="_blank" rel="noopener noreferrer">
                {link.split("/")[2]}
              </a>
            </Fact>
          )}
          {of.hosts && <Fact name="Hosts">{of.hosts.join(", ")}</Fact>}
          <Fact name="Endpoints">
            {of.endpoints?.join(", ") ?? "none is known"}
            {of.more_endpoints && ` and ${plural(of.more_endpoints, "other")}`}
          </Fact>
        </Facts>
      </section>
      <section aria-labelledby="sides-title">
        <header class="bar">
          <h2 id="sides-title">Before and after</h2>
          <span class="aside">The deploy of a backend gets no verdict.</span>
        </header>
        <Table
          caption="The backend before and after"
          columns={columnsOf(traffic?.of, now)}
          rows={rows}
          id={(r) => r.name}
          testid={(r) => `side-row-${r.name}`}
          empty="There are no counts to compare."
        />
      </section>
    </>
  );
}
