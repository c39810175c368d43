// All endpoints that had requests in the window.

import { EndpointsTable } from "../components/endpoints";
import { WindowName, WindowPicker } from "../components/window";
import type { Store } from "../store";

export function EndpointsPage({ store }: { store: Store }) {
  return (
    <section aria-labelledby="title">
      <header class="bar">
        <h1 id="title">Endpoints</h1>
        <WindowName store={store} />
        <WindowPicker store={store} />
      </header>
      <EndpointsTable store={store} whole />
    </section>
  );
}
