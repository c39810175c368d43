// The editor of a configuration or of one endpoint. This module and all that it
// imports are loaded when somebody opens it.

import { useEffect, useMemo, useReducer, useState } from "preact/hooks";
import { removeEndpoint } from "../actions";
import type { Edited, Group } from "../api";
import { Act, Progress } from "../components/act";
import { More } from "../components/more";
import { Commit } from "../components/revision";
import { exact, plural } from "../format";
import { navigate } from "../navigate";
import { groupPath } from "../resources";
import { editHref, endpointsHref, groupHref } from "../routes";
import { type Store, useStore } from "../store";
import { Code } from "./code";
import { type Finding, kindOf, schemaFor } from "./findings";
import { EndpointForm } from "./form";
import { parsed } from "./jsontext";
import { configSums } from "./limits";
import { firstConflict, resolve } from "./merge";
import { Newer, Review } from "./review";
import { changedFiles, Session, type SessionState } from "./session";
import { configSubject, endpointSubject, type Snapshot } from "./subject";
import { TryForm } from "./try";
import "../styles/editor.css";

export interface EditorProps {
  store: Store;
  group: Group;
  revision: number;
  /** Undefined for the whole configuration. The path of a new endpoint is empty. */
  endpoint: { method: string; path: string } | undefined;
  readOnly: boolean;
}

/** Give it a new key when anything but the revision changes. */
export function Editor(p: EditorProps) {
  const { name, format } = p.group;
  const [, render] = useReducer((n: number) => n + 1, 0);
  const [session] = useState(() => {
    const subject = p.endpoint ? endpointSubject(name, p.endpoint.method, p.endpoint.path) : configSubject(name, format);
    return new Session(subject, p.readOnly ? undefined : p.store.state.me?.name, () => render(undefined));
  });
  const { base, newer, review, problem, orphan, saving } = session.state;
  useEffect(() => session.open(), []);
  useEffect(() => {
    // A revision that came during a failed save is read afterwards.
    if (!saving && p.revision !== (newer ?? base)?.revision) void session.follow(p.revision);
  }, [p.revision, saving, (newer ?? base)?.revision]);
  if (!base) return problem ? <p class="problem" role="alert">The configuration cannot be read: {problem}.</p> : <p class="waiting">Loading the configuration…</p>;
  if (p.endpoint?.path && !base.etag && changedFiles(session.state).length === 0) return <p class="note">Revision {base.revision} has no such endpoint. <a href={endpointsHref(name)}>See all endpoints</a></p>;
  const source = p.endpoint && base.about?.source;
  return (
    <>
      {base.revision === 0 && <p class="note">The gateways of {name} run their own files, which the manager cannot read. Paste one here. The first revision replaces all their endpoints.</p>}
      {source && !p.readOnly && <p class="note">This configuration is generated from {source === "template" ? "templates" : source.toUpperCase()}. <a href={editHref(name)}>Edit the source</a> to keep its comments and structure.</p>}
      {orphan && <div class="note" role="alert"><p>Your draft is based on a revision that is no longer stored. These were your changes. <button type="button" class="linkish" onClick={() => session.discardOrphan()}>Discard the draft</button></p><pre class="excerpt">{orphan}</pre></div>}
      {newer && <Newer session={session} base={base} newer={newer} />}
      <Workbench {...p} readOnly={p.readOnly || Boolean(source)} session={session} base={base} />
      {review && <Review store={p.store} group={name} session={session} base={base} />}
    </>
  );
}

