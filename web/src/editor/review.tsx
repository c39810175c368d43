// The two comparisons of the editor: a draft before it is kept, and somebody
// else's revision before it is merged.

import { useEffect, useRef, useState } from "preact/hooks";
import { Sentence } from "../components/impacts";
import { CarriedDrafts } from "../components/revisionstate";
import { FINDING_OUT } from "../saverevision";
import { navigate } from "../navigate";
import { SideBySide, Structure } from "../pages/diff";
import { revisionName } from "../rollouts";
import { endpointsHref, groupHref } from "../routes";
import type { Store } from "../store";
import { PreviewResult } from "./preview";
import { changedFiles, hasConflict, type Session } from "./session";
import type { Files, Snapshot } from "./subject";

function FileChanges({ base, files, name }: { base: Snapshot; files: Files; name: string }) {
  const all = Object.keys({ ...base.files, ...files });
  return (
    <>
      {all.filter((file) => base.files[file] !== files[file]).map((file) => (
        <div key={file}>
          {all.length > 1 && <h3>{file}</h3>}
          <SideBySide before={base.etag ? (base.files[file] ?? "") : ""} after={files[file] ?? ""} left={`Revision ${base.revision}`} right={name} label={file} />
        </div>
      ))}
    </>
  );
}

export function Review({ store, group, session, base }: { store: Store; group: string; session: Session; base: Snapshot }) {
  const { review, renewed, files, message, saving, lost, preview, previewProblem } = session.state;
  const result = typeof preview === "object" ? preview : undefined;
  const drops = review?.drops?.map((loss) => loss.text) ?? [];
  // It holds what was agreed to, so that a renewed review with other losses asks again.
  const [agreed, setAgreed] = useState("");
  const lacksConsent = agreed !== drops.join() && drops.length > 0;
  const title = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    title.current?.focus({ preventScroll: true });
    title.current?.scrollIntoView();
  }, []);
  const save = async (rollOut: boolean): Promise<void> => {
    if (rollOut && result?.verdict === "breaking" && !confirm("The preview found breaking differences. Continue anyway?")) return;
    const made = await session.save();
    if (made) navigate(store, rollOut ? `${groupHref(group)}?rollout=${made.number}` : store.state.route.page === "editEndpoint" ? endpointsHref(group) : groupHref(group));
    store.readAgain();
  };
  return (
    <section class="panel form review" aria-labelledby="review-title" data-testid="review-panel">
      <h2 id="review-title" ref={title} tabIndex={-1}>Changes from {revisionName(review?.diff?.from ?? 0)}, which the group should be running now</h2>
      {renewed && <p class="note" role="alert" data-testid="renewed">Revision {base.revision} by {base.about?.author || "somebody else"} has become the current revision. This review now builds on it.</p>}
      <CarriedDrafts drafts={review?.drafts} />
      {drops.length > 0 && (
        <div class="problem" role="alert" data-testid="drops">
          <p>Your draft drops a protection that revision {base.revision} by {base.about?.author || "somebody else"} has, and that no gateway runs yet.</p>
          <ul class="impacts">{drops.map((text) => <li key={text}>It <Sentence text={text} />.</li>)}</ul>
          <label><input type="checkbox" checked={!lacksConsent} onChange={(e) => setAgreed(e.currentTarget.checked ? drops.join() : "")} data-testid="agree-drops" /> Save without that protection</label>
        </div>
      )}
      {review?.diff && <Structure d={review.diff} />}
      <FileChanges base={base} files={files} name="Your draft" />
      <div class="row">
        {result && !result.ended
          ? <button type="button" class="button" onClick={() => session.stopPreview()} data-testid="preview">Stop the preview</button>
          : <button type="button" class="button" disabled={saving || preview === "starting"} onClick={() => void session.preview(group)} data-testid="preview">{preview === "starting" ? "Starting the preview…" : "Preview on live traffic"}</button>}
        <span class="aside">Gateways test the draft on copies of live requests for up to a minute. Clients get only the running revision's responses. Changed GETs are sent to backends again, except those marked with @side_effects.</span>
      </div>
      {previewProblem && <p class="problem" role="alert">Preview error: {previewProblem}.</p>}
      {result && <PreviewResult preview={result} />}
      <label class="field">Describe the change
        <input type="text" value={message} maxLength={200} placeholder={review?.message} disabled={saving} onInput={(e) => session.describe(e.currentTarget.value)} data-testid="edit-message" />
      </label>
      <div class="row">
        <button type="button" class="button button-primary" disabled={saving || lacksConsent} onClick={() => void save(true)} data-testid="keep-and-roll-out">Save and roll out…</button>
        <button type="button" class="button" disabled={saving || lacksConsent} onClick={() => void save(false)} data-testid="keep">Save as a revision</button>
        <span class="aside" role="status" data-testid="saving">{lost ? FINDING_OUT : "Gateways receive it when you roll out this revision or a later edit."}</span>
      </div>
    </section>
  );
}

export function Newer({ session, base, newer }: { session: Session; base: Snapshot; newer: Snapshot }) {
  const isBlocked = hasConflict(session.state);
  const gone = changedFiles(session.state).filter((file) => !(file in newer.files));
  return (
    <section class="panel form" aria-label="Another revision" data-testid="newer">
      <p class="note" role="alert">
        <strong>Revision {newer.revision} by {newer.about?.author || "somebody else"} is now the current revision</strong>{newer.about?.message && ` (${newer.about.message})`}. Your draft is based on {revisionName(base.revision)}. This is what changed:
      </p>
      <FileChanges base={base} files={newer.files} name={`Revision ${newer.revision}`} />
      {gone.length > 0
        ? <p>It has no {gone.join(", ")}, so it cannot be merged. Copy what you need from your draft, and discard it.</p>
        : <p><button type="button" class="button button-primary" disabled={isBlocked} onClick={() => session.merge()} data-testid="merge">Merge it into my draft</button>{isBlocked && " Resolve the open conflict in your draft first."}</p>}
    </section>
  );
}
