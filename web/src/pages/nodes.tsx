// The views that are one table each.

import { BackendsTable, NodesTable } from "../components/fleet";
import { BackendForms, NodeForms } from "../components/menu";
import { WindowName, WindowPicker } from "../components/window";
import { exact } from "../format";
import { type Store, useStore } from "../store";

export function NodesPage({ store }: { store: Store }) {
  const overview = useStore(store, (s) => s.overview);
  const counts = Object.entries(overview?.cluster.nodes ?? {}).filter(([, n]) => n > 0);
  const unmanaged = overview?.cluster.unmanaged ?? 0;
  const states = [...counts.map(([state, n]) => `${exact(n)} ${state}`), ...(unmanaged > 0 ? [`${exact(unmanaged)} unmanaged`] : [])];
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Nodes</h1>
        <NodeForms here="Nodes" />
        <span class="aside">{states.join(", ")}</span>
        <WindowName store={store} />
        <WindowPicker store={store} />
      </header>
      <NodesTable store={store} whole />
    </section>
  );
}

export function BackendsPage({ store }: { store: Store }) {
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Backends</h1>
        <BackendForms here="Table" />
        <WindowName store={store} />
        <WindowPicker store={store} />
      </header>
      <BackendsTable store={store} whole />
    </section>
  );
}
