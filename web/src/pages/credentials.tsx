// A group's revoked tokens and API keys, and the nodes that enforce them.

import { useState } from "preact/hooks";
import { may } from "../access";
import { createAPIKey, liftRevocation, revokeAPIKey, revokeJWTs } from "../actions";
import type { APIKey, Coverage, CreatedAPIKey, CredentialChange, Revocation } from "../api";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { Time } from "../components/marks";
import { More } from "../components/more";
import { Secret } from "../components/secret";
import { Table } from "../components/table";
import { COUNT, figure } from "../figure";
import { Input, Select } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact, NONE, parseTime, plural, span } from "../format";
import { isSince, lookup } from "../lookup";
import { navigate } from "../navigate";
import { apiKeysPath, revocationsPath } from "../resources";
import { groupHref, nodeHref, withKey } from "../routes";
import { type Doing, managerNow, type Store, useData, useStore } from "../store";
import { parseDuration } from "../timetext";

interface Props {
  store: Store;
  group: string;
}

const LIVES = { "1h": "1 hour", "1d": "1 day", "7d": "7 days", "90d": "90 days", "1y": "1 year" };
const secondsOf = (life: string): number => parseDuration(life) ?? 0;

const onNodes = (c: Coverage): string => `on ${exact(c.confirmed)} of ${plural(c.nodes, "gateway")}`;
const outcome = (verb: string) => (d: Doing) => `${verb} ${onNodes((d.body as CredentialChange).coverage)}`;
const itemsOf = (text: string, separator: string): string[] => text.split(separator).map((item) => item.trim()).filter(Boolean);

function expiry(time: string | undefined, now: number): string {
  const at = parseTime(time);
  if (at === undefined) return "never";
  return at > now ? `in ${span(at - now)}` : `${span(now - at)} ago`;
}

export function CredentialsPage({ store, id }: { store: Store; id: string }) {
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/config">Configuration</a> / <a href={groupHref(id)}>{id}</a> / </span>Credentials</h1>
          <span class="aside">Changes take effect immediately and are not undone by rollbacks.</span>
        </header>
      </section>
      <Revocations store={store} group={id} />
      <APIKeys store={store} group={id} />
    </>
  );
}

/** Says on how many nodes something holds, and names the others. */
function Nodes({ what, coverage, testid }: { what: string; coverage: Coverage; testid: string }) {
  const missing = coverage.missing ?? [];
  const more = coverage.nodes - coverage.confirmed - missing.length;
  return (
    <div data-testid={testid}>
      <p class={missing.length > 0 ? "tone-warn" : undefined}>{what} {onNodes(coverage)}.</p>
      {missing.map((n) => <p key={n.id} class="note">Not applied on <a href={nodeHref(n.id)}>{n.name}</a>: {n.cause}.</p>)}
      {more > 0 && <p class="note">Not applied on {exact(more)} more.</p>}
    </div>
  );
}

