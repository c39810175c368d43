// What a rollback changes and leaves out. It is read only once the question is open, and the button does not wait for it.

import { useEffect, useState } from "preact/hooks";
import type { Diff, RollbackPlan } from "../api";
import { send } from "../client";
import { groupPath, structuralDiffPath } from "../resources";
import { Impacts } from "./impacts";
import { LeftOutDrafts } from "./revisionstate";

function useOnce<T>(path: string): T | "failed" | undefined {
  const [body, setBody] = useState<T | "failed">();
  useEffect(() => {
    const closed = new AbortController();
    const fail = (): void => {
      if (!closed.signal.aborted) setBody("failed");
    };
    send<T>({ method: "GET", path }, closed.signal).then(setBody, fail);
    return () => closed.abort();
  }, [path]);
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
  return typeof plan === "object" ? <LeftOutDrafts drafts={plan.left_out} verb="will be left out" /> : null;
}
