// The names of services and environments. The manager says which groups they select. Pure functions.

import type { ServiceList, ServiceMember } from "./api";
import type { Path } from "./need";
import { valuesOf, withParams } from "./routes";
import { ALL_SERVICES, type Scope, type Search } from "./search";

/** How a filter names the group without a name, which the first service has. */
export const UNNAMED_GROUP = "-";

/** How a filter names the environment of gateways that report none. */
export const NO_ENVIRONMENT = "-";

export const groupValue = (group: string | undefined): string => group || UNNAMED_GROUP;

const NAME_KEYS = ["service", "not_service", "environment", "not_environment"] as const;

/** The keys that select services. */
const SCOPE_KEYS = [...NAME_KEYS, "group", "not_group"] as const;

/** The services, environments and groups that the address of a view selects. The manager reads them. */
export function scopeOf(query: URLSearchParams): Scope {
  const given = SCOPE_KEYS.filter((key) => query.get(key));
  return { ...ALL_SERVICES, ...Object.fromEntries(given.map((key) => [key, query.getAll(key)])) };
}

/** The services, environments and groups among some filters, without the other conditions. */
export const scopeAmong = (filters: Scope): Scope => scopeOf(new URLSearchParams(withParams("", filters)));

/** Selects some groups. Without any, it selects all. */
export const scopeOfGroups = (groups: readonly (string | undefined)[] = []): Scope => ({
  ...ALL_SERVICES,
  group: groups.map(groupValue),
});

/** The services and environments among some filters. */
export function namesOf(filters: Search): Search {
  return Object.fromEntries(NAME_KEYS.filter((key) => filters[key]).map((key) => [key, filters[key]]));
}

export const hasNames = (filters: Search): boolean => NAME_KEYS.some((key) => filters[key]);

/** Lists the members of a scope, or else all. */
export const membersPath = (scope: Search = {}): Path<ServiceList> => withParams("/v1/services", scope);

/** Filters with the groups of some members in place of the names that have selected them. */
export function withGroups(filters: Scope, selected: readonly ServiceMember[] | undefined): Scope {
  if (!selected?.length) return filters;
  const typed = valuesOf(filters.group);
  const all = valuesOf(selected.map((m) => groupValue(m.group)));
  const groups = all.filter((group) => typed.length === 0 || typed.includes(group));
  if (groups.length === 0) return filters;
  const others = Object.entries(filters).filter(([key]) => !NAME_KEYS.some((name) => name === key));
  return { ...ALL_SERVICES, ...Object.fromEntries(others), group: groups.length > 1 ? groups : (groups[0] ?? "") };
}

/** The only member that still reports in a group, if there is one. */
export function memberOf(members: readonly ServiceMember[], group: string): ServiceMember | undefined {
  const all = members.filter((m) => m.group === group);
  const present = all.length > 1 ? all.filter((m) => !m.gone) : all;
  return present.length === 1 ? present[0] : undefined;
}

/** Whether the service of a member runs in other groups too. */
export function hasSiblings(members: readonly ServiceMember[], member: ServiceMember): boolean {
  return members.some((m) => m.service === member.service && m.group !== member.group && !m.gone);
}

/** The plain name of a member also selects the later ones of that name in other namespaces. */
function selectingName(
  members: readonly ServiceMember[],
  { service, environment, qualified_service }: ServiceMember,
): string {
  const hasNamesake = members.some((m) => m.environment === environment && m.service.endsWith(`/${service}`));
  return (hasNamesake && qualified_service) || service;
}

/** The filters that select one group, by its names where they can. */
export function filtersOfGroup(members: readonly ServiceMember[], group: string): Scope {
  const member = memberOf(members, group);
  if (!member) return scopeOfGroups([group]);
  const needsEnvironment = member.environment !== "" || hasSiblings(members, member);
  return {
    ...ALL_SERVICES,
    service: selectingName(members, member),
    ...(needsEnvironment && { environment: member.environment || NO_ENVIRONMENT }),
  };
}

/** The different services or environments, in order. */
export function distinctNames(members: readonly ServiceMember[], key: "service" | "environment"): string[] {
  return valuesOf(members.map((m) => m[key])).toSorted();
}

/** The values that choose a service or an environment, with their labels. */
export function optionsOf(members: readonly ServiceMember[], key: "service" | "environment"): Record<string, string> {
  const options = distinctNames(members, key).map((name) => [name, name]);
  const lacksOne = members.some((m) => m[key] === "");
  return Object.fromEntries(lacksOne ? [...options, [NO_ENVIRONMENT, "none"]] : options);
}
