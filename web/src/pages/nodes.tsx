// All gateways.

import { Incomplete } from "../components/gaps";
import { NodesTable } from "../components/fleet";
import { phaseOf } from "../components/marks";
import { NamePicker, useChosenGroups } from "../components/names";
import { WindowPicker } from "../components/window";
import { exact } from "../format";
import { trafficPath } from "../question";
import { sparklinesPath } from "../resources";
import { type Store, useData, useStore, useWindow } from "../store";

export function NodesPage({ store }: { store: Store }) {
  const overview = useStore(store, (s) => s.overview);
  const w = useWindow(store);
  const [traffic, steps] = [useData(store, trafficPath(w, { by: "node" })), useData(store, sparklinesPath(w))];
  const isChosen = useChosenGroups(store);
  const all = (overview?.nodes ?? []).filter((n) => isChosen([n.group])).map((n) => phaseOf(n).replaceAll("_", " "));
  const states = [...new Set(all)].map((state) => `${exact(all.filter((s) => s === state).length)} ${state}`);
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Gateways</h1>
        <span class="aside">{states.join(", ")}</span>
        <WindowPicker store={store} />
      </header>
      <NamePicker store={store} />
      {traffic.problem && <p class="problem" role="status">The traffic could not be loaded: {traffic.problem}.</p>}
      <Incomplete store={store} list={traffic.body} />
      <NodesTable store={store} traffic={traffic.body} steps={steps.body} />
    </section>
  );
}
