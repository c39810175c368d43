// How to point a gateway's exporter at this manager.

import { useState } from "preact/hooks";
import type { OTLPReceiver } from "../api";
import { chosenPort, exporterBlock, isLoopback, type Place, PLACES, portOf, TOKEN_VARIABLE } from "../exporter";
import { CopyBlock } from "./copyblock";

export function Exporter({ receiver }: { receiver: OTLPReceiver }) {
  const [place, setPlace] = useState<Place>("machine");
  const { protocol, address, tls } = chosenPort(receiver);
  if (!address)
    return (
      <p>
        This manager receives no OTLP. Start it with <code>--otlp-grpc-addr :4317</code>.
      </p>
    );
  const ports = [
    { name: "gRPC", at: receiver.grpc ?? "" },
    { name: "HTTP", at: receiver.http ?? "" },
  ].filter((p) => p.at);
  return (
    <>
      <p class="places" role="radiogroup" aria-label="Where the gateway runs">
        Where does it run?
        {(Object.keys(PLACES) as Place[]).map((p) => (
          <label key={p}>
            <input
              type="radio"
              name="place"
              checked={p === place}
              onChange={() => setPlace(p)}
              data-testid={`place-${p}`}
            />{" "}
            {PLACES[p]}
          </label>
        ))}
      </p>
      {ports
        .filter((p) => place !== "machine" && isLoopback(p.at))
        .map(({ name, at }) => (
          <p key={name} class="note" data-testid="loopback">
            The port for {name} listens only on loopback, so no container or other machine reaches it. For those, start
            the manager with <code>{`--otlp-${name.toLowerCase()}-addr :${portOf(at)}`}</code>.
          </p>
        ))}
      <p>
        Add this key to the top-level <code>extra_config</code> of its <code>krakend.json</code>. Create that only if
        the file has none.
      </p>
      <CopyBlock key={place} testid="exporter-block" text={exporterBlock(receiver, place)} />
      <p>
        <HostAdvice place={place} isLocal={isLoopback(address)} /> Other gateways export to port{" "}
        {ports.map((p) => `${portOf(p.at)} (${p.name})`).join(" or ")}.
      </p>
      {protocol === "http" && (
        <p>
          This block needs KrakenD 2.10 or later. For an earlier one, start the manager with{" "}
          <code>--otlp-grpc-addr :4317</code>.
        </p>
      )}
      {tls && (
        <p>
          This port requires TLS. Use a host that the manager's certificate names, and give the gateway the file of its
          authority in <code>OTEL_EXPORTER_OTLP_CERTIFICATE</code>.
        </p>
      )}
      {!receiver.anonymous && (
        <>
          <p>
            Unless it connects over loopback, it needs a token.{" "}
            {receiver.token_file && (
              <>
                One is in <code>{receiver.token_file}</code>.{" "}
              </>
            )}
            The command <code>binnacle token create --name krakend --right otlp:write</code> prints a new one.{" "}
            <TokenAdvice place={place} />
          </p>
          <CopyBlock key={`token ${place}`} testid="token-line" text={TOKEN_VARIABLE[place]} />
        </>
      )}
    </>
  );
}

function HostAdvice({ place, isLocal }: { place: Place; isLocal: boolean }) {
  if (place === "machine" && isLocal)
    return <>The manager listens only on loopback, so the gateway must run on its machine.</>;
  if (place === "machine")
    return (
      <>
        On another machine, put the manager's address into <code>host</code>. Use a private network, or TLS.
      </>
    );
  if (place === "kubernetes")
    return (
      <>
        The host is the manager's Service and its namespace, as <code>helm get notes</code> prints them.
      </>
    );
  return (
    <>
      The host is the manager's service in the same Compose project. If the manager runs outside of Docker, use{" "}
      <code>host.docker.internal</code>, and give the gateway{" "}
      <code>extra_hosts: ["host.docker.internal:host-gateway"]</code>.
    </>
  );
}

function TokenAdvice({ place }: { place: Place }) {
  if (place === "machine") return <>Put it into the gateway's environment:</>;
  if (place === "container")
    return (
      <>
        Put it into <code>.env</code> as <code>OTLP_TOKEN</code>, and add this to the gateway's service:
      </>
    );
  return (
    <>
      In the gateway's namespace, run{" "}
      <code>kubectl create secret generic binnacle-otlp --from-literal=token=TOKEN</code>, and add this to its
      container:
    </>
  );
}
