// The traffic around an incident, with the time from its start to its end shaded.

import { useMemo } from "preact/hooks";
import type { IncidentChart, IncidentDetail } from "../api";
import { periodOf } from "../health";
import { navigate } from "../navigate";
import { questionAbout } from "../question";
import { trafficHref } from "../routes";
import { type Store, useNodeNames } from "../store";
import { countsOf, type Step, stepsOf } from "../traffic";
import { Charts } from "./charts";
import { useAnswer } from "./course";

/** An incident's own chart outlives the short steps of the traffic. It does not tell failed requests from rejected ones. */
function storedSteps({ points, step }: IncidentChart, kind: "failed" | "rejected") {
  const total = countsOf(undefined);
  const steps = (points ?? []).map((p): Step => {
    const [to, requests, unserved] = [Date.parse(p.time) / 1000 + step / 2, p.requests * step, (p.failures ?? 0) * step];
    return { ...countsOf(undefined), from: to - step, to, partial: false, requests, served: requests - unserved, [kind]: unserved, latency: p };
  });
  for (const s of steps) for (const key of ["requests", "served", kind] as const) total[key] += s[key];
  return { steps, total };
}

export function IncidentCharts({ store, incident: i }: { store: Store; incident: IncidentDetail }) {
  const question = questionAbout(i);
  const [{ body, state }, nodeName] = [useAnswer(store, question), useNodeNames(store)];
  const { filters: f, window } = question;
  const course = body?.course;
  const requests = course?.total?.requests ?? 0;
  // No filter selects several endpoints, and a small incident would vanish in the traffic of its group.
  const visible = f.route || (i.requests ?? 0) >= requests / 100;
  const stored = requests > 0 && visible && (course?.step ?? 0) <= Math.max(1800, i.chart?.step ?? 0) ? undefined : i.chart;
  const drawn = useMemo(
    () => (stored ? storedSteps(stored, i.title?.startsWith("Rejected") ? "rejected" : "failed") : course && { steps: stepsOf(course), total: countsOf(course.total) }),
    [course, stored],
  );
  if (!drawn || (!body && state === "loading")) return null;
  const scope = stored?.scope ?? (f.route ? `${f.method} ${f.route}` : f.group ? `group ${f.group}` : "all gateways") + (f.node ? ` on ${nodeName(f.node)}` : "");
  return (
    <Charts
      store={store} title={<a class="linkish" href={trafficHref(f, window)}>Traffic of {scope}</a>} noun="Requests" {...drawn} periods={[periodOf(i)]}
      onSelect={(from, to) => navigate(store, `${trafficHref(f, window)}&select=${from}-${to}`)}
    />
  );
}
