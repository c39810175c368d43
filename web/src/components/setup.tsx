// How to add a gateway: the exact blocks to paste, with this manager's addresses.

import type { Manager } from "../api";
import { isLoopback, portOf } from "../exporter";
import { PREFIX } from "../prefix";
import { sendersPath } from "../resources";
import { type Store, useData, useStore } from "../store";
import { CopyBlock } from "./copyblock";
import { Exporter } from "./exporter";

/** The port of the node API where the manager does not say another. */
const NODE_PORT = 9899;

/** The host of a manager that listens everywhere is not known to it: what the browser reached is better. */
function reachable(listening: string, reachedHost: string): { host: string; port: string } {
  const colon = listening.lastIndexOf(":");
  const host = listening.slice(0, colon);
  return { host: ["", "0.0.0.0", "[::]"].includes(host) ? reachedHost : host, port: listening.slice(colon + 1) };
}

/** The address that a node's file should name. */
export function managerAddress(managers: readonly Manager[], reachedHost: string): string {
  const m = managers.find((x) => x.leader) ?? managers[0];
  const { host, port } = reachable(m?.node_address || `:${NODE_PORT}`, reachedHost);
  return `${host}:${port}`;
}

/** The key of extra_config that makes a gateway a node. */
export function joinBlock(address: string): string {
  return `"@cluster": {
  "manager": ${JSON.stringify(address)},
  "token_file": "/etc/binnacle/join.token"
}`;
}

export function Setup({ store }: { store: Store }) {
  const cluster = useStore(store, (s) => s.overview?.cluster);
  const receiver = useData(store, sendersPath).body?.receiver;
  return (
    <section class="setup" aria-label="Add a gateway" data-testid="setup">
      <div>
        <h2>Watch a gateway</h2>
        <ol>
          <li>{receiver && <Exporter receiver={receiver} />}</li>
          <li><p>Restart it, and send it some requests. It appears on this page with its first export, and so does the reason if it is refused.</p></li>
          <li id="grafana">
            {cluster?.grafana ? <p>Open <a href={cluster.grafana}>the dashboards in Grafana</a>. If they are missing, install them:</p> : <p>Install the dashboards in your Grafana, and open <em>Binnacle / Overview</em>. If the manager runs with <code>--grafana-url</code>, this page links to it.</p>}
            <CopyBlock testid="grafana-command" text={`binnacle grafana provision --url GRAFANA_URL --grafana-token-file grafana.token \\\n  --manager-url ${location.origin}${PREFIX} --reader-token-file reader.token`} />
            <p>
              For a Grafana in a container, the host in <code>--manager-url</code> is the manager's service, or <code>host.docker.internal</code>.
              {receiver?.api && isLoopback(receiver.api) && <> This manager's API listens only on loopback, so first start it with <code>--http-addr :{portOf(receiver.api)}</code>.</>}
            </p>
          </li>
        </ol>
      </div>
      <div id="join">
        <h2>Or let it join, to manage it too</h2>
        <ol>
          <li>
            <p>Add this key to the top-level <code>extra_config</code> of its <code>krakend.json</code>:</p>
            <CopyBlock text={joinBlock(managerAddress(cluster?.managers ?? [], location.hostname))} />
          </li>
          <li>
            <p>Copy <code>join.token</code> from the manager's tokens directory, whose path it prints at startup, to <code>/etc/binnacle/join.token</code> on the gateway.</p>
          </li>
          <li>
            <p>Start it with <code>binnacle-gateway run -c krakend.json</code>. It keeps serving as before.</p>
          </li>
        </ol>
      </div>
    </section>
  );
}
