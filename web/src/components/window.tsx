// The choice of the window of time. It stands in the URL and governs the whole view.

import { useState } from "preact/hooks";
import { duration } from "../form/checks";
import { Input } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { navigate } from "../navigate";
import {
  type Fixed,
  fixed,
  formatLength,
  MIN_ZOOM,
  parseLength,
  pinned,
  type Window,
  windowLabel,
  withKeys,
  withoutZoom,
  withWindow,
} from "../routes";
import { managerNow, type Store, useWindow } from "../store";
import { localText, parseEnd, parsePast } from "../timetext";
import { Choice } from "./choices";
import { More } from "./more";

const LENGTHS = {
  "5m": "5 min",
  "15m": "15 min",
  "1h": "1 h",
  "6h": "6 h",
  "24h": "24 h",
  "7d": "7 d",
  "30d": "30 d",
  "396d": "13 mo",
};
const WANT_TIME = "Enter a time such as 2h, 10:20, yesterday or 2026-01-31 10:20.";

/** shown is the range that the view has read, which ends with a whole step. */
export function WindowPicker({ store, shown }: { store: Store; shown?: Fixed | undefined }) {
  const w = useWindow(store);
  const [copied, setCopied] = useState({ search: "", words: "" });
  const now = (): number => managerNow(store.state, Date.now());
  const chosen = w.kind === "live" ? formatLength(w.seconds) : "";
  const held = (): string => {
    const { from, to } = shown ?? pinned(w, Math.floor(now() / 1000));
    return withKeys(store.state.route.query, { from: String(Math.floor(from)), to: String(Math.ceil(to)) });
  };
  // The view holds still too, so that both readers see the same. Without HTTPS there is no clipboard.
  const share = async (): Promise<void> => {
    navigate(store, held());
    const done = await navigator.clipboard?.writeText(location.href).then(
      () => true,
      () => false,
    );
    setCopied({ search: location.search, words: done ? "Copied" : "Copy the address bar" });
  };
  return (
    <div class="picker">
      <Choice
        store={store}
        label="Time range"
        name="w"
        chosen={chosen}
        options={LENGTHS}
        also={{ from: "", to: "", select: "" }}
      />
      <More label={chosen in LENGTHS ? "Custom" : windowLabel(w, now())} testid="custom-range">
        <CustomWindow store={store} range={pinned(w, now() / 1000)} key={JSON.stringify(w)} />
      </More>
      <button
        type="button"
        class="button livetoggle"
        aria-pressed={w.kind === "live"}
        title={w.kind === "live" ? "Pause live updates" : "Resume live updates (or double-click a chart)"}
        onClick={() => navigate(store, w.kind === "live" ? held() : withoutZoom(store.state.route.query))}
        data-testid="live-toggle"
      >
        <span class="dot" aria-hidden="true" />
        Live
      </button>
      <button
        type="button"
        class="button"
        onClick={() => void share()}
        title="Copy a link to exactly this range"
        aria-live="polite"
        data-testid="copy-link"
      >
        {(copied.search === location.search && copied.words) || "Copy link"}
      </button>
    </div>
  );
}

/** A window of the reader's own: a length, or from and to. */
function CustomWindow({ store, range }: { store: Store; range: Fixed }) {
  const [values] = useState(() => ({ last: "", from: localText(range.from * 1000), to: localText(range.to * 1000) }));
  const form = useForm(store, "range", { values });
  const now = managerNow(store.state, Date.now());
  const seconds = parseLength(form.value.last);
  const from = parsePast(form.value.from.trim(), now);
  const to = parseEnd(form.value.to.trim() || "now", from ?? 0, now);
  const checkFrom = () => (from === undefined ? WANT_TIME : undefined);
  const checkTo = () => (to === undefined ? WANT_TIME : undefined);
  const isTooShort = from !== undefined && to !== undefined && to - from < MIN_ZOOM * 1000;
  const checkOrder = () => (isTooShort ? `Enter a time at least ${MIN_ZOOM} s before the end.` : undefined);
  const show = (): void => {
    const next: Window = seconds ? { kind: "live", seconds } : fixed((from ?? 0) / 1000, (to ?? 0) / 1000);
    navigate(store, withWindow(store.state.route.query, next));
  };
  return (
    <Form
      form={form}
      title="Custom range"
      isUntitled
      class="custom"
      submit={{ label: "Show", testid: "range-show" }}
      action={show}
    >
      <Input
        of={form.field("last")}
        label="Last"
        ifEmpty=""
        example="90m, 1.5h, 2w"
        check={duration(() => seconds !== undefined, "a length from 1m to 400d")}
      />
      {form.value.last.trim() === "" && (
        <>
          <Input of={form.field("from")} label="Or from" check={() => checkFrom() ?? checkOrder()} />
          <Input of={form.field("to")} label="To" ifEmpty="now" check={checkTo} />
        </>
      )}
    </Form>
  );
}
