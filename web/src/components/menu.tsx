// The navigation: seven entries, of which some have several views. Those that need a managed gateway appear with the first one.

import { lacks } from "../access";
import { scopeOfView } from "../navigate";
import { type Page, parseRoute, withKeys, withSameWindow } from "../routes";
import { carried } from "../search";
import { type Store, useManaged, useStore } from "../store";
import { useMembers } from "./names";

interface Tab {
  href: string;
  label: string;
  /** The views below it; the first is the one that it opens. */
  pages: readonly [Page, ...Page[]];
}

const ENTRIES: Record<string, readonly [Tab, ...Tab[]]> = {
  Overview: [{ href: "/", label: "Overview", pages: ["overview"] }],
  Incidents: [
    { href: "/incidents", label: "Incidents and alerts", pages: ["incidents", "incident"] },
    { href: "/objectives", label: "Availability and objectives", pages: ["objectives", "objective"] },
    { href: "/marks", label: "Vital and optional", pages: ["marks"] },
    { href: "/thresholds", label: "Thresholds", pages: ["thresholds"] },
    { href: "/receivers", label: "Receivers", pages: ["receivers"] },
  ],
  Deploys: [{ href: "/deploys", label: "Deploys", pages: ["deploys", "deploy"] }],
  Traffic: [{ href: "/traffic", label: "Traffic", pages: ["traffic"] }],
  Requests: [
    { href: "/requests", label: "Requests", pages: ["requests", "trace"] },
    { href: "/traces", label: "Traces", pages: ["traces"] },
    { href: "/clients", label: "Top clients", pages: ["clients"] },
  ],
  Configuration: [{ href: "/config", label: "Configuration", pages: ["config", "group", "upload", "edit", "groupEndpoints", "editEndpoint", "credentials", "diff", "rollout"] }],
  Cluster: [
    { href: "/nodes", label: "Gateways", pages: ["nodes", "node"] },
    { href: "/senders", label: "Senders", pages: ["senders"] },
    { href: "/managers", label: "Managers", pages: ["managers"] },
    { href: "/events", label: "Events", pages: ["events"] },
    { href: "/license", label: "License", pages: ["license"] },
    { href: "/tokens", label: "Tokens", pages: ["tokens"] },
    { href: "/audit", label: "Audit", pages: ["audit"] },
  ],
};

/** The tab that a view belongs to. */
export const tabOf = (page: Page | undefined): Tab | undefined => Object.values(ENTRIES).flat().find((t) => page && t.pages.includes(page));

/** These views have nothing for a team without managed gateways. Their addresses still work. */
const NEED_NODES: readonly Page[] = ["config", "license"];

/** The tabs that the visitor can use, and the current one. */
function useOffered(store: Store, tabs: readonly Tab[]): Tab[] {
  const page = useStore(store, (s) => s.route.page);
  const me = useStore(store, (s) => s.me);
  const isManaged = useManaged(store);
  const isOfUse = (t: Tab): boolean => isManaged || !NEED_NODES.includes(t.pages[0]) || t.pages.some((p) => p === page);
  return tabs.filter((t) => !lacks(me, t.pages[0]) && isOfUse(t));
}

/** Filters stay on the way between these views. */
const FILTERED: readonly (Page | undefined)[] = ["traffic", "requests", "traces"];

function Links({ store, name, tabs }: { store: Store; name: string; tabs: readonly Tab[] }) {
  const route = useStore(store, (s) => s.route);
  const offered = useOffered(store, tabs);
  useMembers(store); // They decide about the scope of a search for traces.
  const href = (t: Tab): string => {
    const keepsFilters = t.pages[0] !== route.page && FILTERED.includes(route.page) && FILTERED.includes(t.pages[0]);
    const { query } = parseRoute(keepsFilters ? carried(t.href, route.query) : t.href);
    return withSameWindow(t.href + withKeys(query, scopeOfView(store.state)), route);
  };
  return (
    <nav aria-label={name}>
      {offered.map((t) => <a key={t.href} href={href(t)} aria-current={t.pages.some((p) => p === route.page) ? "page" : undefined}>{t.label}</a>)}
    </nav>
  );
}

const TOP = Object.entries(ENTRIES).map(([label, [first, ...others]]): Tab => ({ href: first.href, label, pages: [...first.pages, ...others.flatMap((t) => t.pages)] }));

export const Menu = ({ store }: { store: Store }) => <Links store={store} name="Views" tabs={TOP} />;

/** The views of the current entry, if it has several. */
export function Tabs({ store }: { store: Store }) {
  const current = tabOf(useStore(store, (s) => s.route.page));
  const [name, tabs = []] = Object.entries(ENTRIES).find(([, all]) => current && all.includes(current)) ?? [];
  return useOffered(store, tabs).length > 1 ? <div class="tabs"><Links store={store} name={`Views of ${name}`} tabs={tabs} /></div> : null;
}
