// How to add a gateway: the exact blocks to paste, with this manager's addresses.

import { useState } from "preact/hooks";
import type { Manager, OTLPReceiver } from "../api";
import { sendersPath } from "../resources";
import { type Store, useData, useStore } from "../store";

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

/** The block of a gateway's krakend.json that sends its telemetry here. */
function exporterBlock({ http, grpc = "" }: OTLPReceiver, reachedHost: string): string {
  const { host, port } = reachable(http ?? grpc, reachedHost);
  return `"extra_config": {
  "telemetry/opentelemetry": {
    "service_name": "my-gateway",
    "metric_reporting_period": 10,
    "exporters": { "otlp": [
      { "name": "binnacle", "host": ${JSON.stringify(host)}, "port": ${port}, "use_http": ${http !== undefined} }
    ] }
  }
}`;
}

/** The block of a gateway's krakend.json that makes it a node. */
export function joinBlock(address: string): string {
  return `"extra_config": {
  "@cluster": {
    "manager": ${JSON.stringify(address)},
    "token_file": "/etc/binnacle/join.token"
  }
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
          <li><p>Send it some requests. It appears on this page with its first export, and so does the reason if it is refused.</p></li>
          <li id="grafana">
            {cluster?.grafana ? <p>Open <a href={cluster.grafana}>the dashboards in Grafana</a>. If they are missing, install them:</p> : <p>Install the dashboards in your Grafana, and open <em>Binnacle / Overview</em>. If the manager runs with <code>--grafana-url</code>, this page links to it.</p>}
            <CopyBlock testid="grafana-command" text={`binnacle grafana provision --url GRAFANA_URL --grafana-token-file grafana.token \\\n  --manager-url ${location.origin} --reader-token-file reader.token`} />
          </li>
        </ol>
      </div>
      <div>
        <h2>Or let it join, to manage it too</h2>
        <ol>
          <li>
            <p>Add this block to its <code>krakend.json</code>:</p>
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

function Exporter({ receiver }: { receiver: OTLPReceiver }) {
  const ports = Object.entries({ HTTP: receiver.http, gRPC: receiver.grpc }).flatMap(([protocol, at]) => (at ? `${reachable(at, "").port} (${protocol})` : []));
  if (ports.length === 0) return <p>This manager receives no OTLP. Start it with <code>--otlp-http-addr :4318</code>.</p>;
  return (
    <>
      <p>Add this block to the <code>krakend.json</code> of KrakenD or <code>binnacle-gateway</code>, and restart it. Point the OTLP exporter of any other gateway at port {ports.join(" or ")}.</p>
      <CopyBlock testid="exporter-block" text={exporterBlock(receiver, location.hostname)} />
      {!receiver.anonymous && (
        <>
          <p>On another machine it needs this manager's address as <code>host</code>, and the token in <code>{receiver.token_file ?? "otlp.token"}</code>. Put that into its environment:</p>
          <CopyBlock testid="token-line" text={'OTEL_EXPORTER_OTLP_HEADERS="Authorization=Bearer%20TOKEN"'} />
        </>
      )}
    </>
  );
}

export function CopyBlock({ text, testid = "join-block" }: { text: string; testid?: string }) {
  const [done, setDone] = useState<"" | "copied" | "press Ctrl-C">("");
  const copy = (e: MouseEvent): void => {
    const block = (e.currentTarget as Element).parentElement?.querySelector("pre");
    // The clipboard is there only over HTTPS and on localhost; elsewhere the
    // text is selected and the reader copies.
    const select = (): void => {
      if (block) getSelection()?.selectAllChildren(block);
      setDone("press Ctrl-C");
    };
    if (navigator.clipboard) navigator.clipboard.writeText(text).then(() => setDone("copied"), select);
    else select();
  };
  return (
    <div class="copyblock">
      <pre tabIndex={0} data-testid={testid}>{text}</pre>
      <button type="button" onClick={copy}>{done === "" ? "Copy" : done}</button>
    </div>
  );
}
