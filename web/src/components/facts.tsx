// Names and values of one thing.

import type { ComponentChildren } from "preact";
import type { Activity, Latency } from "../api";
import { exact, NONE, rate, ratio, seconds } from "../format";

export function Facts({ children }: { children: ComponentChildren }) {
  return <dl class="facts">{children}</dl>;
}

export function Fact({ name, children, testid }: { name: string; children: ComponentChildren; testid?: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd data-testid={testid}>{children}</dd>
    </div>
  );
}

export function Quantiles({ latency: l }: { latency: Latency | null | undefined }) {
  return <Fact name="p50 · p95 · p99" testid="quantiles">{l ? `${seconds(l.p50)} · ${seconds(l.p95)} · ${seconds(l.p99)}` : NONE}</Fact>;
}

export function ActivityFacts({ a, window, calls = false }: { a: Activity | null; window: string; calls?: boolean }) {
  if (!a) return <p class="silent">No data, {window}.</p>;
  return (
    <Facts>
      <Fact name={`${calls ? "Calls" : "Requests"}, ${window}`}>{rate(a.requests_per_second)}</Fact>
      <Fact name="Error ratio">{ratio(a.error_ratio)}</Fact>
      <Fact name="Errors">{exact(a.errors)}</Fact>
      <Fact name="4xx">{exact(a.client_errors)}</Fact>
      <Quantiles latency={a.latency} />
      <Fact name="Total">{exact(a.requests_total)}</Fact>
    </Facts>
  );
}

/** Says that a thing is not, or no longer, there. */
export function Gone({ what, id, loading, href, all }: { what: string; id: string; loading: boolean; href: string; all: string }) {
  return loading ? (
    <p class="waiting">Connecting to the manager…</p>
  ) : (
    <section class="gone">
      <h1>There is no {what} {id}</h1>
      <p>It may have been removed, or the link may be wrong. <a href={href}>{all}</a></p>
    </section>
  );
}
