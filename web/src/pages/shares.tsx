// How the rate limits of a group are divided among its nodes.

import type { NodeShare } from "../api";
import type { Column } from "../components/column";
import { Table } from "../components/table";
import { figure, RATE, SHARE } from "../figure";
import { sharesPath } from "../resources";
import { nodeHref } from "../routes";
import { type Store, useData } from "../store";

const limitName = (s: NodeShare): string => `${s.method} ${s.path}${s.backend ? `, backend ${s.backend}` : ""}`.trim();

const COLUMNS: readonly Column<NodeShare>[] = [
  { key: "endpoint", label: "Endpoint", sort: limitName, cell: limitName },
  { key: "limit", label: "Limit", title: "for the whole group", figure: (s) => figure(RATE, s.rate) },
  { key: "node", label: "Gateway", sort: (s) => s.name, cell: (s) => s.name },
  { key: "demand", label: "Demand", title: "including the requests that the limit refused", figure: (s) => figure(RATE, s.demand) },
  { key: "share", label: "Share", figure: (s) => figure(SHARE, s.fraction) },
  { key: "allows", label: "Allows", figure: (s) => figure(RATE, s.fraction * s.rate) },
];

/** Shows nothing for a group without such limits. */
export function Shares({ store, group }: { store: Store; group: string }) {
  const shares = useData(store, sharesPath(group)).body;
  if (!shares?.items?.length) return null;
  return (
    <section aria-labelledby="shares-title" data-testid="shares">
      <header class="bar">
        <h2 id="shares-title">Shares of the group's rate limits</h2>
        {shares.unreachable && <span class="aside">without the gateways of manager {shares.unreachable.join(", ")}, which does not respond</span>}
      </header>
      <Table
        caption="Shares" columns={COLUMNS} rows={shares.items} id={(s) => `${limitName(s)} ${s.node}`} testid={(s) => `share-row-${s.name}`}
        href={(s) => nodeHref(s.node)} brief empty=""
      />
    </section>
  );
}
