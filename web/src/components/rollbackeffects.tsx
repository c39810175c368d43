// What a rollback changes. It is read only once the question is open, and the button does not wait for it.

import { useEffect, useState } from "preact/hooks";
import type { Diff } from "../api";
import { send } from "../client";
import { structuralDiffPath } from "../resources";
import { Impacts } from "./impacts";

export function RollbackEffects({ group, from, to }: { group: string; from: number; to: number }) {
  const [diff, setDiff] = useState<Diff | "failed">();
  useEffect(() => {
    const closed = new AbortController();
    const fail = (): void => {
      if (!closed.signal.aborted) setDiff("failed");
    };
    send<Diff>({ method: "GET", path: structuralDiffPath(group, from, to) }, closed.signal).then(setDiff, fail);
    return () => closed.abort();
  }, [group, from, to]);
  if (diff === "failed") return <p class="aside">The effects of the rollback could not be read.</p>;
  return diff ? <Impacts of={diff} /> : null;
}
