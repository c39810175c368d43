// What several views show of a deploy.

import type { Deploy, Incident } from "../api";
import { beganWith, deployHref, deployIDOf, deployPath, isRestart, versionName } from "../deploys";
import { type Store, useData } from "../store";
import { Shape } from "./marks";
import { VerdictMark } from "./steps";

export function DeployVerdict({ d }: { d: Deploy }) {
  if (d.result) return <VerdictMark result={d.result} />;
  return (
    <span class="state state-info">
      <Shape tone="info" />
      pending
    </span>
  );
}

const OUTCOMES = { pass: "passed its check", fail: "failed its check", inconclusive: "could not be judged" };

/** The deploy with which an incident began, if there is one. */
export function useDeployBehind(store: Store, incident: Incident): Deploy | undefined {
  const id = deployIDOf(incident);
  const d = useData(store, id === undefined ? undefined : deployPath(id)).body;
  return d && beganWith(incident, d) ? d : undefined;
}

/** Stands first in an incident that began with a deploy. */
export function BeganWithDeploy({ d }: { d: Deploy }) {
  const what = isRestart(d) ? `a restart of ${d.service}` : `the deploy of ${versionName(d.version)} of ${d.service}`;
  const outcome = d.result ? OUTCOMES[d.result] : "is still being judged";
  const before = isRestart(d)
    ? "Its version did not change."
    : `Before it, ${d.service} ran ${versionName(d.seen?.before_version ?? d.previous_version)}.`;
  return (
    <p class="cause" data-testid="began-with">
      <strong>
        Began with <a href={deployHref(d.id)}>{what}</a>, which {outcome}.
      </strong>{" "}
      {before}
    </p>
  );
}
