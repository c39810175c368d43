// Draws the page as text, for tests.

import { renderToString } from "preact-render-to-string";
import type { Me, Overview, TrafficList } from "./api";
import { App } from "./app";
import { NOW } from "./fixtures";
import { answerNeed, questionOf } from "./question";
import { parseRoute } from "./routes";
import { Store } from "./store";
import { fetchCode } from "./components/later";
import { LOADERS } from "./pages/later";

// No effect runs here, so the views that are loaded on demand must be there already.
await Promise.all(Object.values(LOADERS).map(fetchCode));

export function page(path: string, o?: Overview, now = NOW, me?: Me, data: Record<string, unknown> = {}, View = App): string {
  const store = new Store(path, now);
  if (o) store.takeOverview(o, now);
  if (me) store.set({ me });
  for (const [p, body] of Object.entries(data)) store.takeData(p, { state: "ready", body, problem: "", status: 200 });
  Object.assign(globalThis, { location: { pathname: path, search: "", hostname: "manager.example" }, matchMedia: () => ({ matches: false }) });
  return renderToString(<View store={store} />);
}

/** The data of a view whose chart and tables all got one list. Its first row is the total, unless it has one. */
export function answered(path: string, list: TrafficList): Record<string, unknown> {
  const question = questionOf(parseRoute(path));
  return { [answerNeed(question).path]: { question, course: { step: 10, total: list.rows?.[0], ...list }, tables: question.tables.map(() => list), map: { gateways: list, backends: list } } };
}

/** The tag that has a test id, with its attributes. */
export const tag = (html: string, testid: string): string => html.match(new RegExp(`<[^<>]*data-testid="${testid}"[^<>]*>[^<]*`))?.[0] ?? "";
