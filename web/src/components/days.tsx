// The strip of a service's days.

import type { Availability, AvailabilityDay } from "../api";
import { plural } from "../format";
import { viewHref } from "../links";
import { scopeOfGroups } from "../members";
import { goodShare, outageText, unplanned } from "../report";
import { rangeOf } from "../traffic";

/** A day has many failures from this share on, as a service's row in the overview does. */
const MANY_FAILURES = 0.01;

const KINDS = {
  good: "no outage",
  failures: "1 % or more failed",
  outage: "outage",
  planned: "only planned outage",
  idle: "no requests",
};

function kindOf(d: AvailabilityDay): keyof typeof KINDS {
  if (unplanned(d.outage) > 0) return "outage";
  if (d.outage?.seconds) return "planned";
  if (d.requests === 0) return "idle";
  return d.failed >= MANY_FAILURES * d.requests ? "failures" : "good";
}

function wordsOf(d: AvailabilityDay): string {
  const counts =
    d.requests > 0 ? `${goodShare(d.requests, d.failed)} of ${plural(d.requests, "request")} good` : "no requests";
  return `${d.date}: ${counts}${d.outage?.seconds ? `, in outage for ${outageText(d.outage)}` : ""}`;
}

/** A day with failures or an outage leads to its incidents. */
export function Days({ of }: { of: Availability }) {
  return (
    <div class="days" data-testid="days">
      {(of.days ?? []).map((d) => {
        const shared = { class: `day-${kindOf(d)}`, title: wordsOf(d) };
        if (d.failed === 0 && !d.outage?.seconds) return <span key={d.date} {...shared} />;
        const href = viewHref("incidents", scopeOfGroups([of.group]), rangeOf(d));
        return <a key={d.date} {...shared} href={href} aria-label={shared.title} />;
      })}
    </div>
  );
}

export function DaysLegend() {
  return (
    <p class="aside below days-legend">
      Days:
      {Object.entries(KINDS).map(([kind, words]) => (
        <span key={kind}>
          <span class="days">
            <span class={`day-${kind}`} />
          </span>
          {words}
        </span>
      ))}
    </p>
  );
}