function Revocations({ store, group }: Props) {
  const query = useStore(store, (s) => s.route.query);
  const value = query.get("value") ?? "";
  const got = useData(store, revocationsPath(group, value));
  const [typed, setTyped] = useState(value);
  const now = managerNow(store.state, Date.now());
  const rows = got.body?.items ?? [];
  const nodes = got.body?.coverage.nodes ?? 0;
  const columns: Column<Revocation>[] = [
    { key: "claim", label: "Claim", sort: (r) => r.claim, cell: (r) => r.claim },
    { key: "value", label: "Value", sort: (r) => r.value, cell: (r) => <span class="message" title={r.value}>{r.value}</span> },
    { key: "revoked", label: "Revoked", sort: (r) => parseTime(r.revoked), cell: (r) => <Time at={parseTime(r.revoked)} now={now} /> },
    { key: "expires", label: "Expires", sort: (r) => parseTime(r.expires), raw: (r) => r.expires, cell: (r) => expiry(r.expires, now) },
    { key: "nodes", label: "Gateways", figure: (r) => figure(COUNT, r.confirmed), dress: (text, r) => <span class={r.confirmed < nodes ? "tone-warn" : undefined}>{text} of {exact(nodes)}</span> },
    { key: "all", label: "Nodes in all", hidden: true, figure: () => figure(COUNT, nodes) },
    {
      key: "do", label: "", title: "Actions", sort: () => undefined,
      cell: (r) => <Act store={store} action={liftRevocation(group, r.claim, r.value)} label="Lift" title="Lift this revocation?" testid={`lift-${r.value}`} effect={<p>Tokens whose <code>{r.claim}</code> is <code>{r.value}</code> will be accepted again on {plural(nodes, "gateway")}.</p>} />,
    },
  ];
  return (
    <>
      <section aria-labelledby="revocations-title">
        <header class="bar">
          <h2 id="revocations-title">Revoked tokens</h2>
          {got.body && <span class="aside">{exact(got.body.total)} of at most {exact(got.body.limit)}{value === "" && rows.length < got.body.total && `; the newest ${exact(rows.length)} are shown`}</span>}
        </header>
        <div class="filter">
          <input type="search" aria-label="Find a revoked value" placeholder="Find an exact value, then press Enter" value={typed} onInput={(e) => setTyped(e.currentTarget.value)} onChange={(e) => navigate(store, withKey(query, "value", e.currentTarget.value.trim()), true)} data-testid="find-revocation" />
        </div>
        <Pending what="The revocations" state={got.state} problem={got.problem} has={got.body !== undefined}>
          {got.body && rows.length > 0 && <Nodes what="The latest revocation is in effect" coverage={got.body.coverage} testid="revocation-coverage" />}
          <Table caption="Revoked tokens" columns={columns} rows={rows} id={(r) => `${r.claim}\n${r.value}`} testid={(r) => `revocation-row-${r.value}`} brief empty={value === "" ? "No token is revoked." : "This value is not revoked."} />
        </Pending>
        <Progress store={store} of={liftRevocation(group, "", "").key} done={outcome("Lifted")} />
      </section>
      <section aria-label="Revoke tokens">
        <header class="bar"><h2>Revoke tokens</h2></header>
        <NewRevocation store={store} group={group} nodes={nodes} />
      </section>
    </>
  );
}

function NewRevocation({ store, group, nodes }: Props & { nodes: number }) {
  const form = useForm(store, "revoke", { values: { claim: "jti", values: "", life: "1d" } });
  const claim = form.value.claim.trim();
  const values = itemsOf(form.value.values, "\n");
  const life = secondsOf(form.value.life);
  const now = managerNow(store.state, Date.now());
  const isNew = (r: Revocation): boolean => r.claim === claim && isSince(r.revoked, now);
  const saved = lookup(revocationsPath(group, values[0] ?? ""), (list) => list.items?.some(isNew) && list);
  const action = { ...revokeJWTs(group, { claim, values, expires_in: life }), lookup: saved };
  return (
    <Form form={form} title="New revocation" isUntitled>
      <div class="beside">
        <Input of={form.field("claim")} label="Claim" />
        <Input of={form.field("values")} label="Values, one per line" rows={2} />
        <Select of={form.field("life")} label="The tokens expire within" options={LIVES} />
      </div>
      <Act
        store={store} form={form} action={action} label="Revoke" danger title={`Revoke ${plural(values.length, "value")} of ${claim}?`} testid="revoke-jwts"
        effect={<p>For {span(life * 1000)}, {plural(nodes, "gateway")} will reject every token with one of these values, including tokens issued later.</p>}
        after={(d) => d.state === "done" && form.reset()}
      />
      <Progress store={store} of={action.key} done={outcome("Revoked")} />
    </Form>
  );
}

const KEY_FIELDS = ["name", "role", "source", "state"];
const sourceOf = (k: APIKey): string => (k.issued ? "issued" : "file");
const stateOf = (k: APIKey): string => k.state ?? "unknown";

