// A new revision: choose or paste a configuration, have it checked, keep it.
// Nothing changes on any node before it is rolled out.

import { useEffect, useReducer, useRef, useState } from "preact/hooks";
import { may } from "../access";
import type { CreatedRevision, Fault } from "../api";
import { GitNote } from "../components/revision";
import { LeftOutDrafts } from "../components/revisionstate";
import { bytes, exact, plural } from "../format";
import { FINDING_OUT } from "../saverevision";
import { groupsPath, revisionsPath } from "../resources";
import { diffHref, groupHref } from "../routes";
import { type Store, useData, useStore } from "../store";
import { type Outcome, Upload } from "../uploading";

/** Lines shown before and after a faulty one. */
const CONTEXT = 2;

export function UploadPage({ store }: { store: Store }) {
  const id = useStore(store, (s) => s.route.id);
  const mayPush = useStore(store, (s) => may(s.me, "operator", "", id));
  const [, render] = useReducer((n: number) => n + 1, 0);
  const [upload] = useState(() => Upload.of(id));
  upload.onChange = () => render(undefined);
  const { text, fileName, message, format, outcome } = upload.state;
  const area = useRef<HTMLTextAreaElement>(null);
  const result = useRef<HTMLDivElement>(null);
  const revisions = useData(store, revisionsPath(id));
  const newest = revisions.status === 404 ? 0 : revisions.body?.items?.reduce((n, r) => Math.max(n, r.number), 0); // a group that is yet to be made
  const group = useData(store, groupsPath).body?.items?.find((g) => g.name === id);
  useEffect(() => {
    if (outcome) result.current?.scrollIntoView({ block: "nearest" });
    if (outcome?.kind === "saved") store.readAgain();
  }, [outcome]);
  const cannotSend = text.trim() === "" || upload.isBusy;
  const take = async (f: File | undefined): Promise<void> => {
    if (f) upload.edit({ fileName: f.name, text: await f.text() });
  };
  const goTo = (f: Fault): void => {
    const t = area.current;
    if (!t || !f.line) return;
    const from = text
      .split("\n")
      .slice(0, f.line - 1)
      .reduce((n, l) => n + l.length + 1, 0);
    t.focus();
    t.setSelectionRange(from, from + (text.split("\n")[f.line - 1]?.length ?? 0));
    t.scrollTop = Math.max(0, (f.line - 6) * 18);
  };
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">
          <span class="crumb">
            <a href="/config">Configuration</a> / <a href={groupHref(id)}>{id}</a> /{" "}
          </span>
          Upload
        </h1>
        <span class="aside">
          {newest !== undefined && `the newest revision is ${newest === 0 ? "none" : newest}`}
          {group ? `, format ${group.format}` : ""}
        </span>
      </header>
      <GitNote group={group} />
      <div
        class="panel form"
        onDragOver={(e) => e.preventDefault()}
        onDrop={(e) => {
          e.preventDefault();
          void take(e.dataTransfer?.files[0]);
        }}
      >
        <div class="row">
          <label class="button button-plain filebutton">
            Choose a file
            <input
              type="file"
              class="sr"
              accept=".json,.yaml,.yml,.toml,application/json,text/plain"
              onChange={(e) => void take(e.currentTarget.files?.[0])}
            />
          </label>
          <span class="aside">
            {fileName || "or paste it, or drop it here"}
            {text !== "" &&
              ` · ${bytes(new TextEncoder().encode(text).length)}, ${plural(text.split("\n").length, "line")}`}
          </span>
        </div>
        <label class="field">
          Configuration
          <textarea
            ref={area}
            class="code"
            rows={18}
            spellcheck={false}
            value={text}
            readOnly={upload.isBusy}
            onInput={(e) => upload.edit({ text: e.currentTarget.value })}
            wrap="off"
            data-testid="config-text"
            placeholder={group?.format === "opaque" ? "" : '{\n  "version": 3,\n  …\n}'}
          />
        </label>
        <label class="field">
          Describe the change
          <input
            type="text"
            value={message}
            maxLength={200}
            placeholder="raise the timeout of /search"
            readOnly={upload.isBusy}
            onInput={(e) => upload.edit({ message: e.currentTarget.value, outcome })}
            data-testid="config-message"
          />
        </label>
        {newest === 0 && (
          <label class="field short">
            Group format (cannot be changed later)
            <select value={format} onChange={(e) => upload.edit({ format: e.currentTarget.value })}>
              <option value="krakend">krakend: parsed, built and compared by endpoints</option>
              <option value="opaque">opaque: for a supervised program, checked by the gateway's own command</option>
            </select>
          </label>
        )}
        {mayPush && (
          <div class="row">
            <button
              type="button"
              class="button button-plain"
              disabled={cannotSend}
              onClick={() => void upload.check()}
              data-testid="check"
            >
              Check
            </button>
            <button
              type="button"
              class="button button-primary"
              disabled={cannotSend || Boolean(group?.git)}
              onClick={() => void upload.push()}
              data-testid="push"
            >
              Push
            </button>
            <span class="aside">Push saves it as a revision. Gateways are not affected until you roll it out.</span>
          </div>
        )}
      </div>
      <div ref={result}>
        {upload.isBusy && (
          <p class="going" role="status">
            {outcome?.kind === "lost" ? FINDING_OUT : "waiting for the manager…"}
          </p>
        )}
        {outcome?.kind === "refused" && (
          <Faults text={text} faults={outcome.faults} problem={outcome.problem} goTo={goTo} />
        )}
        {outcome?.kind === "valid" && <Valid plan={outcome.plan} />}
        {outcome?.kind === "outdated" && <Outdated group={id} {...outcome} />}
        {outcome?.kind === "asks" && <Question upload={upload} plan={outcome.plan} />}
        {outcome?.kind === "saved" && <Saved desired={group?.desired ?? 0} {...outcome} />}
      </div>
    </section>
  );
}

