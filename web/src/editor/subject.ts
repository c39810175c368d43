// What the editor works on, as calls of the API: a whole configuration, its
// sources, or one endpoint.

import type { Fault, Revision, Sources } from "../api";
import { type Call, CallError, send, sendForTag } from "../client";
import { endpointPath, groupPath } from "../resources";
import { endpointName, nameOf, NEW_ENDPOINT } from "./endpoint";
import { formatted, parsed, valueAt, withValue } from "./jsontext";

/** Texts by the names of their files, with "\n" between lines. */
export type Files = Readonly<Record<string, string>>;

/** A subject as one revision has it. */
export interface Snapshot {
  revision: number;
  /** Undefined in a group without revisions. */
  about: Revision | undefined;
  files: Files;
  /** Empty if the revision does not have the subject. */
  etag: string;
  /** The call that stores changed files on top of this snapshot. */
  write: (files: Files) => Call;
  /** The whole configuration with changed files, for a try. Without it, the only file is that. */
  candidate?: (files: Files, signal: AbortSignal) => Promise<Candidate>;
}

/** root points at the part of it that is being edited. */
export type Candidate = { root: string } & ({ config: string } | { sources: Sources });

export interface Subject {
  /** Names its draft. */
  key: string;
  load: (revision: number, signal: AbortSignal) => Promise<Snapshot>;
  /** Moves a fault of the manager to its place in the files. Undefined leaves it out. */
  place: (f: Fault, files: Files) => Fault | undefined;
}

export const CONFIG_FILE = "krakend.json";
export const ENDPOINT_FILE = "endpoint.json";

const FIRST_CONFIG = '{\n  "version": 3,\n  "endpoints": []\n}\n';

// A file with CRLF throughout is edited with LF and gets its CRLF back. In one
// with mixed line ends, each CR stays where it is.
const hasCRLF = (text: string): boolean => text.includes("\r\n") && !/(^|[^\r])\n/.test(text);
const forEditing = (text: string): string => (hasCRLF(text) ? text.replaceAll("\r\n", "\n") : text);
const asBefore = (text: string, before: string): string => (hasCRLF(before) ? text.replaceAll("\n", "\r\n") : text);

export const mapFiles = (files: Files, f: (text: string, name: string) => string): Files => Object.fromEntries(Object.entries(files).map(([name, text]) => [name, f(text, name)]));

const readRevision = (group: string, n: number, signal: AbortSignal): Promise<Revision> => send({ method: "GET", path: `${groupPath(group)}/revisions/${n}` }, signal);

export function configSubject(group: string, format: string): Subject {
  const at = groupPath(group);
  return {
    key: group,
    place: (f) => f,
    async load(revision, signal) {
      if (revision === 0) return { revision, about: undefined, etag: "", files: { [CONFIG_FILE]: FIRST_CONFIG }, write: (files) => ({ method: "POST", path: `${at}/revisions`, body: files[CONFIG_FILE] }) };
      const [about, { body: text, etag }] = await Promise.all([readRevision(group, revision, signal), sendForTag({ method: "GET", path: `${at}/config?revision=${revision}` }, signal)]);
      const put = (path: string, body: unknown): Call => ({ method: "PUT", path: at + path, headers: { "if-match": etag }, body });
      if (about.source === "template") {
        const sources = await send<Sources>({ method: "GET", path: `${at}/sources?revision=${revision}` }, signal);
        const changed = (files: Files): Sources => ({ ...sources, files: mapFiles(files, (t, name) => asBefore(t, sources.files?.[name] ?? "")) });
        return { revision, about, etag, files: mapFiles(sources.files ?? {}, forEditing), write: (files) => put("/sources", changed(files)), candidate: async (files) => ({ root: "", sources: changed(files) }) };
      }
      const name = format === "opaque" ? "configuration" : `krakend.${about.source ?? "json"}`;
      return { revision, about, etag, files: { [name]: forEditing(text) }, write: (files) => put("/config", asBefore(files[name] ?? "", text)) };
    },
  };
}

/** Puts the text of an endpoint in the place of the one with that name, or at the end. */
export function withEndpoint(config: string, method: string, path: string, text: string): Candidate {
  const found = valueAt(parsed(config), ["endpoints"]);
  const list = Array.isArray(found) ? found : [];
  const at = [...list.map(nameOf), { method, path }].findIndex((name) => name.method === method && name.path === path);
  const mark = "\0the draft"; // so that the text keeps its spelling
  return { root: `/endpoints/${at}`, config: withValue(config, ["endpoints", at], mark).replace(JSON.stringify(mark), () => text) };
}

/** One endpoint, or a new one if path is empty. The manager fits the change into the document. */
export function endpointSubject(group: string, method: string, path: string): Subject {
  const at = endpointPath(group, method, path);
  const read = async (revision: number, signal: AbortSignal): Promise<{ body: string; etag: string }> => {
    if (path === "") return { body: NEW_ENDPOINT, etag: "" };
    return sendForTag({ method: "GET", path: `${at}?revision=${revision}` }, signal).catch((err: unknown) => {
      if (err instanceof CallError && err.status === 404) return { body: "", etag: "" };
      throw err;
    });
  };
  return {
    key: `${group} ${method} ${path}`,
    place({ line: _line, column: _column, ...f }, files) {
      const path = (f.path ?? "").replace(/^\/endpoints\/\d+/i, "");
      // The current revision is valid, so faults are about this endpoint. Warnings may be about any, but one about
      // the name or place of a key with @ holds for every endpoint that has the key.
      const keys = path.split("/").slice(1).map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
      const aboutOwnKey = path !== f.path && keys.at(-1)?.startsWith("@") && (f.stage === "advice" || keys.at(-2) === "extra_config");
      const held = aboutOwnKey && keys.reduce((v, key) => (v as Record<string, unknown> | undefined)?.[key], parsed(files[ENDPOINT_FILE] ?? "")) !== undefined;
      return (f.stage === "warning" || f.stage === "advice") && !held ? undefined : { ...f, path };
    },
    async load(revision, signal) {
      const [about, { body, etag }] = await Promise.all([readRevision(group, revision, signal), read(revision, signal)]);
      const text = body.trimEnd().includes("\n") ? body.replaceAll("\r\n", "\n") : formatted(body);
      return {
        revision, about, etag, files: { [ENDPOINT_FILE]: text },
        async candidate({ [ENDPOINT_FILE]: draft = "" }, signal) {
          const whole = await sendForTag({ method: "GET", path: `${groupPath(group)}/config?revision=${revision}` }, signal);
          return withEndpoint(whole.body, method.toUpperCase(), path, draft);
        },
        write({ [ENDPOINT_FILE]: body = "" }) {
          if (etag) return { method: "PUT", path: at, headers: { "if-match": etag }, body };
          const name = endpointName(body);
          return { method: "PUT", path: endpointPath(group, name.method, name.path), headers: { "if-none-match": "*" }, body };
        },
      };
    },
  };
}
