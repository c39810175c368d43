// Prints what the page weighs and fails above its budget.

import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";

// The budgets in KiB. All parts but the page are loaded only where they are used.
const BUDGETS = { page: 150, editor: 150, drafts: 2, upload: 5, saverevision: 1, objectives: 10, receivers: 10, silenceform: 5, backendnames: 3, endpointmark: 5, endpointmarks: 5, thresholdform: 5, thresholds: 5, conditions: 1, trial: 1, credentials: 5, license: 5, tokens: 5, audit: 5, clients: 5, programs: 5, managers: 5, groupendpoints: 5, node: 5, trace: 5, deploy: 5 };
const partOf = (path) => Object.keys(BUDGETS).find((name) => path.includes(`/assets/${name}-`)) ?? "page";
const dist = new URL("../dist", import.meta.url).pathname;

function files(dir) {
  return readdirSync(dir).flatMap((name) => {
    const path = join(dir, name);
    return statSync(path).isDirectory() ? files(path) : name.startsWith(".") ? [] : [path];
  });
}

for (const [name, budget] of Object.entries(BUDGETS)) {
  let total = 0;
  const parts = [];
  for (const path of files(dist).filter((p) => partOf(p) === name)) {
    const size = gzipSync(readFileSync(path), { level: 9 }).length;
    total += size;
    parts.push(`${path.slice(dist.length + 1)} ${(size / 1024).toFixed(1)}`);
  }
  console.log(`${name}: ${(total / 1024).toFixed(1)} KiB compressed of ${budget} (${parts.join(", ")})`);
  if (total > budget * 1024) {
    console.error(`${name}: over its budget; leave something out or load it later`);
    process.exitCode = 1;
  }
}
