import { expect, test } from "vitest";
import { ejectedBy, ejectionsIn } from "./ejections";
import type { Sample } from "./resources";

const sample = (instance: string, server_address: string): Sample => ({ metric: { instance, server_address, server_port: "80" }, value: [0, "1"] });

test("ejections are grouped by backend", () => {
  const all = ejectionsIn([sample("b", "orders"), sample("a", "orders"), ...["a", "b", "c", "d"].map((n) => sample(n, "::1"))]);
  const said = [...all].map(([id, nodes]) => `${id} ${ejectedBy(nodes, (n) => `gw-${n}`, true)}`);
  expect(said).toEqual(["[::1]:80 is ejected by 4 gateways", "orders:80 is ejected by gw-a and gw-b"]);
});
