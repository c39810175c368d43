// The choice of a service and an environment, for views that list things of several.

import type { ServiceMember } from "../api";
import { distinctNames, hasNames, membersPath } from "../members";
import { filtersOf } from "../search";
import { type Store, useData, useStore } from "../store";
import { Select } from "./choices";
import { Notices } from "./notices";

const NO_MEMBERS: readonly ServiceMember[] = [];

/** All services in all their environments. */
export const useMembers = (store: Store): readonly ServiceMember[] =>
  useData(store, membersPath()).body?.items ?? NO_MEMBERS;

/** Returns a function that says whether the view's choice has one of some groups. */
export function useChosenGroups(store: Store): (groups: readonly string[]) => boolean {
  const filters = filtersOf(useStore(store, (s) => s.route.query));
  const chosen = useData(store, membersPath(filters)).body?.items;
  return (groups) => !hasNames(filters) || !chosen || chosen.some((m) => groups.includes(m.group));
}

const LABELS = { service: "Service", environment: "Environment" } as const;

export function NamePicker({ store }: { store: Store }) {
  const query = useStore(store, (s) => s.route.query);
  const members = useMembers(store);
  const notices = useData(store, membersPath(filtersOf(query))).body?.notices;
  const pickers = (["service", "environment"] as const).flatMap((name) => {
    const chosen = query.get(name) ?? "";
    const known = distinctNames(members, name);
    const hasChoice = new Set(members.map((m) => m[name])).size > 1;
    if (!hasChoice && !chosen) return [];
    const options = Object.fromEntries(["", ...known, chosen].map((value) => [value, value || "all"]));
    return <Select key={name} store={store} label={LABELS[name]} name={name} chosen={chosen} options={options} />;
  });
  if (pickers.length === 0) return null;
  return (
    <div>
      <div class="row">{pickers}</div>
      <Notices store={store} notices={notices ?? []} />
    </div>
  );
}
