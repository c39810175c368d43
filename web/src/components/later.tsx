// Loads the code of a component when it is first drawn, so that the first load of the page does not wait for it.

import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";

interface Props<P> {
  what: "view" | "form";
  load: () => Promise<ComponentType<P>>;
  props: P;
}

export function Later<P extends object>({ what, load, props }: Props<P>) {
  const [code, setCode] = useState<{ View: ComponentType<P> } | "failed">();
  useEffect(() => {
    const show = (View: ComponentType<P>): void => setCode({ View });
    load().then(show, () => setCode("failed"));
  }, [load]);
  if (code === undefined) return <p class="waiting">Loading the {what}…</p>;
  if (code === "failed") {
    return (
      <p class="problem" role="alert">
        The {what} cannot be loaded. The manager may be unreachable or may have been upgraded. Reload the page.
      </p>
    );
  }
  return <code.View {...props} />;
}
