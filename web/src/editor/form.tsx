// What most people change in an endpoint, as a form. The text is the only state:
// each field reads its value from it and writes its own key back.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { blockPath, nameOf } from "./endpoint";
import { isObject, parsed, type Path, valueAt, withValue } from "./jsontext";
import { endpointSums } from "./limits";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"];
const ALGORITHMS = ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "HS256", "HS384", "HS512", "EdDSA"];

type Read = (typed: string) => unknown;
const asText: Read = (typed) => typed;
const asList: Read = (typed) => typed.split(",").map((s) => s.trim()).filter(Boolean);
/** What is no number stays text, and is pointed out there. */
const asNumber: Read = (typed) => (Number.isFinite(Number(typed)) ? Number(typed) : typed);

export function EndpointForm({ text, nodes, readOnly, onChange }: { text: string; nodes: number; readOnly: boolean; onChange: (text: string) => void }) {
  const endpoint = parsed(text);
  const get = (path: Path): unknown => valueAt(endpoint, path);
  const set = (path: Path, value: unknown): void => onChange(withValue(text, path, value));
  /** needs are keys beside the field's own, without which it has no effect. */
  const field = (label: string, path: Path, example: string, read = asText, needs: Record<string, string> = {}) => {
    const write = (typed: string): void => {
      let next = withValue(text, path, typed === "" ? undefined : read(typed));
      for (const [key, value] of Object.entries(needs)) if (typed !== "" && get(path.with(-1, key)) === undefined) next = withValue(next, path.with(-1, key), value);
      onChange(next);
    };
    return <Field label={label} value={[get(path) ?? []].flat().join(", ")} example={readOnly ? "" : example} onInput={write} testid={`field-${path.at(-1)}`} />;
  };
  const choice = (label: string, path: Path, options: readonly string[], value = String(get(path) ?? options[0])) => (
    <label class="field narrow">{label}
      <select value={value} onChange={(e) => set(path, e.currentTarget.value)}>{[...new Set([...options, value])].map((o) => <option key={o}>{o}</option>)}</select>
    </label>
  );
  const toggle = (label: string, path: Path, block: object) => (
    <label class="whole"><input type="checkbox" checked={isObject(get(path))} onChange={(e) => set(path, e.currentTarget.checked ? block : undefined)} data-testid={`toggle-${path.at(-1)}`} /> {label}</label>
  );
  const backends = [get(["backend"]) ?? []].flat();
  const limit = blockPath(endpoint, "qos/ratelimit/router");
  const scope = [...limit, "@scope"];
  const token = blockPath(endpoint, "auth/validator");
  return (
    <fieldset class="panel endpointform" disabled={readOnly || !isObject(endpoint)}>
      <legend class="sr">Endpoint</legend>
      {!isObject(endpoint) && <p class="note">The form is disabled until the text is a valid JSON object.</p>}
      <Part name="Request">
        {choice("Method", ["method"], METHODS, nameOf(endpoint).method)}
        {field("Path", ["endpoint"], "/users/{id}")}
        {field("Timeout", ["timeout"], "3s")}
      </Part>
      {backends.map((_, i) => (
        <Part key={i} name={backends.length > 1 ? `Backend ${i + 1}` : "Backend"}>
          {field("Hosts", ["backend", i, "host"], "http://users:8080", asList)}
          {field("Backend path", ["backend", i, "url_pattern"], "/v1/users/{id}")}
          {toggle("Cache responses for as long as the backend allows", blockPath(endpoint, "qos/http-cache", ["backend", i]), { max_items: 1000, max_size: 16 << 20 })}
          {backends.length > 1 && !readOnly && <button type="button" class="linkish" onClick={() => set(["backend", i], undefined)}>Remove backend {i + 1}</button>}
        </Part>
      ))}
      {!readOnly && <p><button type="button" class="linkish" onClick={() => set(["backend", backends.length], { host: [], url_pattern: "/" })}>Add a backend</button></p>}
      <Part name="Rate limit">
        {field("All requests", [...limit, "max_rate"], "100", asNumber)}
        {field("For each client", [...limit, "client_max_rate"], "5", asNumber, { strategy: "ip" })}
        {field("Period (default 1s)", [...limit, "every"], "1m")}
        {get([...limit, "max_rate"]) !== undefined && (
          <label class="whole">
            <input type="checkbox" checked={get(scope) === "group"} onChange={(e) => set(scope, e.currentTarget.checked ? "group" : undefined)} data-testid="toggle-scope" /> Apply the limit on all requests to the whole group
          </label>
        )}
        {endpointSums(endpoint, nodes).map((sum) => <p key={sum} class="aside whole" data-testid="limit-sum">{sum}</p>)}
      </Part>
      <Part name="Access">
        {toggle("Require a valid token (JWT)", token, { alg: "RS256", cache: true })}
        {isObject(get(token)) && (
          <>
            {choice("Algorithm", [...token, "alg"], ALGORITHMS)}
            {field("Key set URL (JWKS)", [...token, "jwk_url"], "https://id.example.com/jwks")}
            {field("Issuer", [...token, "issuer"], "https://id.example.com")}
            {field("Audience", [...token, "audience"], "shop", asList)}
            {field("Allowed roles", [...token, "roles"], "admin, staff", asList, { roles_key: "roles" })}
          </>
        )}
      </Part>
      <Part name="Headers and caching">
        {field("Forwarded headers", ["input_headers"], "Accept, Cookie", asList)}
        {field("Forwarded query parameters", ["input_query_strings"], "page, limit", asList)}
        {field("Clients may cache for", ["cache_ttl"], "60s")}
      </Part>
    </fieldset>
  );
}

function Part({ name, children }: { name: string; children: ComponentChildren }) {
  return <fieldset><legend>{name}</legend><div class="row">{children}</div></fieldset>;
}

/** While it has the focus it shows what was typed, such as a comma before the next item. */
function Field({ label, value, example, onInput, testid }: { label: string; value: string; example: string; onInput: (typed: string) => void; testid: string }) {
  const [typed, setTyped] = useState<string>();
  return (
    <label class="field">{label}
      <input
        type="text" value={typed ?? value} placeholder={example && `e.g. ${example}`} spellcheck={false} autocomplete="off" data-testid={testid}
        onInput={(e) => { setTyped(e.currentTarget.value); onInput(e.currentTarget.value.trim()); }} onBlur={() => setTyped(undefined)}
      />
    </label>
  );
}
