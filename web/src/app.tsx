// The frame around every view: name, navigation, how fresh the data are.

import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { anonymous, lacks } from "./access";
import type { Incident, Node } from "./api";
import { headlineOf } from "./components/brief";
import { ManagerNotice } from "./components/managernotice";
import { Menu, tabOf, Tabs } from "./components/menu";
import { NoAccess } from "./components/noaccess";
import { buildOf, span } from "./format";
import { manualHref } from "./manual";
import { ConfigPage } from "./pages/config";
import { DeploysPage } from "./pages/deploys";
import { DiffPage } from "./pages/diff";
import { EditPage } from "./pages/edit";
import { EventsPage } from "./pages/events";
import { GroupPage } from "./pages/group";
import { IncidentPage } from "./pages/incident";
import { IncidentsPage } from "./pages/incidents";
import { LaterPage } from "./pages/later";
import { NodesPage } from "./pages/nodes";
import { OverviewPage } from "./pages/overview";
import { RequestsPage } from "./pages/requests";
import { RolloutPage } from "./pages/rollout";
import { SendersPage } from "./pages/senders";
import { TrafficPage } from "./pages/traffic";
import { loginHref, type Route } from "./routes";
import { staleFor, type Store, useNow, useStore } from "./store";

/** What a tab, a bookmark and a screen reader call the view. */
function titleOf({ page, id: pathID, query }: Route, nodes: readonly Node[]): string {
  const id = page === "traffic" ? (query.get("route") ?? query.get("consumer") ?? query.get("backend")) : pathID;
  const name = tabOf(page)?.label;
  return page === "overview" || !name ? "Binnacle" : `${id ? `${(page === "node" && nodes.find((n) => n.id === id)?.name) || id} · ` : ""}${name} · Binnacle`;
}

/** What stands before the title of the browser's tab while a critical incident lasts. */
function alarmOf(incidents: readonly Incident[]): string {
  const [worst, ...others] = incidents.filter((i) => i.severity === "critical");
  if (!worst) return "";
  return others.length > 0 ? `🔴 ${others.length + 1} critical incidents · ` : `🔴 Critical: ${headlineOf(worst) || worst.cause} · `;
}

