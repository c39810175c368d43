// The traffic around an incident, with the time from its start to its end shaded.

import { useMemo } from "preact/hooks";
import type { IncidentChart, IncidentDetail } from "../api";
import { and, plural } from "../format";
import { periodOf } from "../health";
import { trafficHref } from "../links";
import { navigate } from "../navigate";
import { type Answer, questionAbout } from "../question";
import type { Loaded } from "../resources";
import { valuesOf } from "../routes";
import { type Store, useNaming } from "../store";
import { termsOf } from "../terms";
import { countsOf, type Kind, type Step, stepsOf } from "../traffic";
import { Charts } from "./charts";

/** An incident's own chart outlives the short steps of the traffic. It does not tell the results of unserved requests apart. */
function storedSteps({ points, step }: IncidentChart, kind: Kind) {
  const total = countsOf(undefined);
  const steps = (points ?? []).map((p): Step => {
    const [to, requests, unserved] = [Date.parse(p.time) / 1000 + step / 2, p.requests * step, (p.failures ?? 0) * step];
    return { ...countsOf(undefined), from: to - step, to, partial: false, requests, served: requests - unserved, [kind]: unserved, latency: p };
  });
  for (const s of steps) for (const key of ["requests", "served", kind] as const) total[key] += s[key];
  return { steps, total };
}

/** Only the title of an incident says what its clients got. */
function resultOf({ title = "" }: IncidentDetail): Kind {
  if (title.startsWith("Client errors")) return "client_error";
  return title.startsWith("Rejected") ? "rejected" : "failed";
}

/** More names than this are only counted. */
const MOST_NAMED = 3;
const named = (names: string[], noun: string): string => (names.length > MOST_NAMED ? plural(names.length, noun) : and(names));

export function IncidentCharts({ store, incident: i, got: { body, state } }: { store: Store; incident: IncidentDetail; got: Loaded<Answer> }) {
  const { node: nodeName } = useNaming(store);
  const { filters: f, window } = questionAbout(i);
  const course = body?.course;
  const requests = course?.total?.requests ?? 0;
  // An incident may not list all its endpoints, and a small one would vanish in the traffic of its group.
  const visible = f.route || (i.requests ?? 0) >= requests / 100;
  const stored = requests > 0 && visible && (course?.step ?? 0) <= Math.max(1800, i.chart?.step ?? 0) ? undefined : i.chart;
  const drawn = useMemo(
    () => (stored ? storedSteps(stored, resultOf(i)) : course && { steps: stepsOf(course), total: countsOf(course.total) }),
    [course, stored],
  );
  if (!drawn || (!body && state === "loading")) return null;
  const endpoints = named(termsOf(f).filter((t) => t.key === "route").map((t) => t.value), "endpoint");
  const groups = named(i.display_names ?? [], "service");
  const nodes = named(valuesOf(f.node).map(nodeName), "gateway");
  const scope = stored?.scope ?? (endpoints || groups || "all gateways") + (nodes && ` on ${nodes}`);
  return (
    <Charts
      store={store} filters={f} title={<a class="linkish" href={trafficHref(f, window)}>Traffic of {scope}</a>} noun="Requests" {...drawn} periods={[periodOf(i)]}
      onSelect={(from, to) => navigate(store, `${trafficHref(f, window)}&select=${from}-${to}`)}
    />
  );
}