function APIKeys({ store, group }: Props) {
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, apiKeysPath(group));
  const now = managerNow(store.state, Date.now());
  const rows = got.body?.items ?? [];
  const columns: Column<APIKey>[] = [
    { key: "name", label: "Name", sort: (k) => k.name, cell: (k) => k.name },
    { key: "roles", label: "Roles", sort: (k) => k.roles?.[0], cell: (k) => k.roles?.join(", ") || NONE },
    { key: "source", label: "Source", sort: sourceOf, cell: sourceOf },
    { key: "state", label: "State", sort: stateOf, cell: stateOf },
    { key: "since", label: "Since", sort: (k) => parseTime(k.changed), cell: (k) => (k.changed ? <Time at={parseTime(k.changed)} now={now} /> : NONE) },
    { key: "expires", label: "Expires", sort: (k) => parseTime(k.expires), raw: (k) => (k.revoked ? "" : k.expires), cell: (k) => (k.revoked ? NONE : expiry(k.expires, now)) },
    {
      key: "do", label: "", title: "Actions", sort: () => undefined,
      cell: (k) => k.state === "valid" && (
        <More label="Actions" testid="actions">
          <Act store={store} action={revokeAPIKey(group, k.name)} label="Revoke" danger title={`Revoke ${k.name}?`} testid={`revoke-key-${k.name}`} effect={<p>{plural(got.body?.coverage.nodes ?? 0, "gateway")} will refuse this key. This cannot be undone.</p>} />
        </More>
      ),
    },
  ];
  return (
    <>
      <section aria-labelledby="keys-title">
        <header class="bar"><h2 id="keys-title">API keys</h2></header>
        <Pending what="The API keys" state={got.state} problem={got.problem} has={got.body !== undefined}>
          {got.body && rows.some((k) => k.changed) && <Nodes what="The latest change is in effect" coverage={got.body.coverage} testid="key-coverage" />}
          <Table
            caption="API keys" columns={columns} rows={rows} id={(k) => `${k.name}\n${k.changed ?? rows.indexOf(k)}`} testid={(k) => `key-row-${k.name}`} empty="The group has no API key."
            fields={(k) => ({ name: k.name, role: k.roles ?? [], source: sourceOf(k), state: stateOf(k) })} fieldNames={KEY_FIELDS} hint="state:valid"
            filter={query.get("q") ?? ""} onFilter={(q) => navigate(store, withKey(query, "q", q), true)}
          />
        </Pending>
        <Progress store={store} of={revokeAPIKey(group, "").key} done={outcome("Revoked")} />
      </section>
      <section aria-label="Issue a key">
        <header class="bar"><h2>Issue a key</h2></header>
        <NewAPIKey store={store} group={group} />
      </section>
    </>
  );
}

function NewAPIKey({ store, group }: Props) {
  const form = useForm(store, "key", { values: { name: "", roles: "", life: "0s" } });
  const name = form.value.name.trim();
  const now = managerNow(store.state, Date.now());
  const isNew = (k: APIKey): boolean => k.name === name && k.state === "valid" && isSince(k.changed, now);
  const saved = lookup(apiKeysPath(group), (list) => list.items?.some(isNew) && { name, coverage: list.coverage });
  const action = { ...createAPIKey(group, { name, roles: itemsOf(form.value.roles, ","), expires_in: secondsOf(form.value.life) }), lookup: saved };
  const doing = useStore(store, (s) => s.doing.get(action.key));
  if (!may(store.state.me, action.role, "", group)) return <p class="aside">That needs the role operator.</p>;
  if (doing?.state === "done") {
    const created = doing.body as CreatedAPIKey;
    return <Secret secret={created.secret} testid="issued-key" onClose={() => store.progress(action.key, undefined)}>The key {created.name} is valid {onNodes(created.coverage)}.{created.protects_nothing && <strong class="tone-warn"> It protects nothing yet, because no endpoint asks for a key. Choose Require an API key in the form of each endpoint that needs one.</strong>}</Secret>;
  }
  return (
    <Form form={form} title="New API key" isUntitled submit={{ label: "Issue", testid: "issue-key" }} action={action}>
      <div class="beside">
        <Input of={form.field("name")} label="Name" maxLength={64} />
        <Input of={form.field("roles")} label="Roles, with commas between them" ifEmpty="none" />
        <Select of={form.field("life")} label="Expires after" options={{ "0s": "never", ...LIVES }} />
      </div>
    </Form>
  );
}
