// The one search. It lists the requests that gateways have stored, or the traces of any service.

import { useEffect, useMemo } from "preact/hooks";
import { mayReadConsumers } from "../access";
import { Pending } from "../components/act";
import { Choice, Select } from "../components/choices";
import { Counted } from "../components/counted";
import { Filters } from "../components/filters";
import { Notices } from "../components/notices";
import { RequestTable, TraceTable } from "../components/requests";
import { WindowPicker } from "../components/window";
import { and, exact } from "../format";
import { decided, guessPath, wasGuessed } from "../guess";
import { navigate } from "../navigate";
import {
  callersPath,
  countPath,
  limitOf,
  MOST_REQUESTS,
  operationsPath,
  programsPath,
  searchPaths,
  servicesPath,
  tracesPath,
} from "../resources";
import { lengthOf, type Route, windowLabel, windowOf, withKey, withKeys, withWindow } from "../routes";
import { byID, labelOf, searchOf } from "../search";
import { spanTags } from "../spantags";
import { type Store, useData, useStore } from "../store";
import { selectsUnknown } from "../terms";
import { viewTrace } from "../trace";
import { Callers } from "../components/callers";
import { LaterPage } from "./later";

const RESULTS: Record<string, string> = {
  "": "All",
  served: "Served",
  client_error: "Client errors",
  rejected: "Rejected",
  failed: "Failed",
};

/** A link can ask for several results, or for a rare one. That choice is then offered too. */
function resultOptions(chosen: string): Record<string, string> {
  const names = chosen.split(",").map((result) => RESULTS[result] ?? result);
  return { ...RESULTS, [chosen]: names.join(" or ") };
}

export function RequestsPage({ store }: { store: Store }) {
  const { page, query } = useStore(store, (s) => s.route);
  const { result = "", operation = "", ...conditions } = searchOf(query);
  const traces = page === "traces";
  // The service of a trace can be any sender, and has a list of its own.
  const service = traces ? (query.get("service") ?? "") : "";
  const chips = traces ? { ...conditions, service: "" } : conditions;
  const [services, operations] = [
    useData(store, servicesPath).body?.data,
    useData(store, operationsPath(service)).body?.data,
  ];
  const options = (known: readonly string[] | null | undefined, chosen: string) => ({
    chosen,
    options: Object.fromEntries(["", ...(known ?? []), chosen].map((name) => [name, name || "any"])),
  });
  return (
    <section class="grouped" aria-labelledby="title">
      <header class="bar">
        <h1 id="title">{traces ? "Traces" : "Requests"}</h1>
        {byID(chips) ? <span class="aside">An id is searched at any time.</span> : <WindowPicker store={store} />}
      </header>
      <Filters
        store={store}
        search={chips}
        hint={`A user, an id, a path, a client address, 5xx, >500ms${traces ? " or key=value" : " or slow"}`}
      >
        <Choice
          store={store}
          label="Result"
          name="result"
          chosen={result}
          options={resultOptions(result)}
          also={{ failed: "", kind: "", call_result: "" }}
        />
        {!traces && (
          <Choice
            store={store}
            label="Show"
            name="show"
            chosen={query.get("show") ?? ""}
            options={{ "": "Requests", callers: "Callers", programs: "Programs" }}
            also={{ by: "" }}
          />
        )}
        {traces && (
          <Select
            store={store}
            label="Service"
            name="service"
            {...options(services, service)}
            also={{ operation: "" }}
          />
        )}
        {traces && (service || operation) && (
          <Select store={store} label="Operation" name="operation" {...options(operations, operation)} />
        )}
      </Filters>
      {traces ? <Traces store={store} /> : <Requests store={store} />}
    </section>
  );
}

