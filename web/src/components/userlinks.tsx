// The way from an incident to all the users that it has harmed.

import { mayReadConsumers, mayReadRequests } from "../access";
import type { Incident } from "../api";
import { parseTime } from "../format";
import { requestsHref } from "../links";
import { scopeOfGroups } from "../members";
import { fixed, MIN_ZOOM, parseRoute } from "../routes";
import { searchOf } from "../search";
import { managerNow, type Store, useStore } from "../store";

/** The end of a lasting incident's range is rounded up to so many seconds, so that its link seldom changes. */
const ROUNDING = 60;

/** Such an end in seconds, for a time in milliseconds. */
export const soonAfter = (now: number): number => ROUNDING * (Math.floor(now / 1000 / ROUNDING) + 2);

/** The addresses of the users of an incident, for exactly its time. A visitor who may not read them gets none. */
export function useUserHrefs(store: Store, i: Incident): string[] {
  const me = useStore(store, (s) => s.me);
  if (!i.reported_users || !mayReadRequests(me) || !mayReadConsumers(me, i.groups)) return [];

  const from = Math.floor(Date.parse(i.since) / 1000);
  const soon = soonAfter(managerNow(store.state, Date.now()));
  const until = parseTime(i.until);
  const range = fixed(from, until === undefined ? soon : Math.max(from + MIN_ZOOM, Math.ceil(until / 1000)));
  // An incident of an older version has only the search for its examples.
  const links = i.user_links ?? (i.examples ? [i.examples] : []);
  return links.map((link) =>
    requestsHref({ ...searchOf(parseRoute(link).query), ...scopeOfGroups(i.groups), show: "callers" }, range),
  );
}

/** Links a label to the users. If some requests failed and others were slow, a second link leads to those. */
export function UserLinks({ store, incident, label }: { store: Store; incident: Incident; label: string }) {
  const [first, slow] = useUserHrefs(store, incident);
  if (!first) return null;
  return (
    <>
      <a href={first} data-testid="all-users">
        {label}
      </a>
      {slow && (
        <>
          {" "}
          <a class="aside linkish" href={slow}>
            Those of slow requests
          </a>
        </>
      )}
    </>
  );
}
