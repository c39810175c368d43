// Loads the code of a component when it is first drawn, so that the first load of the page does not wait for it.

import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";

interface Props<P> {
  what: "view" | "form";
  load: () => Promise<ComponentType<P>>;
  props: P;
}

/** The components that have arrived, by the functions that load them. They are drawn at once from then on. */
const arrived = new Map<unknown, unknown>();

export async function fetchCode(load: () => Promise<unknown>): Promise<void> {
  arrived.set(load, await load());
}

export function Later<P extends object>({ what, load, props }: Props<P>) {
  const [state, setState] = useState<"loading" | "ready" | "failed">("loading");
  useEffect(() => {
    fetchCode(load).then(
      () => setState("ready"),
      () => setState("failed"),
    );
  }, [load]);
  const View = arrived.get(load) as ComponentType<P> | undefined;
  if (View) return <View {...props} />;
  if (state === "failed") {
    return (
      <p class="problem" role="alert">
        The {what} cannot be loaded. The manager may be unreachable or may have been upgraded. Reload the page.
      </p>
    );
  }
  return <p class="waiting">Loading the {what}…</p>;
}
