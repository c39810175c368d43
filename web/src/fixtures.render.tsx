// Draws the page as text, for tests.

import { renderToString } from "preact-render-to-string";
import type { Me, Overview } from "./api";
import { App } from "./app";
import { NOW } from "./fixtures";
import { Store } from "./store";

export function page(path: string, o?: Overview, now = NOW, me?: Me, data: Record<string, unknown> = {}): string {
  const store = new Store(path, now);
  if (o) store.takeOverview(o, now);
  if (me) store.set({ me });
  for (const [p, body] of Object.entries(data)) store.takeData(p, { state: "ready", body, problem: "", status: 200 });
  Object.assign(globalThis, { location: { pathname: path, search: "", hostname: "manager.example" }, matchMedia: () => ({ matches: false }) });
  return renderToString(<App store={store} />);
}

/** The tag that has a test id, with its attributes. */
export const tag = (html: string, testid: string): string => html.match(new RegExp(`<[^<>]*data-testid="${testid}"[^<>]*>[^<]*`))?.[0] ?? "";
