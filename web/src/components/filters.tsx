// The filters of Traffic and Requests: a chip for each, and one box that adds any.

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { mayReadConsumers } from "../access";
import { guessHref, isGuess } from "../guess";
import { distinctNames, UNNAMED_GROUP } from "../members";
import { navigate } from "../navigate";
import { currentPath } from "../prefix";
import { namesNeed } from "../resources";
import { valuesOf, withSameWindow } from "../routes";
import { byID, isExclusion, isFilter, labelOf, type Search, searchOf } from "../search";
import { type Store, useData, useManaged, useNaming, useStore } from "../store";
import { excluding, type Name, suggest } from "../suggest";
import { addToSearch, type Term, termsOf, withTerms } from "../terms";
import { useMembers } from "./names";

/** The names that the box knows. */
function useNames(store: Store): Name[] {
  const overview = useStore(store, (s) => s.overview);
  const stored = useData(store, namesNeed(store.state.me).path).body;
  const members = useMembers(store);
  const isOfTraces = useStore(store, (s) => s.route.page === "traces");
  const named = (kind: "service" | "environment"): Name[] =>
    isOfTraces && kind === "service" ? [] : distinctNames(members, kind).map((name) => ({ kind, name, search: { [kind]: name } }));
  return useMemo(() => [
    ...named("service"),
    ...named("environment"),
    ...(stored ?? []),
    ...(overview?.backends ?? []).map((b) => ({ kind: "backend", name: b.id, search: { backend: b.id } })),
    ...(overview?.nodes ?? []).map((n) => ({ kind: "node", name: n.name || n.id, search: { node: n.id } })),
    ...[...new Set(overview?.nodes?.filter((n) => n.managed).map((n) => n.group))].map((group) => ({ kind: "group", name: group, search: { group } })),
  ], [overview, stored, members, isOfTraces]);
}

/** Whether a term widens the one before it. */
const isAlternative = ({ key }: Term, before: Term | undefined): boolean => !isExclusion(key) && (key === before?.key || key === `${before?.key}_prefix`);

export function Filters({ store, search, hint, children }: { store: Store; search: Search; hint: string; children?: ComponentChildren }) {
  const { page, query } = useStore(store, (s) => s.route);
  const [text, setText] = useState("");
  const names = useNames(store);
  const { node: nodeName, service } = useNaming(store);
  const found = text ? suggest(text, names, page === "traffic") : [];
  const mayBeUser = (s: Search): boolean => isGuess(s, text) && mayReadConsumers(store.state.me);
  const findUser = (): void => {
    navigate(store, withSameWindow(guessHref(store.state.route, text), store.state.route));
    setText("");
  };
  // Stock gateways have no verified consumers, only the users that their requests name.
  const isManaged = useManaged(store);
  const hasOnlyUsers = !isManaged && page !== "traffic";
  const label = (key: Term["key"]): string => (hasOnlyUsers ? labelOf(key).replace("consumer", "user") : labelOf(key)).replace("group", isManaged ? "group" : "service");
  const add = (more: Search): void => {
    if (mayBeUser(more)) return findUser();
    // Each view hands on what only another can search for.
    const isOfGateways = names.some((n) => n.kind === "service" && valuesOf(more.service).includes(n.name));
    const isOfAnySender = Boolean(more.service) && !isOfGateways && page !== "traffic";
    const path = isOfAnySender || more.operation || more.tags ? "/traces" : byID(more) || (page === "traffic" && !isFilter(more)) ? "/requests" : currentPath();
    navigate(store, withSameWindow(path + withTerms(query, addToSearch(more, searchOf(query))), store.state.route));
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
    const stops = [...(e.currentTarget as Element).querySelectorAll<HTMLElement>("input, li button:first-child")];
    stops[stops.indexOf(e.target as HTMLElement) + (e.key === "ArrowDown" ? 1 : -1)]?.focus();
  };
  const nameOf = ({ key, value }: Term): string => {
    if (key.endsWith("group")) return service(value === UNNAMED_GROUP ? "" : value);
    if (key.endsWith("node")) return nodeName(value);
    if (key.endsWith("reason")) return names.find((n) => n.search.reason === value)?.name ?? value;
    return key === "failed" || key === "slow" ? "" : value;
  };
  const remove = ({ key, value }: Term): void => navigate(store, withTerms(query, termsOf(searchOf(query)).filter((t) => t.key !== key || t.value !== value)));
  const chips = termsOf(search);
  return (
    <div class="filters">
      <form role="search" onSubmit={submit} onKeyDown={move}>
        {chips.map((term, i) => (
          <button key={`${term.key} ${term.value}`} type="button" class={isExclusion(term.key) ? "chip chip-not" : "chip"} title="Remove this filter" data-testid={`filter-${term.key}`} onClick={() => remove(term)}>
            <span class="sr">Remove </span>{isAlternative(term, chips[i - 1]) && "or "}{label(term.key)} <strong><bdi>{nameOf(term)}</bdi></strong> <span aria-hidden="true">×</span>
          </button>
        ))}
        <input value={text} onInput={(e) => setText(e.currentTarget.value)} aria-label={hint} placeholder={hint} spellcheck={false} autocomplete="off" data-testid="search" />
        <button type="submit" class="button" data-testid="find">{page === "traffic" ? "Filter" : "Search"}</button>
        {found.length === 0 && text.trim() !== "" && <p class="popup aside" role="status">No known name contains this. For a rare consumer, write consumer:NAME.
          {mayBeUser({ request_id: text.trim() }) && <button type="button" class="linkish" onClick={findUser}>Search the requests for this user</button>}</p>}
        {found.length > 0 && (
          <ul class="popup" aria-label="Suggestions">
            {found.map((n) => (
              <li key={JSON.stringify(n.search)}>
                <button type="button" onClick={() => add(n.search)}><span class="aside">{mayBeUser(n.search) ? "user or X-Request-Id" : n.kind}</span> <bdi>{n.name}</bdi></button>
                {isFilter(n.search) && !Object.keys(n.search).some(isExclusion) && (
                  <button type="button" class="exclude" onClick={() => add(excluding(n).search)} data-testid="exclude">Exclude<span class="sr"> {n.name}</span></button>
                )}
              </li>
            ))}
          </ul>
        )}
      </form>
      {children}
    </div>
  );
}
