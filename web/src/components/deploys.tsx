// What several views show of a deploy.

import type { Deploy } from "../api";
import { Shape } from "./marks";
import { VerdictMark } from "./steps";

export function DeployVerdict({ d }: { d: Deploy }) {
  if (d.of_backend) return <span class="state aside">not judged</span>;
  if (d.result) return <VerdictMark result={d.result} />;
  return (
    <span class="state state-info">
      <Shape tone="info" />
      pending
    </span>
  );
}
