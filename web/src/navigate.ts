// Moves between views without loading the page again: links stay plain links,
// and one listener turns clicks on them into changes of the route.

import { withSameScope } from "./links";
import { membersPath, scopeOf, scopeOfGroups } from "./members";
import { currentPath, withoutPrefix, withPrefix } from "./prefix";
import { loaded } from "./resources";
import { parseRoute, valuesOf, withOwnWindow } from "./routes";
import { filtersOf, type Scope } from "./search";
import { managerNow, type State, type Store } from "./store";

/** Goes to a path of the page; a mere query ("?w=1h", or "" for none) changes that of the current view. */
export function navigate(store: Store, to: string, replace = false): void {
  const path = withOwnWindow(to === "" || to.startsWith("?") ? currentPath() + to : to, managerNow(store.state, Date.now()) / 1000);
  const subject = (): string => JSON.stringify([store.state.route.page, filtersOf(store.state.route.query)]);
  const [before, page] = [subject(), store.state.route.page];
  if (replace) history.replaceState(null, "", withPrefix(path));
  else history.pushState(null, "", withPrefix(path));
  store.set({ route: parseRoute(path) });
  if (subject() !== before) scrollTo(0, 0);
  // A screen reader goes on with the new view.
  if (store.state.route.page !== page) document.getElementById("main")?.focus({ preventScroll: true });
}

/** The services that the current view hands on. That of a search for traces can be any sender, and only a gateway's means something elsewhere. */
export function scopeOfView({ route: { page, query }, data }: State): Scope {
  if (page === "objective" && query.has("unnamed")) return scopeOfGroups([""]);
  const scope = scopeOf(query);
  if (page !== "traces") return scope;
  const members = loaded(data, membersPath()).body?.items ?? [];
  return { ...scope, service: valuesOf(scope.service).filter((name) => members.some((m) => [m.service, m.qualified_service].includes(name))) };
}

/** Follows links, back and forward. Called once. */
export function followLinks(store: Store): void {
  addEventListener("popstate", () => store.set({ route: parseRoute(currentPath() + location.search) }));
  const follow = (e: MouseEvent): void => {
    const link = e.target instanceof Element ? e.target.closest("a") : null;
    if (e.defaultPrevented || !link || link.target !== "" || link.hasAttribute("download") || link.origin !== location.origin) return;
    const address = link.pathname + link.search;
    if (withPrefix(address) !== address) return; // It leads to another program on this host.
    const plain = withoutPrefix(address);
    if (parseRoute(plain).page === undefined || link.hash !== "") return;
    const path = link.closest("[data-sets-window]") ? plain : withSameScope(plain, store.state.route, scopeOfView(store.state));
    if (e.type === "click" && e.button === 0 && !(e.metaKey || e.ctrlKey || e.shiftKey || e.altKey)) {
      e.preventDefault();
      navigate(store, path);
    } else if (path !== plain) {
      // The browser opens a tab or its menu, and reads the address right after this event.
      link.href = withPrefix(path);
      setTimeout(() => (link.href = address));
    }
  };
  for (const type of ["click", "auxclick", "contextmenu"] as const) document.addEventListener(type, follow);
}
