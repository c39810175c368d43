// Two revisions compared: by what they mean, with the traffic of what changes,
// and side by side.

import { useMemo, useState } from "preact/hooks";
import type { Diff, EndpointDiff, FieldDiff } from "../api";
import { Pending } from "../components/act";
import type { Column } from "../components/column";
import { Impacts } from "../components/impacts";
import { FEW, FilterBox, Table } from "../components/table";
import { COUNT, figure, RATE, SHARE } from "../figure";
import { matches, parseFilter } from "../filter";
import { exact, plural } from "../format";
import { hunks, layOut, pairLines } from "../linediff";
import { maskKeys } from "../maskkeys";
import { navigate } from "../navigate";
import { bytesPath, revisionsPath, structuralDiffPath } from "../resources";
import { diffHref, groupHref } from "../routes";
import { type Store, useData, useStore } from "../store";

/** Longer texts than this are not compared in the browser. */
const MOST_CHARS = 8_000_000;
/** More lines than this are not drawn. */
const MOST_LINES = 5000;
/** Nor are more endpoints than this, but for those that go with traffic. */
const MOST_ENDPOINTS = 50;

const losesTraffic = (e: EndpointDiff): boolean => e.change === "removed" && (e.traffic?.requests ?? 0) > 0;

export function DiffPage({ store, id }: { store: Store; id: string }) {
  const query = useStore(store, (s) => s.route.query);
  const [from, to] = [Number(query.get("from")), Number(query.get("to"))];
  const revisions = useData(store, revisionsPath(id));
  const all = [...(revisions.body?.items ?? [])].sort((a, b) => b.number - a.number);
  const shaOf = (n: number): string | undefined => all.find((r) => r.number === n)?.sha256;
  const left = useBytes(store, shaOf(from));
  const right = useBytes(store, shaOf(to));
  const structure = useData(store, structuralDiffPath(id, from, to));
  const missing = revisions.body !== undefined && [from, to].find((n) => shaOf(n) === undefined);
  const pick = (name: string, now: number, go: (n: number) => string) => (
    <label>{name} <select value={now} onChange={(e) => navigate(store, go(Number(e.currentTarget.value)))}>{all.map((r) => <option key={r.number} value={r.number}>{r.number}{r.message ? ` ${r.message.slice(0, 60)}` : ""}</option>)}</select></label>
  );
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/config">Configuration</a> / <a href={groupHref(id)}>{id}</a> / </span>{from} → {to}</h1>
          <span class="pick">{pick("From", from, (n) => diffHref(id, n, to))} {pick("to", to, (n) => diffHref(id, from, n))}</span>
        </header>
        {missing !== false && missing !== undefined ? <p class="problem">There is no revision {missing} of {id}, or its content was deleted with the old history.</p> : null}
        <Pending what="The structure" state={structure.state} problem={structure.problem} has={structure.body !== undefined}>
          {structure.body && <Structure d={structure.body} />}
        </Pending>
      </section>
      <section aria-labelledby="lines-title">
        <header class="bar"><h2 id="lines-title">Side by side</h2></header>
        {[left, right].map((x, i) => x.state === "failed" && <p key={i} class="problem">Revision {i === 0 ? from : to} cannot be read: {x.problem}.</p>)}
        {left.body !== undefined && right.body !== undefined ? <SideBySide before={left.body} after={right.body} left={`Revision ${from}`} right={`Revision ${to}`} label="Side by side" /> : left.state !== "failed" && right.state !== "failed" && !missing && <p class="waiting">Loading both revisions…</p>}
      </section>
    </>
  );
}

function useBytes(store: Store, sha: string | undefined) {
  return useData(store, sha === undefined ? undefined : bytesPath(sha));
}

const SIGNS: Record<string, string> = { added: "+", removed: "−", changed: "~" };

export function Structure({ d }: { d: Diff }) {
  const endpoints = [...(d.endpoints ?? [])].sort((a, b) => (b.traffic?.requests ?? 0) - (a.traffic?.requests ?? 0));
  const [filter, setFilter] = useState("");
  const terms = parseFilter(filter, ["endpoint", "change", "value"]);
  const kept = endpoints.filter((e) => matches(terms, { endpoint: e.endpoint, change: e.change, value: (e.fields ?? []).flatMap((f) => [f.path, f.before ?? "", f.after ?? ""]) }));
  const shown = kept.filter((e, i) => i < MOST_ENDPOINTS || losesTraffic(e));
  const service = d.service ?? [];
  return (
    <div class="structure" data-testid="structure">
      {d.removes_traffic && <p class="problem bad"><strong>An endpoint that has traffic is removed.</strong> Its clients will get 404.</p>}
      <Impacts of={d} />
      {d.note && <p class="note">{d.note}</p>}
      {endpoints.length === 0 && service.length === 0 && !d.lines && <p class="none">No endpoints or settings differ.</p>}
      {endpoints.length > FEW && <FilterBox what="endpoints that differ" hint="/orders change:removed" filter={filter} onFilter={setFilter} kept={kept.length} all={endpoints.length} />}
      {shown.length > 0 && (
        <Table
          caption="Changed endpoints" columns={COLUMNS} rows={shown} whole id={(e) => e.endpoint} testid={(e) => `diff-row-${e.endpoint}`} empty=""
          detail={(e) => e.change === "changed" && e.fields?.length ? <Fields fields={e.fields} /> : undefined}
        />
      )}
      {shown.length < kept.length && <p class="aside">Not shown: {plural(kept.length - shown.length, "endpoint")} with the least traffic. The filter finds them, and <code>binnacle config diff</code> lists all.</p>}
      {service.length > 0 && (
        <div class="tablebox">
          <h2>Service settings</h2>
          <Fields fields={service} />
        </div>
      )}
    </div>
  );
}

