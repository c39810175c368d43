// All endpoints that had requests in the window.

import { EndpointsTable } from "../components/endpoints";
import { WindowName, WindowPicker } from "../components/window";
import { type Store, useStore } from "../store";

export function EndpointsPage({ store }: { store: Store }) {
  const group = useStore(store, (s) => s.route.query.get("group") ?? "");
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Endpoints</h1>
        {group && <span class="aside">in group {group}; <a class="linkish" href="/endpoints">show all groups</a></span>}
        <WindowName store={store} />
        <WindowPicker store={store} />
      </header>
      <EndpointsTable store={store} whole group={group} />
    </section>
  );
}
