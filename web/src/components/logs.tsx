// A node's recent warnings and errors.

import { may } from "../access";
import type { Node } from "../api";
import { and, exact, parseTime } from "../format";
import { nodeLogsPath } from "../resources";
import { windowLabel } from "../routes";
import { managerNow, type Store, useData, useStore, useWindow } from "../store";
import { Pending } from "./act";
import { Shape, Time } from "./marks";

export function NodeLog({ store, node }: { store: Store; node: Node }) {
  const w = useWindow(store);
  const me = useStore(store, (s) => s.me);
  const got = useData(store, nodeLogsPath(node.id, w));
  const now = managerNow(store.state, Date.now());
  const lines = [...(got.body?.items ?? [])].reverse();
  return (
    <section aria-labelledby="log-title" data-testid="log">
      <header class="bar"><h2 id="log-title">Warnings and errors</h2><span class="aside">{windowLabel(w, now)}</span></header>
      {!may(me, "operator", "", node.group) ? <p class="calm">You need the operator role to view a gateway's log.</p> : (
        <Pending what="The log" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <Unreachable managers={got.body?.unreachable} />
          {lines.length === 0 ? <p class="calm">None. The manager keeps only the most recent lines.</p> : (
            <div class="logbox" tabIndex={0} role="region" aria-label="Log lines, scrolling">
              <ol class="events log">
                {lines.map((l) => (
                  <li key={l.first + l.message}>
                    <Time at={parseTime(l.last)} now={now} exact />
                    <span><Shape tone={l.level === "error" ? "bad" : "warn"} /> {l.level}</span>
                    <code class="message">{l.message}</code>
                    <span class="aside">{l.count > 1 && <>{exact(l.count)} times since <Time at={parseTime(l.first)} now={now} />, </>}{l.source}</span>
                  </li>
                ))}
              </ol>
            </div>
          )}
        </Pending>
      )}
    </section>
  );
}

/** Says that a response lacks the share of some managers of a group. */
export function Unreachable({ managers }: { managers: readonly string[] | undefined }) {
  return managers?.length ? <p class="note">This may be incomplete, because {and(managers)} did not respond.</p> : null;
}