/** What is new has had no traffic yet. */
const trafficOf = (e: EndpointDiff) => (e.change === "added" && e.traffic?.requests === 0 ? null : e.traffic);
const markLoss = (text: string, e: EndpointDiff) => <span class={losesTraffic(e) ? "tone-bad" : undefined}>{text}</span>;

const COLUMNS: Column<EndpointDiff>[] = [
  {
    key: "endpoint", label: "Endpoint", wrap: true, sort: (e) => e.endpoint, raw: (e) => e.endpoint,
    cell: (e) => <code class={`change-${e.change}`}><span aria-hidden="true">{SIGNS[e.change] ?? "~"} </span>{e.endpoint}</code>,
  },
  { key: "what", label: "Change", sort: (e) => e.change, cell: (e) => markLoss(e.change + (e.fields?.length ? `, ${plural(e.fields.length, "value")}` : ""), e) },
  { key: "requests", label: "Requests, 24 h", figure: (e) => figure(COUNT, trafficOf(e)?.requests), dress: markLoss },
  { key: "rate", label: "Mean, 24 h", figure: (e) => figure(RATE, trafficOf(e)?.requests_per_second) },
  { key: "errors", label: "Errors", title: "Counted by status: all responses from 500 on", figure: (e) => figure(SHARE, trafficOf(e)?.error_ratio) },
];

function Fields({ fields }: { fields: readonly FieldDiff[] }) {
  return (
    <ul class="fields">
      {fields.map((f) => (
        <li key={f.path}>
          <code>{f.path}</code>
          <span>{f.before !== undefined && f.before !== "" ? <del>{f.before}</del> : <span class="aside">not set</span>} → {f.after !== undefined && f.after !== "" ? <ins>{f.after}</ins> : <span class="aside">not set</span>}</span>
        </li>
      ))}
    </ul>
  );
}

/** left and right name the two texts, and label the comparison, for a screen reader. */
export function SideBySide({ before, after, left, right, label }: { before: string; after: string; left: string; right: string; label: string }) {
  const result = useMemo(() => {
    if (before.length + after.length > MOST_CHARS) return undefined;
    const [older = "", newer = ""] = maskKeys([before, after]);
    const [a, b] = [layOut(older), layOut(newer)];
    return { ...hunks(pairLines(a.text, b.text)), laidOut: a.laidOut || b.laidOut };
  }, [before, after]);
  if (!result) return <p class="note">Together they have {exact(before.length + after.length)} characters, too many to compare here: use <code>binnacle config diff</code>.</p>;
  const lines = result.hunks.reduce((n, h) => n + h.pairs.length, 0);
  if (lines > MOST_LINES) return <p class="note">The differences span {exact(lines)} lines, too many to show here.</p>;
  if (result.hunks.length === 0) return <p class="none">The files are identical.</p>;
  return (
    <>
      {result.laidOut && <p class="aside">One file was a single line and has been formatted for comparison.</p>}
      <div class="tablebox scroll" tabIndex={0} role="region" aria-label={`${label}, scrolling`}>
        <table class="sides" data-testid="sides">
          <colgroup><col class="number" /><col /><col class="number" /><col /></colgroup>
          <thead class="sr"><tr><th scope="col">Line</th><th scope="col">{left}</th><th scope="col">Line</th><th scope="col">{right}</th></tr></thead>
          {result.hunks.map((h, i) => (
            <tbody key={i}>
              {h.skipped > 0 && <Skipped n={h.skipped} />}
              {h.pairs.map((p, k) => (
                <tr key={k} class={`pair-${p.kind}`}>
                  <td class="lineno">{p.leftLine}</td>
                  <td class={p.left === undefined ? "nothing" : "left"}>{p.left}</td>
                  <td class="lineno">{p.rightLine}</td>
                  <td class={p.right === undefined ? "nothing" : "right"}>{p.right}</td>
                </tr>
              ))}
            </tbody>
          ))}
          {result.skipped > 0 && <tbody><Skipped n={result.skipped} /></tbody>}
        </table>
      </div>
    </>
  );
}

function Skipped({ n }: { n: number }) {
  return <tr class="skipped"><td colSpan={4}>{plural(n, "unchanged line")}</td></tr>;
}
