// What the editor knows of one endpoint's text.

import { parsed, type Path, valueAt } from "./jsontext";

export const NEW_ENDPOINT = `{
  "endpoint": "",
  "method": "GET",
  "backend": [
    {
      "host": [],
      "url_pattern": "/"
    }
  ]
}
`;

/** Method and path as the gateway reads them. */
export function nameOf(endpoint: unknown): { method: string; path: string } {
  return { method: String(valueAt(endpoint, ["method"]) || "GET").toUpperCase(), path: `/${String(valueAt(endpoint, ["endpoint"]) ?? "").replace(/^\//, "")}` };
}

export const endpointName = (text: string): ReturnType<typeof nameOf> => nameOf(parsed(text));

/** Blocks of extra_config, with their names in KrakenD 1. */
const OLD_NAMES = {
  "qos/ratelimit/router": "github.com/devopsfaith/krakend-ratelimit/juju/router",
  "qos/ratelimit/proxy": "github.com/devopsfaith/krakend-ratelimit/juju/proxy",
  "auth/validator": "github.com/devopsfaith/krakend-jose/validator",
  "qos/http-cache": "github.com/devopsfaith/krakend-httpcache",
};

/** Where a block of an endpoint, or of its backend at a path, stands or would stand. */
export function blockPath(endpoint: unknown, name: keyof typeof OLD_NAMES, at: Path = []): Path {
  const old = [...at, "extra_config", OLD_NAMES[name]];
  return valueAt(endpoint, old) === undefined ? [...at, "extra_config", name] : old;
}
