// The line of the manager's --notice. The demo uses it to say how to cause an incident.

import { type Store, useStore } from "../store";

export function ManagerNotice({ store }: { store: Store }) {
  const text = useStore(store, (s) => s.overview?.cluster.notice);
  if (!text) return null;
  return (
    <aside class="stale-note manager-notice" aria-label="Notice" data-testid="manager-notice">
      {text.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part))}
    </aside>
  );
}
