// Whom a change touches.

import type { Diff } from "../api";
import { exact } from "../format";

/** A sentence of the manager, whose names stand in backquotes. */
export function Sentence({ text }: { text: string }) {
  return <>{text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}</>;
}

export function Impacts({ of: d }: { of: Diff }) {
  if (!d.impacts?.length) return null;
  return (
    <ul class="impacts" data-testid="impacts">
      {d.impacts.map((i) => <li key={i.text} class={i.requests > 0 || i.needs_consent ? "tone-bad" : undefined}>The change <Sentence text={i.text} />.</li>)}
      {d.more_impacts ? <li>It has {exact(d.more_impacts)} more effects on endpoints, origins or keys.</li> : null}
    </ul>
  );
}
