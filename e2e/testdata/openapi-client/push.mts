// Pushes a revision and rolls it out. The test generates client.mts from the manager's
// OpenAPI description, and compiles both files.
import * as binnacle from "./client.mjs";

export async function push(manager: string, token: string, config: Record<string, unknown>): Promise<string> {
  binnacle.defaults.baseUrl = manager;
  binnacle.defaults.headers = { Authorization: `Bearer ${token}` };

  const refused = await binnacle.createRevision("default", { ...config, timeout: "soon" }, { dryRun: true });
  if (refused.status !== 422) throw new Error(`a bad configuration got ${JSON.stringify(refused)}`);

  const revision = await binnacle.createRevision("default", config, { message: "from a generated client" });
  if (revision.status !== 201) throw new Error(`the push got ${JSON.stringify(revision)}`);
  const { number } = revision.data as binnacle.CreatedRevision;

  const rollout = await binnacle.startRollout("default", { revision: number });
  if (rollout.status !== 201) throw new Error(`the rollout got ${JSON.stringify(rollout)}`);
  return (rollout.data as binnacle.Rollout).id;
}
