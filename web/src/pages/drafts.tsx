// The drafts of a group, on its page: those that the next edit carries, and the changes that were left out.

import { applyDraft, dropDraft } from "../actions";
import type { Edited, Revision } from "../api";
import { Act, Progress } from "../components/act";
import { DraftName } from "../components/revisionstate";
import { and } from "../format";
import { revisionsPath } from "../resources";
import { diffHref } from "../routes";
import { type Store, useData, useStore } from "../store";

export function Drafts({ store }: { store: Store }) {
  const group = useStore(store, (s) => s.route.id);
  const revisions = useData(store, revisionsPath(group)).body?.items ?? [];
  const carried = revisions.filter((r) => r.state === "draft");
  const leftOut = revisions.filter((r) => r.left_out_by);
  return (
    <section class="panel form" aria-labelledby="drafts-title" data-testid="drafts">
      <h2 id="drafts-title">{leftOut.length > 0 ? "Changes that no gateway runs" : "Drafts"}</h2>
      {leftOut.map((r) => (
        <LeftOut key={r.number} store={store} draft={r} />
      ))}
      {carried.map((r, i) => (
        <Carried key={r.number} store={store} draft={r} later={carried.slice(i + 1)} />
      ))}
      <Progress store={store} of={applyDraft(group, 0).key} done={(d) => appliedWords(d.body as Edited)} />
      <Progress store={store} of={dropDraft(group, 0).key} done={() => ""} />
    </section>
  );
}

const appliedWords = (made: Edited): string =>
  made.unchanged
    ? `Revision ${made.number} has that change already.`
    : `Revision ${made.number} has the change again. No gateway runs it until you roll it out.`;

function LeftOut({ store, draft }: { store: Store; draft: Revision }) {
  const { group, number } = draft;
  return (
    <div class="row" data-testid={`draft-${number}`}>
      <span>
        <DraftName draft={{ ...draft, revision: number }} /> was left out by {draft.left_out_by}.
      </span>
      <a href={diffHref(group, draft.base ?? draft.parent, number)}>See its change</a>
      <Act store={store} action={applyDraft(group, number)} label="Apply again" testid={`apply-${number}`} />
      <Drop store={store} draft={draft} later={[]} />
    </div>
  );
}

function Carried({ store, draft, later }: { store: Store; draft: Revision; later: readonly Revision[] }) {
  return (
    <div class="row" data-testid={`draft-${draft.number}`}>
      <span>
        <DraftName draft={{ ...draft, revision: draft.number }} /> waits for a rollout, and the next edit carries it.
      </span>
      {draft.parent > 0 && <Drop store={store} draft={draft} later={later} />}
    </div>
  );
}

/** later has the drafts on top of it. */
function Drop({ store, draft, later }: { store: Store; draft: Revision; later: readonly Revision[] }) {
  const names = later.map((r) => `revision ${r.number} by ${r.author || "somebody"}`);
  return (
    <Act
      store={store}
      action={dropDraft(draft.group, draft.number)}
      label="Drop"
      title={`Drop revision ${draft.number}?`}
      testid={`drop-${draft.number}`}
      effect={
        <>
          <p>No edit will carry it. It stays in the history.</p>
          {later.length > 0 && <p class="tone-warn">This also drops what builds on it: {and(names)}.</p>}
        </>
      }
    />
  );
}
