// The card of one consumer with its quotas, and the exports of usage.

import { may, mayReadRequests } from "../access";
import { eraseConsumer, resetQuotas } from "../actions";
import type { QuotaWindow } from "../api";
import { COUNT, figure } from "../figure";
import { parseTime, plural } from "../format";
import { requestsHref } from "../links";
import { during } from "../need";
import type { Question } from "../question";
import { everPath, quotasPath } from "../resources";
import { withKey } from "../routes";
import { managerNow, type Store, useData, useStore } from "../store";
import { plurals, singles } from "../terms";
import { Act, Pending, Progress } from "./act";
import { type Column, exportOnly } from "./column";
import { Time } from "./marks";
import { More } from "./more";
import { Table } from "./table";

export function ConsumerCard({ store, name }: { store: Store; name: string }) {
  const query = useStore(store, (s) => s.route.query);
  const ever = useData(store, everPath(name)).body;
  const [seen, now, erase, group] = [ever?.rows?.[0], managerNow(store.state, Date.now()), eraseConsumer(name), query.get("quotas")];
  return (
    <div class="panel card" data-testid="consumer">
      <strong><bdi>{name}</bdi></strong>
      <span class="aside">{seen ? <>First seen <Time at={parseTime(seen.first_seen)} now={now} />, last seen <Time at={parseTime(seen.last_seen)} now={now} /></> : ever && "No usage is stored under this name."}</span>
      <div class="apart">
        {ever?.rows?.map(({ group: g = "" }) => <a key={g} class="button" href={withKey(query, "quotas", g === group ? "" : g)} data-testid={`quotas-${g}`}>Quotas in {g}</a>)}
        {may(store.state.me, erase.role) && (
          <More label="Actions" testid="actions">
            <Act
              store={store} action={erase} label="Erase" title={`Erase ${name}?`} danger testid="erase" after={() => store.forget()}
              effect={`Its name is removed from all usage, and its ${ever ? plural(ever.total.requests, "request") : "requests"} will count as others. This cannot be undone. Its credentials stay valid, and if it calls again, it is a new consumer.`}
            />
          </More>
        )}
      </div>
      <Progress store={store} of={erase.key} done={() => "erased"} />
      {group && <Quotas store={store} name={name} group={group} />}
    </div>
  );
}

/** Stock gateways count no consumers, so their users are listed from traces. */
export function ReportedUsers({ store, question }: { store: Store; question: Question }) {
  const hasStock = useStore(store, (s) => s.overview?.nodes?.some((n) => !n.managed));
  if (!hasStock || !mayReadRequests(store.state.me)) return null;
  const isOne = Boolean(question.filters.consumer);
  return (
    <p data-testid="reported-users">
      Gateways that only send telemetry count no consumers, but their traces can name users.{" "}
      <a href={requestsHref({ ...question.filters, show: isOne ? "" : "callers" }, question.window)}>{isOne ? "List the requests of this user" : "List the busiest users"}</a>.
    </p>
  );
}

/** The manager's exports say whether their counts are final. They know no revision, status or reason, and one value of each other filter. */
export function UsageExports({ question: { window, filters } }: { question: Question }) {
  const params = { ...singles(filters), by: filters.consumer ? "consumer,endpoint" : "" };
  const link = (format: string) => <a href={during("/v1/consumers/export", window, { ...params, format, bom: format === "csv" ? "true" : "" })} download data-testid={`export-${format}`}>{format.toUpperCase()}</a>;
  return (
    <p class="aside">
      A consumer is a verified caller, named after its API key, its Basic user, or the <code>azp</code> or <code>client_id</code> of its JWT; the setting <code>@consumer</code> changes that.
      {!(filters.revision || filters.status || filters.reason) && plurals(filters).length === 0 && <> For billing, export the usage as {link("csv")} or {link("json")}.</>}
    </p>
  );
}

/** Quotas are read on request: only a node can tell whether its group has any, and the manager waits for one. */
function Quotas({ store, name, group }: { store: Store; name: string; group: string }) {
  const got = useData(store, quotasPath(group, name));
  const now = managerNow(store.state, Date.now());
  const items = got.body?.items ?? [];
  const reset = resetQuotas(group, name);
  const columns: Column<QuotaWindow>[] = [
    { key: "quota", label: "Quota", sort: (q) => q.quota, cell: (q) => <>{q.quota}{q.key && <span class="aside"> key {q.key}</span>}</> },
    { key: "tier", label: "Tier", sort: (q) => q.tier, cell: (q) => q.tier },
    { key: "amount", label: "Limit", figure: (q) => figure(COUNT, q.amount), dress: (text, q) => `${text} per ${q.unit}` },
    { ...exportOnly<QuotaWindow>("period", "Limit per", (q) => q.unit), isFurther: true },
    { key: "used", label: "Used", figure: (q) => figure(COUNT, q.used) },
    { key: "remaining", label: "Remaining", figure: (q) => figure(COUNT, q.remaining), dress: (text, q) => (q.remaining > 0 ? text : <span class="tone-warn">{text}, used up</span>) },
    { key: "refill", label: "Refills", sort: (q) => parseTime(q.refill), cell: (q) => <Time at={parseTime(q.refill)} now={now} /> },
  ];
  return (
    <section aria-label={`Quotas in ${group}`} data-testid="quotas">
      {got.status === 409 ? <p class="calm">No running gateway of this group has quotas. They are set with <code>governance/quota</code>.</p> : (
        <Pending what="The quotas" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <Table
            caption="Quotas" columns={columns} rows={items} id={(q) => JSON.stringify([q.quota, q.tier, q.key, q.unit])} testid={(q) => `quota-row-${q.quota}`}
            empty="Nothing was charged to this consumer in the current periods."
          />
          {may(store.state.me, "operator", "", group) && (
            <div class="actions">
              <Act
                store={store} action={reset} label="Reset quotas" title={`Reset the quotas of ${name}?`} testid="reset-quotas" disabled={!items.some((q) => q.used > 0)}
                effect={`${plural(items.length, "count")} in group ${group} will start again at 0. The recorded usage stays as it is.`}
              />
              <Progress store={store} of={reset.key} />
            </div>
          )}
        </Pending>
      )}
    </section>
  );
}