export function App({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  useStore(store, (s) => s.me); // the role decides which view is drawn
  const alarm = useStore(store, (s) => alarmOf(s.overview?.cluster.health?.incidents ?? []));
  useEffect(() => {
    document.title = alarm + titleOf(route, store.state.overview?.nodes ?? []);
  }, [route, alarm]);
  return (
    <>
      <a class="skip" href="#main">Skip to content</a>
      <header class="top">
        <a class="brand" href="/"><img src="/favicon.svg" alt="" width="22" height="22" /> Binnacle</a>
        <Menu store={store} />
        <Status store={store} />
        <Visitor store={store} />
      </header>
      <Tabs store={store} />
      <ManagerNotice store={store} />
      <Fresh store={store}>{view(store, route)}</Fresh>
      <Footer store={store} />
    </>
  );
}

function view(store: Store, route: Route) {
  const { me } = store.state;
  const need = route.page && lacks(me, route.page);
  const tab = tabOf(route.page)?.href;
  if (need && me && ["/requests", "/traces", "/clients"].includes(tab ?? "")) {
    return (
      <section class="gone" data-testid="refused">
        <h1>You do not have permission to view requests</h1>
        <NoAccess me={me} to="requests" />
      </section>
    );
  }
  if (need) {
    return (
      <section class="gone" data-testid="refused">
        <h1>{me ? `This view needs the role ${need}` : "Loading…"}</h1>
        {me && <p>{anonymous(me) ? "You are not logged in." : `${me.name} has the role ${me.role}.`} <a href={loginHref(location.pathname + location.search)}>Log in</a> with a token that has this access.</p>}
      </section>
    );
  }
  switch (route.page) {
    case "overview":
      return <OverviewPage store={store} />;
    case "incidents":
      return <IncidentsPage store={store} />;
    case "incident":
      return <IncidentPage store={store} id={route.id} key={route.id} />;
    case "deploys":
      return <DeploysPage store={store} />;
    case "deploy":
      return <LaterPage store={store} view="DeployPage" id={route.id} key={`deploy/${route.id}`} />;
    case "traffic":
      return <TrafficPage store={store} />;
    case "requests":
    case "traces":
      return <RequestsPage store={store} />;
    case "clients":
      return <LaterPage store={store} view="ClientsPage" key="clients" />;
    case "objectives":
      return <LaterPage store={store} view="ObjectivesPage" key="objectives" />;
    case "marks":
      return <LaterPage store={store} view="MarksPage" key="marks" />;
    case "thresholds":
      return <LaterPage store={store} view="ThresholdsPage" key="thresholds" />;
    case "receivers":
      return <LaterPage store={store} view="ReceiversPage" key="receivers" />;
    case "objective":
      return <LaterPage store={store} view="ObjectivePage" key="objective" />;
    case "nodes":
      return <NodesPage store={store} />;
    case "node":
      return <LaterPage store={store} view="NodePage" id={route.id} key={`node/${route.id}`} />;
    case "senders":
      return <SendersPage store={store} />;
    case "config":
      return <ConfigPage store={store} />;
    case "group":
      return <GroupPage store={store} id={route.id} key={route.id} />;
    case "upload":
      return <LaterPage store={store} view="UploadPage" key={`upload ${route.id}`} />;
    case "groupEndpoints":
      return <LaterPage store={store} view="GroupEndpointsPage" id={route.id} key={`groupendpoints/${route.id}`} />;
    case "edit":
    case "editEndpoint":
      return <EditPage store={store} id={route.id} key={route.id} />;
    case "credentials":
      return <LaterPage store={store} view="CredentialsPage" id={route.id} key={`credentials/${route.id}`} />;
    case "diff":
      return <DiffPage store={store} id={route.id} />;
    case "rollout":
      return <RolloutPage store={store} id={route.id} key={route.id} />;
    case "trace":
      return <LaterPage store={store} view="TracePage" id={route.id} key={`trace/${route.id}`} />;
    case "managers":
      return <LaterPage store={store} view="ManagersPage" key="managers" />;
    case "license":
      return <LaterPage store={store} view="LicensePage" key="license" />;
    case "tokens":
      return <LaterPage store={store} view="TokensPage" key="tokens" />;
    case "events":
      return <EventsPage store={store} />;
    case "audit":
      return <LaterPage store={store} view="AuditPage" key="audit" />;
    case undefined:
      return (
        <section class="gone">
          <h1>Page not found</h1>
          <p><a href="/">Go to the overview</a></p>
        </section>
      );
  }
}

/** Whether the data are live, or how old they are. */
function Status({ store }: { store: Store }) {
  const link = useStore(store, (s) => s.link);
  const cluster = useStore(store, (s) => s.overview?.cluster);
  const now = useNow();
  const stale = staleFor(store.state, now);
  const words = stale > 0 ? `data is ${span(stale)} old` : link.state === "live" ? "live" : link.state === "lost" ? "not connected" : "connecting";
  return (
    <span class={`link link-${stale > 0 || link.state === "lost" ? "lost" : link.state}`} data-testid="link" title={cluster ? `cluster ${cluster.id}, manager ${cluster.version}` : undefined}>
      <span class="dot" aria-hidden="true" />
      {words}
    </span>
  );
}

/** The build of the manager that serves the page. */
function Footer({ store }: { store: Store }) {
  const cluster = useStore(store, (s) => s.overview?.cluster);
  return cluster ? <footer class="build aside" data-testid="build">Binnacle {buildOf(cluster)} · <a href={manualHref()} rel="noreferrer" data-testid="manual">Manual</a></footer> : null;
}

/** Who is logged in, with the way out; for anonymous visitors the way in. */
function Visitor({ store }: { store: Store }) {
  const me = useStore(store, (s) => s.me);
  if (!me) return null;
  if (anonymous(me)) return <a class="visitor" href={loginHref(location.pathname + location.search)} title={`role ${me.role}`} data-testid="log-in">Log in</a>;
  return (
    <form class="visitor" method="post" action="/logout">
      <span title={`role ${me.role}`}>{me.name}</span>
      <button type="submit" data-testid="log-out">Log out</button>
    </form>
  );
}

/** Greys what it holds once the data are stale, and says why. */
function Fresh({ store, children }: { store: Store; children: ComponentChildren }) {
  useStore(store, (s) => s.received);
  const link = useStore(store, (s) => s.link);
  const now = useNow();
  const stale = staleFor(store.state, now);
  return (
    <>
      {stale > 0 && (
        <p class="stale-note" role="alert" data-testid="stale">
          <strong>No longer live<span aria-hidden="true">: the data is {span(stale)} old</span>.</strong> {link.problem ? `${link.problem[0]?.toUpperCase()}${link.problem.slice(1)}` : "The manager is not responding"}; the gateways keep serving without it. Reconnecting…
        </p>
      )}
      <main id="main" tabIndex={-1} class={stale > 0 ? "stale" : undefined}>{children}</main>
    </>
  );
}
