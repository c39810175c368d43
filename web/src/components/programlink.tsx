// The way from an incident to how its client programs fare now.

import { mayReadRequests } from "../access";
import type { Incident } from "../api";
import { parseTime } from "../format";
import { within } from "../links";
import { scopeOfGroups } from "../members";
import { fixed } from "../routes";
import { type Store, useStore } from "../store";
import { soonAfter } from "./userlinks";

/** The page would begin a range without an end some minutes earlier, and so within the incident. */
export function ProgramLink({ store, incident: i, now }: { store: Store; incident: Incident; now: number }) {
  const me = useStore(store, (s) => s.me);
  const check = i.card?.programs;
  if (!check || !mayReadRequests(me)) return null;
  const end = parseTime(i.until);
  const href =
    end === undefined
      ? check.link
      : within(check.link, scopeOfGroups(i.groups), fixed(Math.ceil(end / 1000), soonAfter(now)));
  return (
    <p>
      <a href={href} data-testid="check-programs">
        {check.question}
      </a>
    </p>
  );
}
