// Speaks the operator API and PromQL. Errors carry one sentence for the reader.

import type { Event, EventList, Fault, Me, Problem } from "./api";
import { parseTime } from "./format";
import { withPrefix } from "./prefix";

/** An answer other than 2xx, or none. */
export class CallError extends Error {
  /** 0 when no answer came. */
  readonly status: number;
  /** Every reason why a configuration was refused. */
  readonly faults: readonly Fault[];
  /** The present version of an object that somebody else has changed. */
  conflict: string | undefined;
  constructor(status: number, message: string, faults: readonly Fault[] = []) {
    super(message);
    this.name = "CallError";
    this.status = status;
    this.faults = faults;
  }
}

/** Bounds the wait for any answer but a stream's. */
const TIMEOUT_MS = 15_000;
/** What changes something may take longer: a configuration is built before it is taken. */
const CHANGE_TIMEOUT_MS = 90_000;

const PRECONDITION_FAILED = 412;

/** Returns the version of a stored object. One that does not exist has the version "none". */
export const versionOf = (stored: { version?: string } | undefined): string => stored?.version ?? "none";

/** One call. A body that is a string is sent as it is, anything else as JSON. */
export interface Call {
  method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  path: string;
  body?: unknown;
  headers?: Record<string, string>;
  /** The version of the object that it replaces or deletes. */
  version?: string | undefined;
  /** The answer is text and not JSON. */
  text?: boolean;
}

async function call<T>(c: Call, signal: AbortSignal): Promise<{ body: T; headers: Headers }> {
  const bound = c.method === "GET" ? TIMEOUT_MS : CHANGE_TIMEOUT_MS;
  const headers: Record<string, string> = { accept: "application/json", ...c.headers };
  if (c.version !== undefined) headers["if-match"] = `"${c.version}"`;
  const init: RequestInit = { method: c.method, headers, signal: AbortSignal.any([signal, AbortSignal.timeout(bound)]) };
  if (c.body !== undefined) {
    headers["content-type"] = "application/json";
    init.body = typeof c.body === "string" ? c.body : JSON.stringify(c.body);
  }
  let answer: Response;
  let text: string;
  try {
    answer = await fetch(withPrefix(c.path), init);
    text = await answer.text();
  } catch (err) {
    if (signal.aborted) throw err;
    const late = err instanceof DOMException && err.name === "TimeoutError";
    throw new CallError(0, late ? `the manager did not respond within ${bound / 1000} s` : "the manager cannot be reached");
  }
  if (answer.ok && c.text) return { body: text as T, headers: answer.headers };
  let body: unknown;
  try {
    body = text === "" ? undefined : JSON.parse(text);
  } catch {
    if (answer.ok) throw new CallError(answer.status, "the manager's response is not valid JSON");
  }
  if (answer.ok) return { body: body as T, headers: answer.headers };
  const refusal = new CallError(answer.status, problemText(answer.status, body), faultsOf(body));
  if (answer.status === PRECONDITION_FAILED) refusal.conflict = (body as Partial<Problem> | undefined)?.version;
  throw refusal;
}

/** The sentence of a problem document, of a Prometheus or Jaeger error, or of the status alone. */
export function problemText(status: number, body: unknown): string {
  const p = (typeof body === "object" && body !== null ? body : {}) as Partial<Problem> & { error?: unknown; errors?: unknown };
  if (typeof p.detail === "string" && p.detail !== "") return p.detail;
  if (typeof p.error === "string" && p.error !== "") return p.error;
  const first: unknown = Array.isArray(p.errors) ? (p.errors[0] as { msg?: unknown } | undefined)?.msg : undefined;
  if (typeof first === "string" && first !== "") return first;
  if (typeof p.title === "string" && p.title !== "") return p.title;
  return status === 403 ? "your role does not allow this" : `the manager responded with status ${status}`;
}

/** The reasons of a refusal and, after them, what is only to be known. */
function faultsOf(body: unknown): readonly Fault[] {
  const p = body as Partial<Problem> | undefined;
  const faults = Array.isArray(p?.faults) ? p.faults : [];
  const warnings = Array.isArray(p?.warnings) ? p.warnings : [];
  return [...faults, ...warnings.map((w) => ({ ...w, stage: "warning" }))];
}

/** Makes a call and returns its answer. */
export async function send<T>(c: Call, signal: AbortSignal): Promise<T> {
  return (await call<T>(c, signal)).body;
}

/** Makes a call and returns its answer as text, with its ETag. */
export async function sendForTag(c: Call, signal: AbortSignal): Promise<{ body: string; etag: string }> {
  const { body, headers } = await call<string>({ ...c, text: true }, signal);
  return { body, etag: headers.get("etag") ?? "" };
}

/** Events after the one with id after, at most limit. */
export async function listEvents(after: number, limit: number, signal: AbortSignal): Promise<Event[]> {
  const params = new URLSearchParams({ after: String(after), limit: String(limit) });
  const body = await send<EventList>({ method: "GET", path: `/v1/events?${params}` }, signal);
  return body.items ?? [];
}

/** Who the manager takes this browser for, and its clock (Unix milliseconds, to the second) where it tells it. */
export async function whoAmI(signal: AbortSignal): Promise<{ me: Me; clock: number | undefined }> {
  const { body, headers } = await call<Me>({ method: "GET", path: "/v1/me" }, signal);
  return { me: body, clock: parseTime(headers.get("date")) };
}