function Workbench({ store, group, endpoint, readOnly, session, base }: EditorProps & { session: Session; base: Snapshot }) {
  const s = session.state;
  const names = Object.keys(s.files);
  const changed = changedFiles(s);
  const [chosen, choose] = useState(changed[0] ?? names.find((n) => n.startsWith("settings/")) ?? "");
  const [reveal, setReveal] = useState<Finding["at"]>();
  const file = names.includes(chosen) ? chosen : (names[0] ?? "");
  const [text, kind] = [s.files[file] ?? "", kindOf(base, file)];
  const schema = useMemo(() => schemaFor(kind, s.schema), [kind, s.schema]);
  const nodes = useStore(store, (state) => state.overview?.nodes?.filter((n) => n.group === group.name && n.state !== "down" && n.state !== "left").length) ?? group.nodes;
  const edit = (t: string): void => session.edit(file, t);
  const goTo = (at: NonNullable<Finding["at"]>): void => {
    choose(at.file);
    setReveal({ ...at });
  };
  return (
    <section class="form" aria-label="Editor">
      <div class={endpoint ? "workbench halves" : "workbench"}>
        {endpoint && <EndpointForm text={text} stored={base.files[file] ?? ""} nodes={nodes} readOnly={readOnly || s.saving} onChange={edit} />}
        <Code key={`${file} ${kind}`} base={base.etag} file={file} text={text} json={kind !== "text"} schema={schema} readOnly={readOnly || s.saving} findings={s.findings} reveal={reveal?.file === file ? reveal : undefined} onChange={edit}>
          {names.length > 1 && <select aria-label="File" value={file} onChange={(e) => choose(e.currentTarget.value)} data-testid="file">{names.map((n) => <option key={n} value={n}>{n}{changed.includes(n) ? " (changed)" : ""}</option>)}</select>}
          {base.about && <span class="aside" data-testid="base">Revision {base.revision}{base.about.author && ` by ${base.about.author}`}</span>}
          {base.about && <Commit revision={base.about} />}
          {base.about?.source === "template" && <a href={`${groupPath(group.name)}/config?revision=${base.revision}`} target="_blank" rel="noreferrer">As rendered</a>}
        </Code>
      </div>
      {!readOnly && (
        <div class="row">
          <button type="button" class="button button-primary" disabled={changed.length === 0 || s.newer !== undefined || s.saving} onClick={() => void session.review()} data-testid="review">Review changes</button>
          <button type="button" class="button" disabled={changed.length === 0 || s.saving} onClick={() => confirm("Discard your draft?") && session.discard()}>Discard draft</button>
          {s.verdict === "refused" && firstConflict(text) >= 0 && (
            <>
              <button type="button" class="button" onClick={() => edit(resolve(text, "mine"))} data-testid="keep-mine">Keep my lines</button>
              <button type="button" class="button" onClick={() => edit(resolve(text, "theirs"))}>Use their lines</button>
            </>
          )}
          <span class={s.verdict === "refused" ? "tone-bad" : "aside"} role="status" data-testid="verdict">{changed.length === 0 ? "No changes." : verdictWords(s)}</span>
          {endpoint && base.etag && <Remove store={store} group={group.name} endpoint={endpoint} etag={base.etag} />}
        </div>
      )}
      {!endpoint && kind !== "text" && text.includes("ratelimit") && <LimitSums text={text} nodes={nodes} />}
      {s.problem && <p class="problem" role="alert">Failed: {s.problem}. Your draft is kept.</p>}
      {s.unstored && <p class="problem" role="alert">Browser storage is full. This draft will be lost if you leave the page without saving it as a revision.</p>}
      {s.findings.length > 0 && (
        <ul class="editfindings" aria-label="Errors and warnings" data-testid="edit-findings">
          {s.findings.map(({ at, severity, message }, i) => (
            <li key={i}>
              <strong class={severity === "error" ? "tone-bad" : "tone-warn"}>{severity === "error" ? "Error" : "Warning"}</strong>{" "}
              {at && <button type="button" class="linkish" onClick={() => goTo(at)}>{names.length > 1 && `${at.file}, `}line {exact(at.line)}</button>} {message}
            </li>
          ))}
        </ul>
      )}
      {!readOnly && group.format !== "opaque" && <TryForm store={store} session={session} base={base} group={group.name} goTo={goTo} />}
    </section>
  );
}

/** It reads the text only while it is open, since that can be large. */
function LimitSums({ text, nodes }: { text: string; nodes: number }) {
  const [open, setOpen] = useState(false);
  const places = useMemo(() => (open ? configSums(parsed(text), nodes) : []), [open, text, nodes]);
  return (
    <details onToggle={(e) => setOpen(e.currentTarget.open)} data-testid="limit-sums">
      <summary>Effective rate limits</summary>
      <ul class="editfindings">{places.map((p, i) => <li key={i}><strong>{p.place}</strong> {p.sums.join(" ")}</li>)}</ul>
    </details>
  );
}

function verdictWords(s: SessionState): string {
  if (s.newer) return `Merge revision ${s.newer.revision} first.`;
  const faults = plural(s.findings.filter((f) => f.severity === "error").length, "error");
  return { unknown: "Draft, not checked yet.", checking: "The manager is checking the draft…", valid: "The draft is valid.", refused: `The draft has ${faults}.` }[s.verdict];
}

function Remove({ store, group, endpoint: { method, path }, etag }: { store: Store; group: string; endpoint: { method: string; path: string }; etag: string }) {
  const action = removeEndpoint(group, method, path, etag);
  return (
    <div class="apart">
      <More label="Actions" testid="actions">
        <Act
          store={store} action={action} label="Remove endpoint" danger testid="remove-endpoint"
          effect={<p>This creates a revision without <strong>{method} {path}</strong>. You can review the endpoint's traffic before you roll it out.</p>}
          after={(d) => d.state === "done" && navigate(store, `${groupHref(group)}?rollout=${(d.body as Edited).number}`)}
        />
      </More>
      <Progress store={store} of={action.key} done={() => ""} />
    </div>
  );
}
