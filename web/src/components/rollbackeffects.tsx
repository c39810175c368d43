// What a rollback changes and leaves out. It is read only once the question is open, and the button does not wait for it.

import { useEffect, useState } from "preact/hooks";
import type { Diff, RollbackPlan, RolloutPlan } from "../api";
import { send } from "../client";
import { groupPath, structuralDiffPath } from "../resources";
import { Impacts } from "./impacts";
import { LeftOutDrafts } from "./revisionstate";

/** Reads a path once, and again when the version changes. */
export function useOnce<T>(path: string, version?: unknown): T | "failed" | undefined {
  const [body, setBody] = useState<T | "failed">();
  useEffect(() => {
    const closed = new AbortController();
    setBody(undefined);
    const fail = (): void => {
      if (!closed.signal.aborted) setBody("failed");
    };
    send<T>({ method: "GET", path }, closed.signal).then(setBody, fail);
    return () => closed.abort();
  }, [path, version]);
  return body;
}

export function RollbackEffects({ group, from, to }: { group: string; from: number; to: number }) {
  const diff = useOnce<Diff>(structuralDiffPath(group, from, to));
  return (
    <>
      {diff === "failed" && <p class="aside">The effects of the rollback could not be read.</p>}
      {typeof diff === "object" && <Impacts of={diff} />}
      <DraftsAtStake group={group} />
    </>
  );
}

/** The drafts that going back would leave out, by a rollback or by an abort. */
export function DraftsAtStake({ group }: { group: string }) {
  const plan = useOnce<RollbackPlan>(`${groupPath(group)}/rollback`);
  if (plan === undefined) return <div aria-busy="true" hidden />;
  return typeof plan === "object" ? <WorkAtStake plan={plan} /> : null;
}

/** Whose changes a rollback or a rollout goes back over. */
export function WorkAtStake({ plan }: { plan: RollbackPlan | RolloutPlan }) {
  return (
    <>
      <LeftOutDrafts drafts={plan.undoes} verb="will be taken off the gateways" testid="undoes" />
      <LeftOutDrafts drafts={plan.left_out} verb="will be left out" />
    </>
  );
}
