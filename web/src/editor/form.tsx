// What most people change in an endpoint, as a form. The text is the only state:
// each field reads its value from it and writes its own key back.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { type Check, duration, number } from "../form/checks";
import { Input, type InputProps } from "../form/fields";
import { fieldOf } from "../form/state";
import { parseDuration } from "../timetext";
import { blockPath, nameOf } from "./endpoint";
import { isObject, parsed, type Path, valueAt, withValue } from "./jsontext";
import { endpointSums } from "./limits";

const METHODS = ["GET", "POST", "PUT", "PATCH", "DELETE"];
const ALGORITHMS = ["RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "HS256", "HS384", "HS512", "EdDSA"];

/** How a field reads what is typed. */
interface Kind {
  read: (typed: string) => unknown;
  check?: Check;
  /** Keys beside the field's own, without which it has no effect. */
  needs?: Record<string, string>;
  /** An empty field or a zero turns a protection off. */
  protects?: boolean;
  /** Its block has an effect without any key. */
  keepsBlock?: boolean;
  /** Tells it from another field with the same key. */
  id?: string;
}

const HOUR = 3600;
const orReference = (check: Check): Check => (typed) => (typed.includes("${") ? undefined : check(typed));
/** KrakenD knows no unit above the hour. */
function inHours(typed: string): string {
  const seconds = parseDuration(typed);
  return seconds !== undefined && /[dwy]/.test(typed) ? `${seconds / HOUR}h` : typed;
}

const TEXT: Kind = { read: (typed) => typed };
const LIST: Kind = { read: (typed) => typed.split(",").map((s) => s.trim()).filter(Boolean) };
const DURATION: Kind = { read: inHours, check: orReference(duration()) };
const RATE: Kind = {
  read: (typed) => (Number.isFinite(Number(typed)) ? Number(typed) : typed),
  check: orReference(number(() => true, "a number of requests")),
  protects: true,
};

interface Props {
  text: string;
  /** The text before the draft. */
  stored: string;
  nodes: number;
  readOnly: boolean;
  onChange: (text: string) => void;
}

export function EndpointForm({ text, stored, nodes, readOnly, onChange }: Props) {
  const endpoint = parsed(text);
  const get = (path: Path): unknown => valueAt(endpoint, path);
  const set = (path: Path, value: unknown): void => onChange(withValue(text, path, value));
  const before = parsed(stored);
  const field = (label: string, path: Path, example: string, { read, check, needs = {}, protects, keepsBlock, id }: Kind = TEXT) => {
    const write = (typed: string): void => {
      let next = withValue(text, path, typed === "" ? undefined : read(typed));
      if (keepsBlock && valueAt(parsed(next), path.slice(0, -1)) === undefined) next = withValue(text, path.slice(0, -1), {});
      for (const [key, value] of Object.entries(needs)) if (typed !== "" && get(path.with(-1, key)) === undefined) next = withValue(next, path.with(-1, key), value);
      onChange(next);
    };
    const isOff = get(path) === 0 || (get(path) === undefined && valueAt(before, path) !== undefined);
    const input = { label, ifEmpty: readOnly ? "" : `e.g. ${example}`, ...(check && { check }), note: protects && isOff && "This turns the protection off." };
    return <KeyField {...input} id={`field-${id ?? path.at(-1)}`} value={[get(path) ?? []].flat().join(", ")} onInput={write} />;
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
  const key = blockPath(endpoint, "auth/api-keys");
  return (
    <fieldset class="panel endpointform" disabled={readOnly || !isObject(endpoint)}>
      <legend class="sr">Endpoint</legend>
      {!isObject(endpoint) && <p class="note">The form is disabled until the text is a valid JSON object. If the text shows a conflict, keep one of its values.</p>}
      <Part name="Request">
        {choice("Method", ["method"], METHODS, nameOf(endpoint).method)}
        {field("Path", ["endpoint"], "/users/{id}")}
        {field("Timeout", ["timeout"], "3s", DURATION)}
      </Part>
      {backends.map((_, i) => (
        <Part key={i} name={backends.length > 1 ? `Backend ${i + 1}` : "Backend"}>
          {field("Hosts", ["backend", i, "host"], "http://users:8080", LIST)}
          {field("Backend path", ["backend", i, "url_pattern"], "/v1/users/{id}")}
          {toggle("Cache responses for as long as the backend allows", blockPath(endpoint, "qos/http-cache", ["backend", i]), { max_items: 1000, max_size: 16 << 20 })}
          {backends.length > 1 && !readOnly && <button type="button" class="linkish" onClick={() => set(["backend", i], undefined)}>Remove backend {i + 1}</button>}
        </Part>
      ))}
      {!readOnly && <p><button type="button" class="linkish" onClick={() => set(["backend", backends.length], { host: [], url_pattern: "/" })}>Add a backend</button></p>}
      <Part name="Rate limit">
        {field("All requests", [...limit, "max_rate"], "100", RATE)}
        {field("For each client", [...limit, "client_max_rate"], "5", { ...RATE, needs: { strategy: "ip" } })}
        {field("Period (default 1s)", [...limit, "every"], "1m", DURATION)}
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
            {field("Issuer", [...token, "issuer"], "https://id.example.com", { ...TEXT, protects: true })}
            {field("Audience", [...token, "audience"], "shop", { ...LIST, protects: true })}
            {field("Allowed roles", [...token, "roles"], "admin, staff", { ...LIST, protects: true, needs: { roles_key: "roles" } })}
          </>
        )}
        {toggle("Require an API key", key, {})}
        {isObject(get(key)) && field("Roles of the key (empty: any key)", [...key, "roles"], "user", { ...LIST, protects: true, keepsBlock: true, id: "key-roles" })}
      </Part>
      <Part name="Headers and caching">
        {field("Forwarded headers", ["input_headers"], "Accept, Cookie", LIST)}
        {field("Forwarded query parameters", ["input_query_strings"], "page, limit", LIST)}
        {field("Clients may cache for", ["cache_ttl"], "60s", DURATION)}
      </Part>
    </fieldset>
  );
}

function Part({ name, children }: { name: string; children: ComponentChildren }) {
  return <fieldset><legend>{name}</legend><div class="row">{children}</div></fieldset>;
}

/** While it has the focus it shows what was typed, such as a comma before the next item. */
function KeyField({ id, value, onInput, ...input }: Omit<InputProps, "of"> & { id: string; value: string; onInput: (typed: string) => void }) {
  const [typed, setTyped] = useState<string>();
  const update = (change: (old: string) => string): void => {
    const next = change(typed ?? value);
    setTyped(next);
    onInput(next.trim());
  };
  return <Input {...input} of={fieldOf({ id, value: typed ?? value, isTried: false, update })} onBlur={() => setTyped(undefined)} />;
}