function Requests({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  if (guessPath(route.query)) return <Guess store={store} query={route.query} />;
  if (programsPath(route)) return <LaterPage key="programs" store={store} view="Programs" />;
  const callers = callersPath(route);
  return callers ? (
    <>
      <Counted store={store} path={callers} />
      <Callers store={store} path={callers} hrefOf={(caller) => withKeys(route.query, { ...caller, show: "" })} />
    </>
  ) : (
    <Listed store={store} />
  );
}

/** Waits for the search that tells an id from a user, and then goes on to one of them. */
function Guess({ store, query }: { store: Store; query: URLSearchParams }) {
  const got = useData(store, guessPath(query));
  const isUser = !got.body?.items?.length && mayReadConsumers(store.state.me);
  useEffect(() => {
    if (got.state !== "loading") navigate(store, decided(query, isUser), true);
  }, [got.state, query]);
  return <p class="waiting">Searching…</p>;
}

function Listed({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  const data = useStore(store, (s) => s.data);
  const paths = searchPaths(route, data);
  const found = useData(store, paths.at(-1));
  const [items, id] = [found.body?.items ?? [], byID(searchOf(route.query))];
  const notices = useData(store, paths[0]).body?.notices;
  if (items.length === 0 && selectsUnknown(notices) && !wasGuessed(route.query))
    return <Notices store={store} notices={notices} />;
  return (
    <Pending what="The requests" state={found.state} problem={found.problem} has={found.body !== undefined}>
      <Notices store={store} notices={notices} />
      {paths.length > 1 && items.length > 0 && !id && (
        <p class="note">No request failed with exactly this reason. These requests called the backend and failed.</p>
      )}
      <Found route={route} count={items.length} warnings={found.body?.warnings ?? []} />
      {!id && <Counted store={store} path={countPath(route, data)} />}
      <RequestTable
        store={store}
        requests={items}
        lacks={items.length < limitOf(route.query) ? "" : `any requests beyond the newest ${items.length}`}
        empty={<Nothing query={route.query} />}
      />
    </Pending>
  );
}

function Traces({ store }: { store: Store }) {
  const route = useStore(store, (s) => s.route);
  const found = useData(store, tracesPath(route));
  const traces = useMemo(() => (found.body?.data ?? []).map(viewTrace), [found.body]);
  const ignored = spanTags(searchOf(route.query)).ignored.map((key) => `“${labelOf(key)}”`);
  const ofSearch = found.body?.warnings ?? found.body?.data?.flatMap((t) => t.warnings ?? []).slice(0, 1) ?? [];
  const warnings = [
    ...ofSearch,
    ...(ignored.length > 0
      ? [`Traces are not filtered by ${and(ignored)} in this form. The list of requests is.`]
      : []),
  ];
  return (
    <Pending what="The traces" state={found.state} problem={found.problem} has={found.body !== undefined}>
      <Found route={route} count={traces.length} warnings={warnings} />
      <TraceTable store={store} traces={traces} empty={NOTHING} />
      <p class="aside">
        One span must match all filters. The manager's own traces are listed if you choose its service. Gateways trace
        only a part of their requests.
      </p>
    </Pending>
  );
}

const NOTHING = "Nothing stored matches. Choose a longer range, or remove a filter.";

function Nothing({ query }: { query: URLSearchParams }) {
  const { request_id: id, trace_id: trace } = searchOf(query);
  if (wasGuessed(query)) return <>No stored request has this id, and none in this range has this user.</>;
  if (!id) return <>{trace ? "No stored request has this id." : NOTHING}</>;
  return (
    <>
      No stored request has this id.{" "}
      <a href={withKeys(query, { request_id: "", consumer: id })}>Search for a user of this name</a>.
    </>
  );
}

/** The range that a search for a user offers, in seconds. People complain of what has happened in the last days. */
const WEEK = 7 * 86_400;

/** Says which range was searched, and offers a longer one in the search for a user. */
function Searched({ route }: { route: Route }) {
  const search = searchOf(route.query);
  if (byID(search)) return <>.</>;
  const w = windowOf(route);
  const offersWeek = search.consumer && w.kind === "live" && lengthOf(w) < WEEK;
  return (
    <>
      {w.kind === "live" ? " in the " : " in the range "}
      <strong data-testid="searched">{windowLabel(w, Date.now())}</strong>.
      {offersWeek && (
        <>
          {" "}
          <a href={withWindow(route.query, { kind: "live", seconds: WEEK })} data-sets-window>
            Search the last 7 days
          </a>
          .
        </>
      )}
    </>
  );
}

function Found({ route, count, warnings }: { route: Route; count: number; warnings: readonly string[] }) {
  const { query } = route;
  const cut = count >= limitOf(query);
  return (
    <>
      {warnings.map((w) => (
        <p key={w} class="note">
          {w[0]?.toUpperCase()}
          {w.slice(1)}
        </p>
      ))}
      <p class="aside">
        {cut ? `These are the newest ${exact(count)}` : `${exact(count)} found`}
        <Searched route={route} />{" "}
        {cut && count < MOST_REQUESTS && (
          <>
            <a href={withKey(query, "limit", String(MOST_REQUESTS))}>Show {MOST_REQUESTS}</a>.{" "}
          </>
        )}
      </p>
    </>
  );
}
