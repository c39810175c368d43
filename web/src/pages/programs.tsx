// The client programs of some traced requests, and how each has fared.

import type { ProgramList, ProgramRow } from "../api";
import { Pending } from "../components/act";
import { Choice } from "../components/choices";
import type { Column } from "../components/column";
import { Time } from "../components/marks";
import { Notices } from "../components/notices";
import { Table } from "../components/table";
import { COUNT, figure, SHARE, unknown } from "../figure";
import { exact, NONE, parseTime } from "../format";
import { programsPath } from "../resources";
import { withKeys } from "../routes";
import { managerNow, type Store, useData, useStore } from "../store";

const GROUPINGS = { version: "Version", program: "Program", platform: "Platform" };

export function Programs({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  const got = useData(store, programsPath(route));
  const list = got.body;
  const rows = list?.items ?? [];
  return (
    <Pending what="The programs" state={got.state} problem={got.problem} has={list !== undefined}>
      <Notices store={store} notices={list?.notices} />
      {list?.warnings?.map((text) => (
        <p key={text} class="note">
          {text}
        </p>
      ))}
      {list && (
        <section aria-label="Client programs">
          <header class="bar">
            <h2>Client programs</h2>
            <Choice store={store} label="Group by" name="by" chosen={list.by} options={GROUPINGS} />
          </header>
          <p data-testid="coverage">{list.coverage}</p>
          <Table
            caption="Client programs"
            columns={columnsOf(list, managerNow(store.state, Date.now()))}
            rows={rows}
            id={(p) => p.name}
            testid={(p) => `program-row-${p.name}`}
            href={(p) => withKeys(route.query, { program: p.name, show: "", by: "" })}
            empty="None."
            brief
          />
          {rows.length < list.count && (
            <p class="aside below">
              The list and its export end at {exact(rows.length)} of {exact(list.count)} rows. A filter such as{" "}
              <code>program:Android</code> shows the others.
            </p>
          )}
        </section>
      )}
    </Pending>
  );
}

function columnsOf(list: ProgramList, now: number): Column<ProgramRow>[] {
  const share = (part: number | undefined) =>
    part === undefined ? unknown(SHARE) : figure(SHARE, part, list.certainty);
  return [
    { key: "name", label: "Program", wrap: true, sort: (p) => p.name, cell: (p) => <bdi>{p.name}</bdi> },
    { key: "share", label: "Share", title: "Its part of the requests of all programs", figure: (p) => share(p.share) },
    {
      key: "not-served",
      label: "Not served",
      title: "The part of its requests that was not served in full",
      figure: (p) => share(p.not_served_share),
    },
    { key: "traced", label: "Traced", figure: (p) => figure(COUNT, p.traced) },
    { key: "traced-not-served", label: "Traced, not served", figure: (p) => figure(COUNT, p.not_served) },
    { key: "traced-slow", label: "Traced, slow", figure: (p) => figure(COUNT, p.slow) },
    {
      key: "last-harmed",
      label: "Last harmed",
      title: "Its newest traced request that was slow or not served in full",
      sort: (p) => parseTime(p.last_harmed),
      cell: (p) => (p.last_harmed ? <Time at={parseTime(p.last_harmed)} now={now} exact /> : NONE),
    },
    {
      key: "served-since",
      label: "Served since",
      title: "Its traced requests after that one",
      figure: (p) => figure(COUNT, p.served_since),
    },
  ];
}
