// The busiest and the most rejected clients. Each links to its requests.

import type { ClientCount, ClientRanking } from "../api";
import { Pending } from "../components/act";
import type { Column } from "../components/column";
import { Unreachable } from "../components/logs";
import { Time } from "../components/marks";
import { Table } from "../components/table";
import { COUNT, figure, range, SHARE } from "../figure";
import { parseTime, plural } from "../format";
import { requestsHref } from "../links";
import { clientsPath, tracedClientsPath } from "../resources";
import { nodeHref, type Window } from "../routes";
import type { Scope } from "../search";
import { managerNow, type Store, useData, useNodeNames, useStore } from "../store";
import { NamePicker, useScope } from "../components/names";
import { Callers } from "../components/callers";

/** Clients are counted for so long. */
const COUNTED: Window = { kind: "live", seconds: 300 };

export function ClientsPage({ store }: { store: Store }) {
  const node = useStore(store, (s) => s.route.query.get("node") ?? "");
  const scope = useScope(store);
  const got = useData(store, clientsPath(node, scope));
  const traced = tracedClientsPath(node, scope, got.body);
  const nameOf = useNodeNames(store);
  const now = managerNow(store.state, Date.now());
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title">Top clients{node && <> of <a href={nodeHref(node)}>{nameOf(node)}</a></>}</h1>
          {got.body && <span class="aside">since <Time at={parseTime(got.body.since)} now={now} />; earlier counts are not kept</span>}
        </header>
        <NamePicker store={store} />
        <Unreachable managers={got.body?.unreachable} />
      </section>
      <Pending what="The clients" state={got.state} problem={got.problem} has={got.body !== undefined}>
        {traced && <Callers store={store} path={traced} hrefOf={(caller) => requestsHref({ ...scope, ...caller }, COUNTED)} />}
        {got.body && !traced && (
          <div class="halves">
            <Ranking name="Busiest" ranking={got.body.busiest} search={{ ...scope, node }} />
            <Ranking name="Most rejected" ranking={got.body.rejected} search={{ ...scope, node, kind: "rejected" }} />
          </div>
        )}
      </Pending>
    </>
  );
}

/** The row of a key leads to the requests of one address that used it. */
const nameOfClient = (c: ClientCount): string => (c.key ? `key ${c.key}` : c.address);

function Ranking({ name, ranking, search }: { name: string; ranking: ClientRanking; search: Scope }) {
  const columns: Column<ClientCount>[] = [
    { key: "address", label: "Client", sort: nameOfClient, cell: nameOfClient },
    { key: "count", label: "Requests", title: "an estimate is given as a range", figure: (c) => range(COUNT, c.count, c.count, c.count + (c.error ?? 0)) },
    { key: "share", label: "Share", figure: (c) => figure(SHARE, c.count / ranking.total, Boolean(c.error) && "at_least") },
  ];
  return (
    <section aria-label={name} data-testid={name}>
      <header class="bar"><h2>{name}</h2><span class="aside">of {plural(ranking.total, "request")}</span></header>
      <Table
        caption={`${name} clients`} columns={columns} rows={ranking.items ?? []} id={nameOfClient} testid={(c) => `client-row-${c.key ?? c.address}`}
        href={(c) => requestsHref({ ...search, client: c.address }, COUNTED)}
        empty={ranking.total > 0 ? "No single client stands out." : "None."}
      />
      {ranking.max_unlisted > 0 && <p class="aside below">No other client made more than {plural(ranking.max_unlisted, "request")}.</p>}
    </section>
  );
}
