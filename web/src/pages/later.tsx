// Some views are loaded when they are opened, so that other views do not wait for them.

import type { ComponentType } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Store } from "../store";

type View = ComponentType<{ store: Store }>;

const LOADERS = {
  Drafts: async (): Promise<View> => (await import("./drafts")).Drafts,
  ObjectivesPage: async (): Promise<View> => (await import("./objectives")).ObjectivesPage,
  ObjectivePage: async (): Promise<View> => (await import("./objectives")).ObjectivePage,
  ReceiversPage: async (): Promise<View> => (await import("./receivers")).ReceiversPage,
  UploadPage: async (): Promise<View> => (await import("./upload")).UploadPage,
};

/** Give each view a key of its own. */
export function LaterPage({ store, view }: { store: Store; view: keyof typeof LOADERS }) {
  const [code, setCode] = useState<{ View: View } | "failed">();
  useEffect(() => {
    const show = (View: View): void => setCode({ View });
    LOADERS[view]().then(show, () => setCode("failed"));
  }, [view]);
  if (code === undefined) return <p class="waiting">Loading the view…</p>;
  if (code === "failed") {
    return (
      <p class="problem" role="alert">
        The view cannot be loaded. The manager may be unreachable or may have been upgraded. Reload the page.
      </p>
    );
  }
  return <code.View store={store} />;
}
