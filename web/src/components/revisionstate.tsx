// What has become of a revision, and the drafts that an edit carries.

import type { Draft, LeftOutDraft, RevisionState } from "../api";
import { NONE } from "../format";
import { Sentence } from "./impacts";

const MEANINGS: Record<RevisionState, string> = {
  desired: "The gateways should run it.",
  rolling_out: "A rollout of it is under way or queued.",
  draft: "It was stored without a rollout, and the next edit carries it.",
  left_out: "It was a draft, and waits to be applied again or dropped.",
  set_aside: "It was refused or dropped, and edits do not build on it.",
  failed: "Its last rollout failed.",
  rolled_back: "A rollback, a revert or an abort has left it.",
  replaced: "Gateways ran it until another revision followed.",
  stored: "No rollout that the manager keeps has brought it to a gateway.",
};

export function RevisionStateMark({ state }: { state: RevisionState | undefined }) {
  if (!state) return <>{NONE}</>;
  return (
    <span title={MEANINGS[state]} data-testid="revision-state">
      {state.replace("_", " ")}
    </span>
  );
}

export function DraftName({ draft }: { draft: LeftOutDraft }) {
  return (
    <>
      Revision {draft.revision} by {draft.author || "somebody"}
      {draft.message && ` (${draft.message})`}
    </>
  );
}

export function LeftOutDrafts({ drafts, verb }: { drafts: readonly LeftOutDraft[] | null | undefined; verb: string }) {
  if (!drafts?.length) return null;
  return (
    <ul class="impacts" data-testid="left-out">
      {drafts.map((d) => (
        <li key={d.revision}>
          <DraftName draft={d} /> {verb}.
        </li>
      ))}
    </ul>
  );
}

export function CarriedDrafts({ drafts }: { drafts: readonly Draft[] | undefined }) {
  if (!drafts?.length) return null;
  return (
    <ul class="impacts" data-testid="carried-drafts">
      {drafts.map((d) => (
        <li key={d.revision} class={d.harms?.length ? "tone-bad" : undefined}>
          This includes revision {d.revision} by {d.author || "somebody"}, which was stored without a rollout
          {d.message && ` (${d.message})`}.
          {d.harms?.map((harm) => (
            <span key={harm}>
              {" "}
              It <Sentence text={harm} />.
            </span>
          ))}
        </li>
      ))}
    </ul>
  );
}
