// What has become of a revision, and the drafts that an edit carries.

import type { Draft, LeftOutDraft, RevisionState } from "../api";
import { NONE } from "../format";
import { Sentence } from "./impacts";

const MEANINGS: Record<RevisionState, string> = {
  desired: "The gateways should run it.",
  rolling_out: "A rollout of it is under way or queued.",
  draft: "It was stored without a rollout, and the next edit carries it.",
  left_out: "A push or a rollout went on without its change, which waits to be applied again or dropped.",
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

export function LeftOutDrafts({
  drafts,
  verb,
  testid = "left-out",
}: {
  drafts: readonly LeftOutDraft[] | null | undefined;
  verb: string;
  testid?: string;
}) {
  if (!drafts?.length) return null;
  return (
    <ul class="impacts" data-testid={testid}>
      {drafts.map((d) => (
        <li key={d.revision}>
          <DraftName draft={d} /> {verb}.
          {d.loses && (
            <span class="tone-bad">
              {" "}
              Going on without it <Sentence text={d.loses} />.
            </span>
          )}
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
        <li key={d.revision} class={d.harms?.length || d.undone ? "tone-bad" : undefined}>
          This {d.undone ? "lacks all or part of" : "includes"} revision {d.revision} by {d.author || "somebody"}, which
          was stored without a rollout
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
