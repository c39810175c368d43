// The choices of a view, which stand in its URL.

import { useState } from "preact/hooks";
import { navigate } from "../navigate";
import { withKey, withKeys } from "../routes";
import { type Store, useStore } from "../store";

interface ChoiceProps {
  store: Store;
  label: string;
  /** The key in the URL, and the labels of its values. */
  name: string;
  options: Record<string, string>;
  chosen: string;
  /** What else a choice changes in the URL. */
  also?: Record<string, string>;
}

/** A row of links, of which one is marked. */
export function Choice({ store, label, name, options, chosen, also, testid = name }: ChoiceProps & { testid?: string }) {
  const query = useStore(store, (s) => s.route.query);
  return (
    <nav class="windows" aria-label={label} data-sets-window>
      {Object.entries(options).map(([value, text]) => (
        <a key={value} href={location.pathname + withKeys(query, { ...also, [name]: value })} aria-current={value === chosen ? "true" : undefined} data-testid={`${testid}-${value}`}>{text}</a>
      ))}
    </nav>
  );
}

export function Select({ store, label, name, options, chosen, also }: ChoiceProps) {
  return (
    <label class="select">
      {label}
      <select value={chosen} onChange={(e) => navigate(store, withKeys(store.state.route.query, { ...also, [name]: e.currentTarget.value }))} data-testid={name}>
        {Object.entries(options).map(([value, text]) => <option key={value} value={value}>{text}</option>)}
      </select>
    </label>
  );
}

/** Filter and sorting, kept in the URL where the table is the view, else in the component. */
export function useChoices(store: Store, inURL: boolean) {
  const query = useStore(store, (s) => s.route.query);
  const [own, setOwn] = useState({ filter: "", sort: "" });
  if (!inURL) {
    return { ...own, onFilter: (filter: string) => setOwn({ ...own, filter }), onSort: (sort: string) => setOwn({ ...own, sort }) };
  }
  return {
    filter: query.get("q") ?? "",
    sort: query.get("sort") ?? "",
    onFilter: (text: string) => navigate(store, withKey(query, "q", text), true),
    onSort: (sort: string) => navigate(store, withKey(query, "sort", sort), true),
  };
}
