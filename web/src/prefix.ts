// The path below which the manager is served, from its --http-prefix. The page's own paths never
// have it. It is added where a path meets the browser: in links, calls and the history.

import { options } from "preact";

/** The manager writes its root, such as "/binnacle/", into index.html. */
function readPrefix(): string {
  const meta = globalThis.document?.querySelector<HTMLMetaElement>('meta[name="binnacle-root"]');
  return meta?.content.replace(/\/$/, "") ?? "";
}

/** Empty without --http-prefix. */
export const PREFIX = readPrefix();

/** Returns a path without the prefix. The manager refuses a prefix that begins as one of its own paths. */
export function withoutPrefix(path: string, prefix = PREFIX): string {
  if (prefix === "" || !path.startsWith(prefix)) return path;
  const rest = path.slice(prefix.length);
  if (rest.startsWith("/")) return rest;
  const isRoot = rest === "" || rest.startsWith("?") || rest.startsWith("#");
  return isRoot ? `/${rest}` : path;
}

/** Returns the browser's address of a path. Any other address, such as a mere query, stays as it is. */
export function withPrefix(address: string, prefix = PREFIX): string {
  const isPath = address.startsWith("/") && !address.startsWith("//");
  return isPath ? prefix + withoutPrefix(address, prefix) : address;
}

/** The path of the current view, without its query. */
export const currentPath = (): string => withoutPrefix(location.pathname);

const ADDRESS_ATTRIBUTES = ["href", "src", "action"];

/** Adds the prefix to the addresses of all elements that are drawn, so that no view needs to know it. Called once. */
export function prefixElements(): void {
  if (PREFIX === "") return;
  const previous = options.vnode;
  options.vnode = (vnode) => {
    if (typeof vnode.type === "string") prefixAttributes(vnode.props as Record<string, unknown>);
    previous?.(vnode);
  };
}

function prefixAttributes(props: Record<string, unknown>): void {
  for (const name of ADDRESS_ATTRIBUTES) {
    const value = props[name];
    if (typeof value === "string") props[name] = withPrefix(value);
  }
}
