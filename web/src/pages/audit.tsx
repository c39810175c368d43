// Who did what: the audit log, newest first, and whether it is as it was written.

import type { AuditRecord, AuditVerdict } from "../api";
import { Pending } from "../components/act";
import { type Column, exportOnly } from "../components/column";
import { Time } from "../components/marks";
import { FilterBox, Table } from "../components/table";
import { figure, NUMBER } from "../figure";
import { exact, parseTime } from "../format";
import { navigate } from "../navigate";
import { auditPath, auditVerdictPath } from "../resources";
import { withKey, withParams } from "../routes";
import { managerNow, type Store, useData, useStore } from "../store";

export function AuditPage({ store }: { store: Store }) {
  const verdict = useData(store, auditVerdictPath);
  const query = useStore(store, (s) => s.route.query);
  const filter = query.get("q") ?? "";
  const got = useData(store, auditPath(filter));
  const now = managerNow(store.state, Date.now());
  const columns: Column<AuditRecord>[] = [
    { key: "time", label: "Time", sort: (r) => parseTime(r.time), cell: (r) => <Time at={parseTime(r.time)} now={now} exact /> },
    { key: "who", label: "Who", sort: (r) => r.actor, cell: (r) => <span title={[r.role && `role ${r.role}`, r.token && `token ${r.token}`, r.session && `session ${r.session}`].filter(Boolean).join(", ")}>{r.actor}</span> },
    { key: "words", label: "Description", wrap: true, isFurther: true, sort: (r) => r.description, cell: (r) => <span title={r.action}>{r.description}</span> },
    exportOnly("what", "Action", (r) => r.action),
    exportOnly("about", "Target", (r) => r.target ?? ""),
    { key: "status", label: "Result", figure: (r) => figure(NUMBER, r.status), dress: (text, r) => <span class={r.status >= 400 || r.reason ? "tone-warn" : undefined}>{text}</span> },
    { key: "from", label: "From", minor: true, sort: (r) => r.from, cell: (r) => r.from ?? "" },
    ...(got.body?.items?.some((r) => r.manager) ? [{ key: "manager", label: "Manager", minor: true, sort: (r: AuditRecord) => r.manager, cell: (r: AuditRecord) => r.manager ?? "" }] : []),
    { key: "change", label: "Change", wrap: true, sort: (r) => r.change, cell: (r) => r.change ?? "" },
  ];
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Audit log</h1>
        <a class="button button-plain" href="/v1/audit/export" download>Export</a>
      </header>
      {verdict.body && <Verdict of={verdict.body} />}
      {verdict.body?.other_logs && <p class="note">This list does not include the records of {verdict.body.other_logs}. Read them on that manager's page.</p>}
      <FilterBox what="audit log" hint="who:ci status:403" filter={filter} onFilter={(q) => navigate(store, withKey(query, "q", q), true)} />
      {got.body?.more && <p class="aside" data-testid="audit-more">These are the newest {exact(got.body.items?.length ?? 0)} records{filter && " that match"}. The filter searches all records, and the export has all that match.</p>}
      <Pending what="The audit log" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table
          caption="Audit log" columns={columns} rows={got.body?.items ?? []} id={(r) => r.hash} testid={(r) => `audit-row-${r.seq}`}
          exportHref={got.body?.more ? withParams("/v1/audit/csv", { filter }) : undefined}
          empty={filter ? "No record of the whole log matches the filter." : "No changes or denied requests have been recorded."}
        />
      </Pending>
    </section>
  );
}

function Verdict({ of: v }: { of: AuditVerdict }) {
  if (!v.ok) return <p class="problem" role="alert" data-testid="audit-fault">The log failed its integrity check: {v.fault}.</p>;
  if (v.records === 0) return null;
  return <p class="aside" data-testid="audit-verdict">All {exact(v.records)} records passed the integrity check. The newest has the hash <code>{v.head?.slice(0, 16)}</code>.</p>;
}
