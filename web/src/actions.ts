// What a visitor may set going: calls that change something, and how they go.
// Components describe an Action and read its Doing from the store.

import type { Deploy, Mark, MarkSetting, NewAPIKey, NewRevocations, NewRollout, ObjectiveSetting, Rollout, SilenceRequest } from "./api";
import { groupValue, UNNAMED_GROUP } from "./members";
import type { Role } from "./access";
import { type Call, CallError } from "./client";
import { type Lookup, sendChange } from "./lookup";
import { endpointPath, incidentPath } from "./resources";
import type { Doing, Store } from "./store";

export interface Action extends Call {
  /** Progress is kept under this key, so that it shows where the action was started. */
  key: string;
  role: Role;
  /** The group that it changes, if it is one: its own operators may, and those of other groups may not. */
  group?: string;
  /** Finds out whether the change was stored, if its response is lost. */
  lookup?: Lookup;
}

/** No group has this name, so operators of some groups are not offered the action. */
const WHOLE_CLUSTER = "*";

const esc = encodeURIComponent;
const post = (key: string, path: string, body?: unknown): Action => ({ key, role: "operator", method: "POST", path, ...(body === undefined ? {} : { body }) });
const change = (group: string, key: string, path: string, body?: unknown): Action => ({ ...post(key, path, body), group });

export const drainNode = (id: string): Action => post(`drain/${id}`, `/v1/nodes/${esc(id)}/drain`);
export const undrainNode = (id: string): Action => post(`drain/${id}`, `/v1/nodes/${esc(id)}/undrain`);
export const restartNode = (id: string): Action => post(`restart/${id}`, `/v1/nodes/${esc(id)}/restart`);
export const forgetNode = (id: string): Action => ({ key: `forget/${id}`, role: "admin", method: "DELETE", path: `/v1/nodes/${esc(id)}` });
export const revokeNode = (id: string): Action => ({ ...post(`forget/${id}`, `/v1/nodes/${esc(id)}/revoke`), role: "admin" });
export const restartGroup = (group: string): Action => change(group, `restart-group/${group}`, `/v1/groups/${esc(group)}/restart`);
/** The manager refuses it if the group has left the revision `from`. */
export const rollBack = (group: string, from: number): Action => change(group, `rollback/${group}`, `/v1/groups/${esc(group)}/rollback?from=${from}`);
/** The manager refuses it if it would replace another revision than `from`. */
export const startRollout = (group: string, r: NewRollout, from?: number): Action => change(group, `rollout/${group}`, `/v1/groups/${esc(group)}/rollouts${from === undefined ? "" : `?from=${from}`}`, r);
export const steerRollout = ({ id, group }: Pick<Rollout, "id" | "group">, verb: "pause" | "resume" | "abort"): Action => change(group, `steer/${id}`, `/v1/rollouts/${esc(id)}/${verb}`);
/** The manager refuses it if the rollout has left the step that `r` is at. */
export const promoteStep = (r: Rollout): Action => change(r.group, `steer/${r.id}`, `/v1/rollouts/${esc(r.id)}/promote?step=${r.step + 1}`);
/** The manager refuses it unless `replaces` is the current revision. */
export const pushRevision = (group: string, text: string, o: { message: string; dryRun: boolean; format: string; replaces: number }): Action => {
  const q = new URLSearchParams({ format: o.format, message: o.message, dry_run: String(o.dryRun) });
  return { ...change(group, `push/${group}`, `/v1/groups/${esc(group)}/revisions?${q}`, text), headers: { "if-match": `"${o.replaces}"` } };
};
export const applyDraft = (group: string, n: number): Action => change(group, `apply/${group}`, `/v1/groups/${esc(group)}/revisions/${n}/apply`);
export const dropDraft = (group: string, n: number): Action => change(group, `drop/${group}`, `/v1/groups/${esc(group)}/revisions/${n}/set-aside?drop=true`);
export const removeEndpoint = (group: string, method: string, path: string, etag: string): Action =>
  ({ ...change(group, `remove/${group}/${method}${path}`, endpointPath(group, method, path)), method: "DELETE", headers: { "if-match": etag } });
export const revokeJWTs = (group: string, r: NewRevocations): Action => change(group, `revoke-jwts/${group}`, `/v1/groups/${esc(group)}/revocations`, r);
export const liftRevocation = (group: string, claim: string, value: string): Action =>
  ({ ...change(group, `lift/${group}`, `/v1/groups/${esc(group)}/revocations?claim=${esc(claim)}&value=${esc(value)}`), method: "DELETE" });
