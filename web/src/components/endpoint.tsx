// The card of one endpoint: where its time goes, its form, and the revisions that changed it.

import { Fragment } from "preact";
import { useState } from "preact/hooks";
import type { EndpointChange, Group } from "../api";
import { NONE, parseTime, seconds } from "../format";
import type { Question } from "../question";
import { changesPath, groupsOfEndpoint, revisionsPath, splitPath, takesForms } from "../resources";
import { diffHref, editEndpointHref, editHref } from "../routes";
import type { Search } from "../search";
import { managerNow, type Store, useData, useStore } from "../store";
import { singles } from "../terms";
import { Pending } from "./act";
import type { Column } from "./column";
import { MarkButtons } from "./markbuttons";
import { Time } from "./marks";
import { Table } from "./table";

export function EndpointCard({ store, question }: { store: Store; question: Question }) {
  const groups = groupsOfEndpoint(question, store.state.me, useStore(store, (s) => s.data));
  const split = useData(store, splitPath(question)).body?.rows?.[0]?.split;
  const [open, setOpen] = useState(false);
  const e = singles(question.filters);
  return (
    <div class="panel card">
      <strong>{e.method} {e.route}</strong>
      {split && <span class="aside" data-testid="split">On average, its requests spend {seconds(split.gateway)} in the gateway and {seconds(split.backends)} in backends.</span>}
      <span class="apart">
        {groups.length > 0 && <button type="button" class="button" aria-expanded={open} onClick={() => setOpen(!open)} data-testid="show-changes">Revisions that changed it</button>}
        {groups.map((g) => <EditLink key={g.name} store={store} group={g} e={e} named={groups.length > 1} />)}
        <MarkButtons store={store} routes={[`${e.method ?? ""} ${e.route}`.trim()]} />
      </span>
      {open && groups.map((g) => <Changes key={g.name} store={store} group={g.name} e={e} />)}
    </div>
  );
}

function EditLink({ store, group, e, named }: { store: Store; group: Group; e: { method?: string; route?: string }; named: boolean }) {
  const form = takesForms(useData(store, revisionsPath(group.name)).body, group.current);
  const href = form ? editEndpointHref(group.name, { method: e.method ?? "", path: e.route ?? "" }) : editHref(group.name);
  return <a class="button" href={href} data-testid="edit-endpoint">{group.git ? "Configuration" : "Edit"}{named && ` in ${group.name}`}</a>;
}

/** Fields that a row names; the diff has the others. */
const MOST_FIELDS = 3;

function Fields({ change: { change, fields = [] } }: { change: EndpointChange }) {
  if (change !== "changed") return <>{change}</>;
  return (
    <>
      {fields.slice(0, MOST_FIELDS).map((f, i) => (
        <Fragment key={f.path}>
          {i > 0 && <br />}<code>{f.path}</code> {f.before && <del class="message">{f.before}</del>} {f.after && <ins class="message">{f.after}</ins>}
        </Fragment>
      ))}
      {fields.length > MOST_FIELDS && ` and ${fields.length - MOST_FIELDS} more`}
    </>
  );
}

function Changes({ store, group, e }: { store: Store; group: string; e: Search }) {
  const got = useData(store, changesPath(group, e));
  const revisions = useData(store, revisionsPath(group)).body?.items;
  const now = managerNow(store.state, Date.now());
  const href = ({ revision }: EndpointChange): string => {
    const parent = revisions?.find((r) => r.number === revision)?.parent;
    return parent ? diffHref(group, parent, revision) : `${editHref(group)}?revision=${revision}`;
  };
  const columns: Column<EndpointChange>[] = [
    { key: "revision", label: "Revision", sort: (c) => c.revision, cell: (c) => c.revision },
    { key: "created", label: "Created", sort: (c) => parseTime(c.created), cell: (c) => <Time at={parseTime(c.created)} now={now} /> },
    { key: "author", label: "By", sort: (c) => c.author, cell: (c) => c.author || NONE },
    { key: "message", label: "Message", sort: (c) => c.message, cell: (c) => <span class="message" title={c.message}>{c.message || NONE}</span> },
    { key: "change", label: "Change", wrap: true, sort: (c) => c.change, cell: (c) => <Fields change={c} /> },
  ];
  return (
    <section aria-label={`Revisions of ${group} that changed it`} data-testid="changes">
      <header class="bar">
        <h2>Revisions that changed it</h2>
        <span class="aside">in group {group}{got.body?.oldest ? `, back to revision ${got.body.oldest}` : ""}</span>
      </header>
      <Pending what="The revisions" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Revisions" columns={columns} rows={got.body?.items ?? []} id={(c) => String(c.revision)} testid={(c) => `change-row-${c.revision}`}
          href={href} empty="No revision has changed this endpoint."
        />
      </Pending>
    </section>
  );
}
