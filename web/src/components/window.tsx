// The choice of the window of time. It stands in the URL and governs the whole view.

import { useState } from "preact/hooks";
import { navigate } from "../navigate";
import { type Fixed, fixed, formatLength, MIN_ZOOM, parseLength, pinned, type Window, windowLabel, withKeys, withoutZoom, withWindow } from "../routes";
import { managerNow, type Store, useWindow } from "../store";
import { Choice } from "./choices";
import { More } from "./more";

const LENGTHS = { "5m": "5 min", "15m": "15 min", "1h": "1 h", "6h": "6 h", "24h": "24 h", "7d": "7 d", "30d": "30 d", "396d": "13 mo" };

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
    const done = await navigator.clipboard?.writeText(location.href).then(() => true, () => false);
    setCopied({ search: location.search, words: done ? "Copied" : "Copy the address bar" });
  };
  return (
    <div class="picker">
      <Choice store={store} label="Time range" name="w" chosen={chosen} options={LENGTHS} also={{ from: "", to: "", select: "" }} />
      <More label={chosen in LENGTHS ? "Custom" : windowLabel(w, now())} testid="custom-range"><CustomWindow store={store} range={pinned(w, now() / 1000)} key={JSON.stringify(w)} /></More>
      <button
        type="button" class="button livetoggle" aria-pressed={w.kind === "live"} title={w.kind === "live" ? "Pause live updates" : "Resume live updates (or double-click a chart)"}
        onClick={() => navigate(store, w.kind === "live" ? held() : withoutZoom(store.state.route.query))} data-testid="live-toggle"
      >
        <span class="dot" aria-hidden="true" />Live
      </button>
      <button type="button" class="button" onClick={() => void share()} title="Copy a link to exactly this range" aria-live="polite" data-testid="copy-link">
        {(copied.search === location.search && copied.words) || "Copy link"}
      </button>
    </div>
  );
}

/** Local time as a datetime-local input has it. */
const local = (t: number): string => new Date(t * 1000 - new Date(t * 1000).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** A window of the reader's own: a length, or from and to. */
function CustomWindow({ store, range }: { store: Store; range: Fixed }) {
  const [last, setLast] = useState("");
  const [from, setFrom] = useState(local(range.from));
  const [to, setTo] = useState(local(range.to));
  const [seconds, typed] = [parseLength(last), fixed(Date.parse(from) / 1000, Date.parse(to) / 1000)];
  const next: Window | undefined = last !== "" ? (seconds === undefined ? undefined : { kind: "live", seconds }) : typed.to - typed.from >= MIN_ZOOM ? typed : undefined;
  const apply = (e: SubmitEvent): void => {
    e.preventDefault();
    if (next) navigate(store, withWindow(store.state.route.query, next));
  };
  return (
    <form class="custom" onSubmit={apply}>
      <label>Last <input value={last} placeholder="90m, 3h, 2w" size={10} onInput={(e) => setLast(e.currentTarget.value)} /></label>
      <span class="aside">or</span>
      <label>From <input type="datetime-local" step="1" value={from} disabled={last !== ""} onInput={(e) => setFrom(e.currentTarget.value)} /></label>
      <label>To <input type="datetime-local" step="1" value={to} disabled={last !== ""} onInput={(e) => setTo(e.currentTarget.value)} /></label>
      <button type="submit" class="button button-primary" disabled={!next}>Show</button>
    </form>
  );
}
