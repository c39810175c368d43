// Names and values of one thing.

import type { ComponentChildren } from "preact";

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
