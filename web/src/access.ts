// What the visitor may do: what a role may not do is not offered. The manager
// decides again on each call; this only spares the reader a refusal.

import type { Me } from "./api";
import { type Page, type Values, valuesOf } from "./routes";

const RANK = { nobody: 0, viewer: 1, operator: 2, admin: 3 } as const;
export type Role = keyof typeof RANK;

/** Begins the rights to operate one group of nodes, as in operator@edge. */
export const OPERATOR_OF = "operator@";

/**
 * Reports whether the visitor has the role, or the single right where one is named.
 * An operator of some groups is one for these groups, and where none is named.
 */
export function may(me: Me | undefined, role: Role, right = "", group = ""): boolean {
  if (!me) return false;
  const rights = me.rights ?? [];
  if ((RANK[me.role] ?? 0) >= RANK[role]) return true;
  if (right !== "" && rights.includes(right)) return true;
  return role === "operator" && rights.some((r) => (group === "" ? r.startsWith(OPERATOR_OF) : r === OPERATOR_OF + group));
}

/** What the views need beyond looking at the fleet, as the manager's table of routes has it. */
const NEEDS: Partial<Record<Page, { role: Role; right?: string }>> = {
  config: { role: "operator" },
  group: { role: "operator" },
  upload: { role: "operator" },
  edit: { role: "operator" },
  groupEndpoints: { role: "operator" },
  editEndpoint: { role: "operator" },
  credentials: { role: "operator" },
  diff: { role: "operator" },
  rollout: { role: "operator" },
  requests: { role: "operator", right: "traces:read" },
  clients: { role: "operator", right: "traces:read" },
  traces: { role: "operator", right: "traces:read" },
  trace: { role: "operator", right: "traces:read" },
  tokens: { role: "admin" },
  receivers: { role: "admin" },
  audit: { role: "admin", right: "audit:read" },
};

/** The role that a view asks for where the visitor lacks it; undefined when it may be shown. */
export function lacks(me: Me | undefined, page: Page): Role | undefined {
  const need = NEEDS[page];
  return !need || may(me, need.role, need.right) ? undefined : need.role;
}

/** Whether the visitor may read traces, single requests and client addresses. */
export const mayReadRequests = (me: Me | undefined): boolean => may(me, "operator", "traces:read");

/** Whether the visitor may read the consumers of all of some groups, or of any if none is named. */
export const mayReadConsumers = (me: Me | undefined, groups?: Values): boolean => ["", ...valuesOf(groups)].every((group) => may(me, "operator", "consumers:read", group));

/** Whether nobody is logged in. */
export const anonymous = (me: Me | undefined): boolean => !me || me.name === "" || me.name === "anonymous";

/** The graph behind the backends is not divided by groups. No group is called "*". */
export const mayReadAllTraces = (me: Me | undefined): boolean => may(me, "operator", "traces:read", "*");
