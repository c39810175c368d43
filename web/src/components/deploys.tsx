// What several views show of a deploy.

import type { Deploy } from "../api";
import { stateOfBackend } from "../deploys";
import { Shape } from "./marks";
import { VerdictMark } from "./steps";

export function DeployVerdict({ d }: { d: Deploy }) {
  if (d.of_backend) return <span class="state aside">{stateOfBackend(d.of_backend)}</span>;
  if (d.result) return <VerdictMark result={d.result} />;
  return (
    <span class="state state-info">
      <Shape tone="info" />
      pending
    </span>
  );
}
