// The navigation: the views of daily work, and a menu with those of administration.

import { useEffect, useRef } from "preact/hooks";
import { lacks } from "../access";
import { type Page, withSameWindow } from "../routes";
import { type Store, useStore } from "../store";

interface Tab {
  href: string;
  label: string;
  /** The views below it; the first is the one that it opens. */
  pages: readonly [Page, ...Page[]];
}

const DAILY: readonly Tab[] = [
  { href: "/", label: "Overview", pages: ["overview"] },
  { href: "/incidents", label: "Incidents", pages: ["incidents", "incident"] },
  { href: "/endpoints", label: "Endpoints", pages: ["endpoints", "endpoint"] },
  { href: "/consumers", label: "Consumers", pages: ["consumers", "consumer"] },
  { href: "/backends", label: "Backends", pages: ["backends", "backend", "matrix"] },
  { href: "/nodes", label: "Nodes", pages: ["nodes", "node", "senders"] },
  { href: "/requests", label: "Requests", pages: ["requests", "clients", "traces", "trace"] },
  { href: "/alerts", label: "Alerts", pages: ["alerts"] },
  { href: "/objectives", label: "Objectives", pages: ["objectives", "objective"] },
  { href: "/config", label: "Configuration", pages: ["config", "group", "upload", "edit", "groupEndpoints", "editEndpoint", "credentials", "diff", "rollout"] },
  { href: "/events", label: "Events", pages: ["events"] },
];

const ADMINISTRATION: readonly Tab[] = [
  { href: "/managers", label: "Managers", pages: ["managers"] },
  { href: "/license", label: "License", pages: ["license"] },
  { href: "/tokens", label: "Tokens", pages: ["tokens"] },
  { href: "/audit", label: "Audit", pages: ["audit"] },
];

/** The tab that a view belongs to. */
export const tabOf = (page: Page | undefined): Tab | undefined => [...DAILY, ...ADMINISTRATION].find((t) => page && t.pages.includes(page));

export function Menu({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  const me = useStore(store, (s) => s.me);
  const more = useRef<HTMLDetailsElement>(null);
  const close = (): void => more.current?.removeAttribute("open");
  useEffect(() => {
    const click = (e: MouseEvent): void => {
      if (!(e.target instanceof Element && e.target.closest(".more summary"))) close();
    };
    document.addEventListener("click", click);
    return () => document.removeEventListener("click", click);
  }, []);
  const escape = (e: KeyboardEvent): void => {
    if (e.key !== "Escape") return;
    close();
    more.current?.querySelector("summary")?.focus();
  };
  const leave = (e: FocusEvent): void => {
    if (e.relatedTarget instanceof Node && !more.current?.contains(e.relatedTarget)) close();
  };
  const current = tabOf(route.page);
  const links = (tabs: readonly Tab[]) =>
    tabs
      .filter((t) => lacks(me, t.pages[0]) === undefined)
      .map((t) => <a key={t.href} href={withSameWindow(t.href, route)} aria-current={t === current ? "page" : undefined}>{t.label}</a>);
  return (
    <nav aria-label="Views">
      {links(DAILY)}
      <details class="more" ref={more} onKeyDown={escape} onFocusOut={leave}>
        <summary class={current && ADMINISTRATION.includes(current) ? "chosen" : undefined} data-testid="administration">Admin</summary>
        <div>{links(ADMINISTRATION)}</div>
      </details>
    </nav>
  );
}

/** Links to the forms of one view, such as table and matrix. */
function Forms({ forms, here }: { forms: Record<string, string>; here: string }) {
  return (
    <nav class="windows" aria-label="Other formats of this view">
      {Object.entries(forms).map(([label, href]) => <a key={label} href={href} aria-current={label === here ? "page" : undefined}>{label}</a>)}
    </nav>
  );
}

export const NodeForms = ({ here }: { here: "Nodes" | "Senders" }) => <Forms forms={{ Nodes: "/nodes", Senders: "/senders" }} here={here} />;

export const BackendForms = ({ here }: { here: "Table" | "Matrix" }) => <Forms forms={{ Table: "/backends", Matrix: "/matrix" }} here={here} />;

export function RequestForms({ here }: { here: "Requests" | "Clients" | "Traces" }) {
  return <Forms forms={{ Requests: "/requests", Clients: "/clients", Traces: "/traces?service=binnacle-gateway" }} here={here} />;
}
