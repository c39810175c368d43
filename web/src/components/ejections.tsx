// Ejected hosts, and what the gateways did about their calls.

import { useMemo } from "preact/hooks";
import { backendOf, ejectedBy, type Ejections, ejectionsIn } from "../ejections";
import { plural } from "../format";
import { ejectedPath, repeatedPath } from "../resources";
import { type Store, useData, useNodeNames, useWindow } from "../store";

/** The ejections in the view's window. */
export function useEjections(store: Store): Ejections {
  const body = useData(store, ejectedPath(useWindow(store))).body;
  return useMemo(() => ejectionsIn(body?.data?.result), [body]);
}

function useRepeated(store: Store, backend: string, kind: "failovers" | "retries"): number {
  const samples = useData(store, repeatedPath(useWindow(store), kind)).body?.data?.result;
  return Number(samples?.find((s) => backendOf(s) === backend)?.value[1] ?? 0);
}

/** Says who has ejected a host, and how many of its failed calls were repeated. Nothing for a healthy one. */
export function EjectionNote({ store, backend }: { store: Store; backend: string }) {
  const nodes = useEjections(store).get(backend);
  const [failovers, retries] = [useRepeated(store, backend, "failovers"), useRepeated(store, backend, "retries")];
  const nameOf = useNodeNames(store);
  const now = useWindow(store).kind === "live";
  if (!nodes && failovers + retries === 0) return null;
  return (
    <p class="note" data-testid="ejection">
      {nodes && <strong>This host {ejectedBy(nodes, nameOf, now)}. </strong>}
      {failovers > 0 && `In this range, ${plural(failovers, "call")} could not connect and failed over to another host. `}
      {retries > 0 && `${plural(retries, "failed call was", "failed calls were")} retried.`}
    </p>
  );
}
