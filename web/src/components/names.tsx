// The choice of a service and an environment, for views that list things of several.

import { useMemo } from "preact/hooks";
import type { ServiceMember } from "../api";
import { groupValue, membersPath, optionsOf, scopeOf } from "../members";
import { withKey } from "../routes";
import type { Scope } from "../search";
import { type Store, useData, useStore } from "../store";
import { Select } from "./choices";
import { Notices } from "./notices";

const NO_MEMBERS: readonly ServiceMember[] = [];

/** All services in all their environments. */
export const useMembers = (store: Store): readonly ServiceMember[] =>
  useData(store, membersPath()).body?.items ?? NO_MEMBERS;

/** The services that the view's address selects, as parameters for the manager. */
export function useScope(store: Store): Scope {
  const query = useStore(store, (s) => s.route.query);
  return useMemo(() => scopeOf(query), [query]);
}

/** Returns a function that says whether the view selects one of some groups. It is for what the event stream brings. */
export function useChosenGroups(store: Store): (groups: readonly string[] | undefined) => boolean {
  const scope = useScope(store);
  const chosen = useData(store, membersPath(scope)).body?.items ?? [];
  return (groups) => Object.keys(scope).length === 0 || chosen.some((m) => groups?.includes(m.group));
}

/**
 * Returns the services for a new setting, by their groups, and the likeliest group: one that the view selects, and
 * production before others. That is "" while none is known.
 */
export function useServiceOptions(store: Store): { options: Record<string, string>; likeliest: string } {
  // The list of a scope is read with its view, so it can have a service that the whole list still lacks.
  const selected = useData(store, membersPath(useScope(store))).body?.items ?? [];
  const present = (list: readonly ServiceMember[]) => list.filter((m) => m.renamed_to === undefined);
  const chosen = present(selected);
  const first = chosen.find((m) => m.environment?.startsWith("prod")) ?? chosen[0];
  const named = [...present(useMembers(store)), ...chosen].map((m) => [groupValue(m.group), m.display_name]);
  const options = Object.fromEntries(first ? named : [["", "Choose one"], ...named]);
  return { options, likeliest: first ? groupValue(first.group) : "" };
}

const LABELS = { service: "Service", environment: "Environment" } as const;

export function NamePicker({ store }: { store: Store }) {
  const query = useStore(store, (s) => s.route.query);
  const members = useMembers(store);
  const notices = useData(store, membersPath(useScope(store))).body?.notices ?? [];
  const pickers = (["service", "environment"] as const).flatMap((name) => {
    const chosen = query.getAll(name).filter(Boolean).join(" or ");
    const known = optionsOf(members, name);
    if (Object.keys(known).length < 2 && !chosen) return [];
    const options = { "": "all", ...(chosen && { [chosen]: chosen }), ...known };
    return <Select key={name} store={store} label={LABELS[name]} name={name} chosen={chosen} options={options} />;
  });
  // Links select by group, and the search box can exclude. No picker shows those.
  const chips = (["group", "not_group", "not_service", "not_environment"] as const).flatMap((key) => {
    const values = query.getAll(key).filter(Boolean);
    const nameOf = (value: string): string =>
      (key.endsWith("group") && members.find((m) => groupValue(m.group) === value)?.display_name) || value;
    if (values.length === 0) return [];
    return (
      <a key={key} class="button" href={location.pathname + withKey(query, key, "")} data-testid={`scope-${key}`}>
        {key === "group" ? "Only" : "Without"} <bdi>{values.map(nameOf).join(", ")}</bdi>
        <span aria-hidden="true"> ×</span>
        <span class="sr">: remove this filter</span>
      </a>
    );
  });
  if (pickers.length + chips.length + notices.length === 0) return null;
  return (
    <div>
      <div class="row">
        {pickers}
        {chips}
      </div>
      <Notices store={store} notices={notices} />
    </div>
  );
}
