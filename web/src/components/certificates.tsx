// The TLS certificates that a node has in use.

import type { Certificate } from "../api";
import { PlainTable } from "./table";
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
  return (
    <section aria-labelledby="certificates-title" data-testid="certificates">
      <header class="bar"><h2 id="certificates-title">Certificates</h2></header>
      {list.map((c) => c.problem && <p key={c.use + c.file} class="note"><strong class="tone-warn">The new content of {c.file} is ignored</strong>: {c.problem}</p>)}
      <PlainTable name="Certificates">
        <table class="rows">
          <thead>
            <tr>{["Names", "Use", "Expiry", "Issuer", "Serial", "File"].map((name) => <th key={name} scope="col">{name}</th>)}</tr>
          </thead>
          <tbody>
            {list.map((c) => (
              <tr key={c.use + c.file}>
                <th scope="row" class="wrap">{c.names?.join(", ") || NONE}</th>
                <td data-label="Use">{c.use}</td>
                <td data-label="Expiry"><Expiry certificate={c} now={now} /></td>
                <td data-label="Issuer" class="wrap">{c.issuer || NONE}</td>
                <td data-label="Serial" class="wrap"><code>{c.serial}</code></td>
                <td data-label="File" class="wrap"><code>{c.file}</code></td>
              </tr>
            ))}
          </tbody>
        </table>
      </PlainTable>
    </section>
  );
}
