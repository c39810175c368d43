// The filters of Traffic and Requests: a chip for each, and one box that adds any.

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { navigate } from "../navigate";
import { namesNeed } from "../resources";
import { withKeys, withSameWindow } from "../routes";
import { addToSearch, byID, classRows, type Condition, CONDITIONS, isFilter, type Name, type Search, suggest } from "../search";
import { type Store, useData, useNodeNames, useStore } from "../store";

/** The names that the box knows. */
function useNames(store: Store): Name[] {
  const overview = useStore(store, (s) => s.overview);
  const stored = useData(store, namesNeed(store.state.me).path).body;
  return useMemo(() => [
    ...(stored ?? []),
    ...(overview?.backends ?? []).map((b) => ({ kind: "backend", name: b.id, search: { backend: b.id } })),
    ...(overview?.nodes ?? []).map((n) => ({ kind: "node", name: n.name || n.id, search: { node: n.id } })),
    ...[...new Set(overview?.nodes?.map((n) => n.group))].filter(Boolean).map((group) => ({ kind: "group", name: group, search: { group } })),
  ], [overview, stored]);
}

export function Filters({ store, search, hint, children }: { store: Store; search: Search; hint: string; children?: ComponentChildren }) {
  const { page, query } = useStore(store, (s) => s.route);
  const [text, setText] = useState("");
  const [names, nodeName] = [useNames(store), useNodeNames(store)];
  const found = suggest(text, names, page === "traffic");
  const add = (more: Search): void => {
    // Each view hands on what only another can search for.
    const path = more.service || more.operation || more.tags ? "/traces" : byID(more) || (page === "traffic" && !isFilter(more)) ? "/requests" : location.pathname;
    const rows = page === "traffic" && classRows(more);
    navigate(store, rows ? withKeys(query, rows) : withSameWindow(path + withKeys(query, addToSearch(more, search)), store.state.route));
    setText("");
  };
  const submit = (e: SubmitEvent): void => {
    e.preventDefault();
    if (found[0]) add(found[0].search);
    else store.readAgain();
  };
  const move = (e: KeyboardEvent): void => {
    if (e.key === "Escape") setText("");
    if (e.key !== "ArrowDown" && e.key !== "ArrowUp") return;
    e.preventDefault();
    const stops = [...(e.currentTarget as Element).querySelectorAll<HTMLElement>("input, li button")];
    stops[stops.indexOf(e.target as HTMLElement) + (e.key === "ArrowDown" ? 1 : -1)]?.focus();
  };
  const nameOf = (key: Condition, value: string): string =>
    key === "node" ? nodeName(value) : key === "route" ? `${search.method ?? ""} ${value}` : key === "reason" ? (names.find((n) => n.search.reason === value)?.name ?? value) : value === "true" ? "" : value;
  const chips = (Object.entries(search) as [Condition, string][]).filter(([key]) => !(key === "method" && search.route));
  return (
    <div class="filters">
      <form role="search" onSubmit={submit} onKeyDown={move}>
        {chips.map(([key, value]) => (
          <button
            key={key} type="button" class="chip" title="Remove this filter" data-testid={`filter-${key}`}
            onClick={() => navigate(store, withKeys(query, { [key]: "", ...(key === "route" ? { method: "" } : {}) }))}
          >
            <span class="sr">Remove </span>{CONDITIONS[key]} <strong><bdi>{nameOf(key, value)}</bdi></strong> <span aria-hidden="true">×</span>
          </button>
        ))}
        <input value={text} onInput={(e) => setText(e.currentTarget.value)} aria-label={hint} placeholder={hint} spellcheck={false} autocomplete="off" data-testid="search" />
        <button type="submit" class="button" data-testid="find">{page === "traffic" ? "Filter" : "Search"}</button>
        {found.length === 0 && text.trim() !== "" && <p class="popup aside" role="status">No known name contains this. For a rare consumer, write consumer:NAME.</p>}
        {found.length > 0 && (
          <ul class="popup" aria-label="Suggestions">
            {found.map((n) => <li key={JSON.stringify(n.search)}><button type="button" onClick={() => add(n.search)}><span class="aside">{n.kind}</span> <bdi>{n.name}</bdi></button></li>)}
          </ul>
        )}
      </form>
      {children}
    </div>
  );
}
