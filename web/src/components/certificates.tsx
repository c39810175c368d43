// The TLS certificates that a node has in use.

import type { Certificate } from "../api";
import type { Column } from "./column";
import { Table } from "./table";
import { hoverTime, NONE, parseTime, span } from "../format";

/** From here on the alert BinnacleNodeCertificateEnds fires. */
const SOON_MS = 14 * 86_400_000;

export function Expiry({ certificate, now }: { certificate: Certificate; now: number }) {
  const at = parseTime(certificate.expires);
  if (at === undefined) return <>{NONE}</>;
  const tone = at <= now ? "tone-bad" : at - now < SOON_MS ? "tone-warn" : undefined;
  return <time dateTime={certificate.expires} title={hoverTime(at, now)} class={tone}>{at > now ? `${span(at - now)} left` : "expired"}</time>;
}

export function Certificates({ list, now }: { list: readonly Certificate[]; now: number }) {
  if (list.length === 0) return null;
  const columns: Column<Certificate>[] = [
    { key: "names", label: "Names", wrap: true, sort: (c) => c.names?.[0], cell: (c) => c.names?.join(", ") || NONE },
    { key: "use", label: "Use", sort: (c) => c.use, cell: (c) => c.use },
    { key: "expiry", label: "Expiry", sort: (c) => parseTime(c.expires), cell: (c) => <Expiry certificate={c} now={now} /> },
    { key: "issuer", label: "Issuer", wrap: true, sort: (c) => c.issuer, cell: (c) => c.issuer || NONE },
    { key: "serial", label: "Serial", wrap: true, sort: (c) => c.serial, cell: (c) => <code>{c.serial}</code> },
    { key: "file", label: "File", wrap: true, sort: (c) => c.file, cell: (c) => <code>{c.file}</code> },
  ];
  return (
    <section aria-labelledby="certificates-title" data-testid="certificates">
      <header class="bar"><h2 id="certificates-title">Certificates</h2></header>
      {list.map((c) => c.problem && <p key={c.use + c.file} class="note"><strong class="tone-warn">The new content of {c.file} is ignored</strong>: {c.problem}</p>)}
      <Table caption="Certificates" columns={columns} rows={list} id={(c) => c.use + c.file} testid={(c) => `certificate-row-${c.use}`} empty="" />
    </section>
  );
}
