// How many requests a search has found, of how many that were counted.

import type { RequestSummary } from "../api";
import { plural } from "../format";
import type { Path } from "../need";
import { type Store, useData } from "../store";

export function Counted({ store, path }: { store: Store; path: Path<RequestSummary> | undefined }) {
  const { body: s, problem } = useData(store, path);
  if (!s) return <p class="aside">{problem ? `The requests could not be counted: ${problem}` : "Counting…"}</p>;
  return (
    <p class="aside">
      <strong data-selected={s.requests}>
        {s.partial && "At least "}
        {plural(s.requests, "stored request")} in all.
      </strong>{" "}
      {s.difference && <span data-testid="why-fewer">{s.difference} </span>}
      {s.traffic_link && (
        <a href={s.traffic_link} data-count={hasOwnRange(s) ? s.counted : undefined} data-testid="in-traffic">
          {s.traffic_is_same ? "Traffic counts them all" : "Open the nearest filters in Traffic"}
        </a>
      )}
    </p>
  );
}

/** A range that ends now has other requests by the time that the link is followed. */
const hasOwnRange = (s: RequestSummary): boolean => Boolean(s.traffic_is_same && s.traffic_link?.includes("until="));
