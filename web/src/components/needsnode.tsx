// What a view says in place of its content until a managed gateway has joined.

import type { ComponentChildren } from "preact";

export function NeedsNode({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <section class="gone" data-testid="needs-node">
      <h1>{title}</h1>
      <p>{children}</p>
      <p>
        A managed gateway is <code>binnacle-gateway</code> with one more block in its <code>krakend.json</code>. None
        has joined yet. <a href="/senders#join">Show the block</a>
      </p>
    </section>
  );
}
