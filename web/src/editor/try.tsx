// The form that sends one request to the draft, and the explanation of what happened.

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { TryResponse } from "../api";
import { Shape } from "../components/marks";
import { Checkbox, Input, named, Select } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact } from "../format";
import type { Store } from "../store";
import { endpointName } from "./endpoint";
import type { Finding } from "./findings";
import type { Session } from "./session";
import { ENDPOINT_FILE, type Snapshot } from "./subject";
import { headersOf, placeIn, type Tried, withExample } from "./trying";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];

interface Props {
  store: Store;
  session: Session;
  base: Snapshot;
  group: string;
  goTo: (at: NonNullable<Finding["at"]>) => void;
}

export function TryForm({ store, session, base, group, goTo }: Props) {
  const { files } = session.state;
  const [state, setState] = useState<{ tried?: Tried; problem?: string; busy?: boolean; saved?: boolean }>({});
  const own = files[ENDPOINT_FILE] ? endpointName(files[ENDPOINT_FILE]) : { method: "GET", path: "/" };
  const form = useForm(store, "try", { values: { ...own, headers: "", body: "", writes: false } });
  const submit = async (): Promise<void> => {
    const { method, path, headers, body, writes } = form.value;
    setState({ busy: true });
    try {
      setState({ tried: await session.try(group, { method, path: path.trim(), headers: headersOf(headers), body, send_writes: writes }) });
    } catch (err) {
      setState({ problem: err instanceof Error ? err.message : String(err) });
    }
  };
  const button = { label: state.busy ? "A gateway is trying it…" : "Send to the draft", testid: "try-send", isDisabled: state.busy };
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
      <Form form={form} title="Try a request" isUntitled class="" submit={button} action={() => void submit()}>
        <div class="beside">
          <Select of={form.field("method")} label="Method" options={named(METHODS)} />
          <Input of={form.field("path")} label="Path and query" />
        </div>
        <div class="beside">
          <Input of={form.field("headers")} label="Headers, one on each line" rows={3} ifEmpty="" example="Authorization: Bearer ${env:TEST_TOKEN}" />
          <Input of={form.field("body")} label="Body" rows={3} ifEmpty="" />
        </div>
        <Checkbox of={form.field("writes")} label="Really send writes" />
        <p class="aside">A gateway runs the draft in a separate process. The request is audited, and nothing of it is stored.</p>
      </Form>
      <div class="form">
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
      </div>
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
