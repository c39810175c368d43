// The page of a manager without gateways: who has sent something so far, and how to add one.

import { useState } from "preact/hooks";
import { Setup } from "../components/setup";
import { SetupList } from "../components/setuplist";
import { span } from "../format";
import { type Store, useNow } from "../store";
import { Senders } from "./senders";

export function Empty({ store }: { store: Store }) {
  const now = useNow();
  const [opened] = useState(now);
  return (
    <>
      <section class="empty" data-testid="empty">
        <h1 data-testid="sentence">No gateway is reporting yet.</h1>
        <p class="watching" role="status">
          <span class="pulse" aria-hidden="true" />
          waiting for the first gateway… <span class="aside">{span(now - opened)}</span>
        </p>
        <Senders store={store} />
      </section>
      <Setup store={store} />
      <SetupList store={store} />
    </>
  );
}
