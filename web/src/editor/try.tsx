// The form that sends one request to the draft, and the explanation of what happened.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { TryResponse } from "../api";
import { Shape } from "../components/marks";
import { exact } from "../format";
import { endpointName } from "./endpoint";
import type { Finding } from "./findings";
import type { Session } from "./session";
import { ENDPOINT_FILE, type Snapshot } from "./subject";
import { headersOf, placeIn, type Tried, withExample } from "./trying";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];

interface Props {
  session: Session;
  base: Snapshot;
  group: string;
  goTo: (at: NonNullable<Finding["at"]>) => void;
}

export function TryForm({ session, base, group, goTo }: Props) {
  const { files } = session.state;
  const [typed, setTyped] = useState<{ method?: string; path?: string; headers?: string; body?: string; writes?: boolean }>({});
  const [state, setState] = useState<{ tried?: Tried; problem?: string; busy?: boolean; saved?: boolean }>({});
  const own = files[ENDPOINT_FILE] ? endpointName(files[ENDPOINT_FILE]) : { method: "GET", path: "/" };
  const { method = own.method, path = own.path, headers = "", body = "", writes = false } = typed;
  const submit = async (e: Event): Promise<void> => {
    e.preventDefault();
    setState({ busy: true });
    try {
      setState({ tried: await session.try(group, { method, path: path.trim(), headers: headersOf(headers), body, send_writes: writes }) });
    } catch (err) {
      setState({ problem: err instanceof Error ? err.message : String(err) });
    }
  };
  const { tried } = state;
  const stale = tried?.files !== files;
  const save = (t: Tried): void => {
    const edit = withExample(t, base);
    if (edit) session.edit(...edit);
    setState({ tried: t, saved: true });
  };
  return (
    <details class="try" data-testid="try">
      <summary data-testid="try-open">Try a request</summary>
      <form class="form" onSubmit={(e) => void submit(e)}>
        <div class="row">
          <label class="field">Method<select value={method} onChange={(e) => setTyped({ ...typed, method: e.currentTarget.value })} data-testid="try-method">{METHODS.map((m) => <option key={m}>{m}</option>)}</select></label>
          <label class="field wide">Path and query<input type="text" value={path} spellcheck={false} onInput={(e) => setTyped({ ...typed, path: e.currentTarget.value })} data-testid="try-path" /></label>
        </div>
        <div class="row">
          <label class="field wide">Headers, one on each line<textarea rows={3} value={headers} spellcheck={false} placeholder="Authorization: Bearer ${env:TEST_TOKEN}" onInput={(e) => setTyped({ ...typed, headers: e.currentTarget.value })} data-testid="try-headers" /></label>
          <label class="field wide">Body<textarea rows={3} value={body} spellcheck={false} onInput={(e) => setTyped({ ...typed, body: e.currentTarget.value })} /></label>
        </div>
        <p class="row">
          <button type="submit" class="button" disabled={state.busy} data-testid="try-send">{state.busy ? "A gateway is trying it…" : "Send to the draft"}</button>
          <label><input type="checkbox" checked={writes} onChange={(e) => setTyped({ ...typed, writes: e.currentTarget.checked })} /> Really send writes</label>
          <span class="aside">A gateway runs the draft in a separate process. The request is audited, and nothing of it is stored.</span>
        </p>
        {state.problem && <p class="problem" role="alert" data-testid="try-problem">Not tried: {state.problem}.</p>}
        {tried && <Explanation tried={tried} goTo={stale ? undefined : goTo} />}
        {tried && (
          <p class="row" role="status">
            {state.saved ? "The example is in your draft." : stale && "The draft has changed since this request."}
            {state.saved && tried.result.variables && ` Credentials became references: set ${tried.result.variables.join(", ")} on the gateways, and permit that in allow.env.`}
            {!stale && withExample(tried, base) && <button type="button" class="button" onClick={() => save(tried)} data-testid="try-save">Save as an example</button>}
          </p>
        )}
        {tried?.result.example && !withExample(tried, base) && <Message title="As an item for the endpoint's @examples" message={{ body: tried.result.example }} />}
      </form>
    </details>
  );
}

function Explanation({ tried, goTo }: { tried: Tried; goTo: Props["goTo"] | undefined }) {
  const r = tried.result;
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => void list.current?.scrollIntoView({ block: "center" }), []);
  const step = (tone: "good" | "bad" | "warn" | "gone", text: ComponentChildren, place: { path?: string; line?: number }, more?: ComponentChildren) => {
    const at = goTo && placeIn(tried, place);
    return <li><Shape tone={tone} /> {text} {at && <button type="button" class="linkish" onClick={() => goTo(at)}>line {exact(at.line)}</button>}{more}</li>;
  };
  return (
    <ol ref={list} class="editfindings" aria-label="What happened" data-testid="try-result">
      {r.endpoint
        ? step("good", <>On {r.node}, it matched <strong>{r.endpoint.name}</strong>.</>, r.endpoint)
        : step(r.nearest ? "bad" : "gone", <>On {r.node}, it matched no endpoint.{r.nearest && <> The nearest is <strong>{r.nearest.name}</strong>.</>}</>, r.nearest ?? {})}
      {r.checks?.map((c) => c.outcome === "skipped"
        ? step("gone", `${c.name} was skipped, because it depends on other requests.`, c)
        : step(c.outcome === "passed" ? "good" : "bad", c.outcome === "passed" ? `It passed ${c.name}.` : `${c.name} refused it: ${c.detail}.`, c))}
      {r.calls?.map((c) => step(c.unsent ? "gone" : toneOf(c.response), <><code>{c.method} {c.url}</code> {c.unsent ? `was not sent, because ${c.unsent}` : c.response ? `got ${c.response.status}` : `failed: ${c.error}`}.</>, c,
        <><Message title="The call" message={c} />{c.response && <Message title="The backend's response" message={c.response} />}</>))}
      {r.response
        ? step(r.reason ? "bad" : toneOf(r.response), <><strong>The client gets {r.response.status}</strong>{r.error && `: ${r.error}`}.</>, {}, <Message title="The client's response" message={r.response} open />)
        : step("gone", `The client's response is unknown: ${r.unknown}.`, {})}
      {r.dropped?.map((d) => step("warn", `${d.text}.`, d))}
    </ol>
  );
}

const toneOf = (r: TryResponse | undefined): "good" | "bad" => (r && r.status < 400 ? "good" : "bad");

function Message({ title, message: m, open }: { title: string; message: Omit<TryResponse, "status">; open?: boolean }) {
  const headers = Object.entries(m.headers ?? {}).flatMap(([name, values]) => (values ?? []).map((value) => `${name}: ${value}`));
  const text = [headers.join("\n"), m.body, m.partial && `… (${exact(m.bytes ?? 0)} bytes in all)`].filter(Boolean).join("\n\n");
  return <details open={open ?? false}><summary>{title}</summary><pre class="excerpt">{text}</pre></details>;
}
