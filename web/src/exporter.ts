// What a KrakenD needs in order to export to this manager, by the place where it runs.

import type { OTLPReceiver } from "./api";

export const PLACES = { machine: "On this machine", container: "In a container", kubernetes: "On Kubernetes" } as const;
export type Place = keyof typeof PLACES;

export const portOf = (address: string): string => address.slice(address.lastIndexOf(":") + 1);
export const isLoopback = (address: string): boolean => /^(127\.[\d.]+|\[::1\]):/.test(address);

/** The port that the block names. Only gRPC means the same to all versions of KrakenD. */
export function chosenPort(r: OTLPReceiver): { protocol: "grpc" | "http"; address: string; tls: boolean } {
  if (r.grpc) return { protocol: "grpc", address: r.grpc, tls: Boolean(r.grpc_tls) };
  return { protocol: "http", address: r.http ?? "", tls: Boolean(r.http_tls) };
}

/** The names of a container and of a Service are those of the manual. */
export function hostFor(place: Place, listening: string): string {
  const bound = listening.slice(0, listening.lastIndexOf(":"));
  const isEverywhere = ["", "0.0.0.0", "[::]"].includes(bound);
  if (!isEverywhere && (place === "machine" || !isLoopback(listening))) return bound;
  return { machine: "127.0.0.1", container: "binnacle", kubernetes: "binnacle-manager.binnacle" }[place];
}

/** The key to add to extra_config. */
export function exporterBlock(r: OTLPReceiver, place: Place): string {
  const { protocol, address, tls } = chosenPort(r);
  const overHTTP = protocol === "http";
  const host = JSON.stringify((overHTTP && tls ? "https://" : "") + hostFor(place, address));
  const useHTTP = overHTTP ? ', "use_http": true' : "";
  return `"telemetry/opentelemetry": {
  "service_name": "my-gateway",
  "deploy_env": "production",
  "metric_reporting_period": 10,
  "exporters": { "otlp": [{
    "name": "binnacle", "host": ${host}, "port": ${portOf(address)}${useHTTP}
  }] }
}`;
}

/** How the gateway gets its token. */
export const TOKEN_VARIABLE: Record<Place, string> = {
  machine: 'OTEL_EXPORTER_OTLP_HEADERS="Authorization=Bearer%20TOKEN"',
  container: `environment:
  OTEL_EXPORTER_OTLP_HEADERS: Authorization=Bearer%20\${OTLP_TOKEN:-}`,
  kubernetes: `env:
  - name: OTLP_TOKEN
    valueFrom: {secretKeyRef: {name: binnacle-otlp, key: token}}
  - name: OTEL_EXPORTER_OTLP_HEADERS
    value: Authorization=Bearer%20$(OTLP_TOKEN)
# so that a stopping pod exports its last counts
lifecycle: {preStop: {sleep: {seconds: 15}}}`,
};