function Valid({ plan }: { plan: CreatedRevision }) {
  return (
    <div class="note good" role="status" data-testid="accepted">
      <p>
        <strong>The configuration is valid.</strong>{" "}
        {plan.existing ? `It is identical to revision ${plan.number}.` : "It is ready to push."}
      </p>
      <LeftOutDrafts drafts={plan.left_out} verb="would be left out" />
      <Warnings faults={plan.warnings ?? []} />
    </div>
  );
}

function Outdated({ group, problem, from, to }: Extract<Outcome, { kind: "outdated" }> & { group: string }) {
  return (
    <div class="note" role="alert" data-testid="outdated">
      <p>
        <strong>Nothing was saved</strong>, because {problem}.
      </p>
      <p>
        Your text is kept, and Push now replaces revision {to}.{" "}
        {from > 0 && <a href={diffHref(group, from, to)}>See what has changed</a>}
      </p>
    </div>
  );
}

function Question({ upload, plan }: { upload: Upload; plan: CreatedRevision }) {
  return (
    <div class="note" role="alert" data-testid="drafts-question">
      <p>
        <strong>This file lacks somebody else's work.</strong> Nothing is saved yet.
      </p>
      <LeftOutDrafts drafts={plan.left_out} verb="would be left out" />
      <div class="row">
        <button
          type="button"
          class="button button-primary"
          onClick={() => void upload.decide(plan, true)}
          data-testid="keep-drafts"
        >
          Push, and keep that work on top
        </button>
        <button
          type="button"
          class="button button-plain"
          onClick={() => void upload.decide(plan, false)}
          data-testid="leave-drafts"
        >
          Push without it
        </button>
      </div>
    </div>
  );
}

function Saved({ plan, made, kept, desired }: Extract<Outcome, { kind: "saved" }> & { desired: number }) {
  const page = groupHref(made.group);
  return (
    <div class="note good" role="status" data-testid="made">
      <p>
        <strong>
          {plan.existing ? `This is identical to revision ${made.number}.` : `Revision ${made.number} is saved.`}
        </strong>{" "}
        No gateway runs it until you roll it out.
      </p>
      {kept.length === 0 && <LeftOutDrafts drafts={plan.left_out} verb="is left out" />}
      {kept.map((k) => (
        <p key={k.draft}>
          {k.revision
            ? `The change of revision ${k.draft} is kept in revision ${k.revision}.`
            : `Revision ${k.draft} stays left out: ${k.problem}.`}
        </p>
      ))}
      <Warnings faults={plan.warnings ?? []} />
      <p class="links">
        <a href={`${page}?rollout=${made.number}`} data-testid="to-rollout">
          Roll it out…
        </a>
        {desired > 0 && desired !== made.number && (
          <a href={diffHref(made.group, desired, made.number)}>Compare with {desired}</a>
        )}
        <a href={page}>Go to the group</a>
      </p>
    </div>
  );
}

function Warnings({ faults }: { faults: readonly Fault[] }) {
  if (faults.length === 0) return null;
  return (
    <ul>
      {faults.map((f, i) => (
        <li key={i}>
          {f.line ? `line ${f.line}: ` : ""}
          {f.detail ?? f.message}
        </li>
      ))}
    </ul>
  );
}

/** All reasons for which a configuration is refused, each at its line. */
function Faults({
  text,
  faults,
  problem,
  goTo,
}: {
  text: string;
  faults: readonly Fault[];
  problem: string;
  goTo: (f: Fault) => void;
}) {
  const lines = text.split("\n");
  const reasons = faults.filter((f) => f.stage !== "warning").length;
  return (
    <div class="faults" role="alert" data-testid="faults">
      <p class="problem">
        <strong>Refused{reasons > 0 ? `, for ${plural(reasons, "reason")}` : ""}.</strong>{" "}
        {reasons === 0 ? problem : "Nothing was saved."}
      </p>
      {faults.map((f, i) => (
        <div key={i} class="fault" data-testid="fault">
          <p>
            {f.line ? (
              <button type="button" class="linkish" onClick={() => goTo(f)}>
                Line {exact(f.line)}
                {f.column ? `, column ${exact(f.column)}` : ""}
              </button>
            ) : (
              <span>No line</span>
            )}
            <span class="tag">{f.stage}</span> {f.path && <code>{f.path}</code>}
          </p>
          <p class="tone-bad">{f.detail ?? f.message}</p>
          {f.line && lines[f.line - 1] !== undefined && (
            <pre class="excerpt">
              {lines.slice(Math.max(0, f.line - 1 - CONTEXT), f.line + CONTEXT).map((l, k) => {
                const n = Math.max(0, (f.line ?? 1) - 1 - CONTEXT) + k + 1;
                return (
                  <span key={n} class={n === f.line ? "faulty" : undefined}>
                    <span class="lineno">{n}</span>
                    {cut(l)}
                    {"\n"}
                  </span>
                );
              })}
            </pre>
          )}
        </div>
      ))}
    </div>
  );
}

/** A line that is longer than a screen is cut: a configuration may be one line. */
const cut = (l: string): string => (l.length > 300 ? `${l.slice(0, 300)}…` : l);