export const createAPIKey = (group: string, k: NewAPIKey): Action => change(group, `issue-key/${group}`, `/v1/groups/${esc(group)}/api-keys`, k);
export const revokeAPIKey = (group: string, name: string): Action => change(group, `revoke-key/${group}`, `/v1/groups/${esc(group)}/api-keys/revoke`, { name });
export const resetQuotas = (group: string, consumer: string): Action => change(group, `reset-quotas/${group}/${consumer}`, `/v1/groups/${esc(group)}/quotas/reset`, { consumer });
export const eraseConsumer = (consumer: string): Action => ({ ...post(`erase/${consumer}`, "/v1/consumers/erase", { consumer }), role: "admin" });
export const installLicense = (license: string): Action => ({ key: "license", role: "admin", method: "PUT", path: "/v1/license", body: { license } });
export const addNote = (id: string, text: string): Action => post(`note/${id}`, `${incidentPath(id)}/notes`, { text });
export const acknowledge = (id: string): Action => post(`acknowledge/${id}`, `${incidentPath(id)}/acknowledgement`, {});
export const unacknowledge = (id: string): Action => ({ ...post(`acknowledge/${id}`, `${incidentPath(id)}/acknowledgement`), method: "DELETE" });
/** Without an episode, it is about the whole incident. */
export const declareUsual = (id: string, episode?: number): Action =>
  post(`usual/${id}`, `${incidentPath(id)}${episode ? `/episodes/${episode}` : ""}/usual`);
export const addSilence = (s: SilenceRequest): Action => post("silence", "/v1/silences", s);
export const editSilence = (id: string, s: SilenceRequest): Action => ({ ...post("silence", `/v1/silences/${esc(id)}`, s), method: "PUT" });
export const endSilence = (id: string): Action => ({ ...post("silence", `/v1/silences/${esc(id)}`), method: "DELETE" });
export const setObjective = (o: ObjectiveSetting): Action => ({ ...change(o.group && o.group !== UNNAMED_GROUP ? o.group : WHOLE_CLUSTER, "objective", "/v1/objectives", o), method: "PUT" });
export const deleteObjective = ({ group, name }: { group: string; name: string }): Action =>
  ({ ...change(group || WHOLE_CLUSTER, "objective", `/v1/objectives?group=${esc(groupValue(group))}&name=${esc(name)}`), method: "DELETE" });
export const setMark = (m: MarkSetting): Action => ({ ...change(m.group && m.group !== UNNAMED_GROUP ? m.group : WHOLE_CLUSTER, "mark", "/v1/marks", m), method: "PUT" });
export const removeMark = ({ group, route, backend = "" }: Mark): Action =>
  ({ ...change(group || WHOLE_CLUSTER, "mark", `/v1/marks?group=${esc(groupValue(group))}&route=${esc(route)}&backend=${esc(backend)}`), method: "DELETE" });
export const declareGateway = (service: string, position: string): Action => ({ ...post("declare", `/v1/senders/declarations/${esc(service)}`, { position }), method: "PUT" });
export const undeclareGateway = (service: string): Action => ({ ...post("declare", `/v1/senders/declarations/${esc(service)}`), method: "DELETE" });
export const sendTestAlert: Action = { ...post("test-alert", "/v1/alerts/test"), role: "admin" };
export const dismissSetupStep = (id: string): Action => ({ ...change(WHOLE_CLUSTER, `setup/${id}`, `/v1/setup/${esc(id)}/dismissal`), method: "PUT" });
export const dismissDeploy = (d: Deploy): Action => change(d.group || WHOLE_CLUSTER, `deploy/${d.id}`, `/v1/deploys/${d.id}/dismiss`);
export const createToken = (body: Record<string, unknown>): Action => ({ ...post("token", "/v1/tokens", body), role: "admin" });
/** The page has asked before: the manager need not. */
export const revokeToken = (id: string): Action => ({ key: `token/${id}`, role: "admin", method: "DELETE", path: `/v1/tokens/${esc(id)}?confirm=true` });
export const endSession = (id: string): Action => ({ key: `session/${id}`, role: "admin", method: "DELETE", path: `/v1/sessions/${esc(id)}` });

/** Does it, keeps its progress in the store, and has the view's data read again. Never rejects. */
export async function perform(store: Store, a: Action): Promise<Doing> {
  const begun: Doing = { state: "running", at: Date.now(), body: undefined, problem: "", faults: [] };
  store.progress(a.key, begun);
  let end: Doing;
  try {
    end = { ...begun, state: "done", body: await sendChange(a, a.lookup) };
  } catch (err) {
    const problem = err instanceof Error ? err.message : String(err);
    end = { ...begun, state: "failed", problem, faults: err instanceof CallError ? err.faults : [] };
    if (err instanceof CallError) end.conflict = err.conflict;
  }
  store.progress(a.key, end);
  store.readAgain();
  return end;
}
