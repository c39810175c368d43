// The views of availability and objectives are loaded when one of them is opened, so other views do not wait for them.

import { useEffect, useState } from "preact/hooks";
import type { Store } from "../store";

type Views = typeof import("./objectives");

export function LaterPage({ store, view }: { store: Store; view: keyof Views }) {
  const [code, setCode] = useState<Views | "failed">();
  useEffect(() => void import("./objectives").then(setCode, () => setCode("failed")), []);
  if (code === undefined) return <p class="waiting">Loading the view…</p>;
  if (code === "failed") {
    return (
      <p class="problem" role="alert">
        The view cannot be loaded. The manager may be unreachable or may have been upgraded. Reload the page.
      </p>
    );
  }
  const View = code[view];
  return <View store={store} />;
}
