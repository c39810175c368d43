// A group's revoked tokens and API keys, and the nodes that enforce them.

import { useState } from "preact/hooks";
import { createAPIKey, liftRevocation, revokeAPIKey, revokeJWTs } from "../actions";
import type { APIKey, Coverage, CreatedAPIKey, CredentialChange, Revocation } from "../api";
import { Act, Pending, Progress } from "../components/act";
import { Time } from "../components/marks";
import { More } from "../components/more";
import { type Column, Table } from "../components/table";
import { exact, NONE, parseTime, plural, span } from "../format";
import { navigate } from "../navigate";
import { apiKeysPath, revocationsPath } from "../resources";
import { groupHref, nodeHref, withKey } from "../routes";
import { type Doing, managerNow, type Store, useData, useStore } from "../store";
import { CopyBlock } from "../components/copyblock";

interface Props {
  store: Store;
  group: string;
}

const LIVES: readonly (readonly [string, number])[] = [["1 hour", 3600], ["1 day", 86400], ["7 days", 7 * 86400], ["90 days", 90 * 86400], ["1 year", 365 * 86400]];

const onNodes = (c: Coverage): string => `on ${exact(c.confirmed)} of ${plural(c.nodes, "gateway")}`;
const outcome = (verb: string) => (d: Doing) => `${verb} ${onNodes((d.body as CredentialChange).coverage)}`;
const itemsOf = (text: string, separator: string): string[] => text.split(separator).map((item) => item.trim()).filter(Boolean);

function expiry(time: string | undefined, now: number): string {
  const at = parseTime(time);
  return at === undefined ? "never" : `in ${span(Math.max(0, at - now))}`;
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
  const [sort, setSort] = useState("");
  const now = managerNow(store.state, Date.now());
  const rows = got.body?.items ?? [];
  const nodes = got.body?.coverage.nodes ?? 0;
  const columns: Column<Revocation>[] = [
    { key: "claim", label: "Claim", sort: (r) => r.claim, cell: (r) => r.claim },
    { key: "value", label: "Value", sort: (r) => r.value, cell: (r) => <span class="message" title={r.value}>{r.value}</span> },
    { key: "revoked", label: "Revoked", sort: (r) => parseTime(r.revoked), cell: (r) => <Time at={parseTime(r.revoked)} now={now} /> },
    { key: "expires", label: "Expires", sort: (r) => parseTime(r.expires), cell: (r) => expiry(r.expires, now) },
    { key: "nodes", label: "Gateways", num: true, sort: (r) => r.confirmed, cell: (r) => <span class={r.confirmed < nodes ? "tone-warn" : undefined}>{exact(r.confirmed)} of {exact(nodes)}</span> },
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
          <Table caption="Revoked tokens" columns={columns} rows={rows} id={(r) => `${r.claim}\n${r.value}`} testid={(r) => `revocation-row-${r.value}`} sort={sort} onSort={setSort} brief empty={value === "" ? "No token is revoked." : "This value is not revoked."} />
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
  const [claim, setClaim] = useState("jti");
  const [text, setText] = useState("");
  const [life, setLife] = useState(86400);
  const values = itemsOf(text, "\n");
  const action = revokeJWTs(group, { claim: claim.trim(), values, expires_in: life });
  return (
    <div class="panel form">
      <div class="row fields">
        <label class="field short">Claim <input type="text" value={claim} onInput={(e) => setClaim(e.currentTarget.value)} data-testid="revoke-claim" /></label>
        <label class="field">Values, one per line <textarea rows={2} cols={40} value={text} onInput={(e) => setText(e.currentTarget.value)} spellcheck={false} data-testid="revoke-values" /></label>
        <label class="field short">The tokens expire within
          <select value={life} onChange={(e) => setLife(Number(e.currentTarget.value))}>{LIVES.map(([words, s]) => <option key={s} value={s}>{words}</option>)}</select>
        </label>
      </div>
      <div class="actions">
        <div class="row">
          <Act
            store={store} action={action} label="Revoke" danger disabled={claim.trim() === "" || values.length === 0} title={`Revoke ${plural(values.length, "value")} of ${claim}?`} testid="revoke-jwts"
            effect={<p>For {span(life)}, {plural(nodes, "gateway")} will reject every token with one of these values, including tokens issued later.</p>} after={(d) => d.state === "done" && setText("")}
          />
        </div>
        <Progress store={store} of={action.key} done={outcome("Revoked")} />
      </div>
    </div>
  );
}

const KEY_FIELDS = ["name", "role", "source", "state"];
const sourceOf = (k: APIKey): string => (k.issued ? "issued" : "file");
const stateOf = (k: APIKey): string => (k.revoked ? "revoked" : "valid");

function APIKeys({ store, group }: Props) {
  const query = useStore(store, (s) => s.route.query);
  const got = useData(store, apiKeysPath(group));
  const [sort, setSort] = useState("");
  const now = managerNow(store.state, Date.now());
  const rows = got.body?.items ?? [];
  const columns: Column<APIKey>[] = [
    { key: "name", label: "Name", sort: (k) => k.name, cell: (k) => k.name },
    { key: "roles", label: "Roles", sort: (k) => k.roles?.[0], cell: (k) => k.roles?.join(", ") || NONE },
    { key: "source", label: "Source", sort: sourceOf, cell: sourceOf },
    { key: "state", label: "State", sort: stateOf, cell: stateOf },
    { key: "since", label: "Since", sort: (k) => parseTime(k.changed), cell: (k) => (k.changed ? <Time at={parseTime(k.changed)} now={now} /> : NONE) },
    { key: "expires", label: "Expires", sort: (k) => parseTime(k.expires), cell: (k) => (k.revoked ? NONE : expiry(k.expires, now)) },
    {
      key: "do", label: "", title: "Actions", sort: () => undefined,
      cell: (k) => !k.revoked && (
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
            caption="API keys" columns={columns} rows={rows} id={(k) => `${k.name}\n${k.changed ?? rows.indexOf(k)}`} testid={(k) => `key-row-${k.name}`} sort={sort} onSort={setSort} empty="The group has no API key."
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
  const [name, setName] = useState("");
  const [roles, setRoles] = useState("");
  const [life, setLife] = useState(0);
  const action = createAPIKey(group, { name: name.trim(), roles: itemsOf(roles, ","), expires_in: life });
  const doing = useStore(store, (s) => s.doing.get(action.key));
  if (doing?.state === "done") {
    const created = doing.body as CreatedAPIKey;
    return (
      <div class="panel form" data-testid="issued-key">
        <p><strong>This is shown only once.</strong> The key {created.name} is valid {onNodes(created.coverage)}.</p>
        <CopyBlock text={created.secret} />
        <div class="row"><button type="button" class="button button-plain" onClick={() => store.progress(action.key, undefined)}>I have saved it</button></div>
      </div>
    );
  }
  return (
    <div class="panel form">
      <div class="row fields">
        <label class="field short">Name <input type="text" value={name} maxLength={64} onInput={(e) => setName(e.currentTarget.value)} data-testid="key-name" /></label>
        <label class="field short">Roles <input type="text" value={roles} onInput={(e) => setRoles(e.currentTarget.value)} placeholder="user, admin" data-testid="key-roles" /></label>
        <label class="field short">Expires after
          <select value={life} onChange={(e) => setLife(Number(e.currentTarget.value))}>{[["never", 0] as const, ...LIVES].map(([words, s]) => <option key={s} value={s}>{words}</option>)}</select>
        </label>
      </div>
      <div class="actions">
        <div class="row"><Act store={store} action={action} label="Issue" primary disabled={name.trim() === ""} testid="issue-key" after={(d) => d.state === "done" && setName("")} /></div>
        <Progress store={store} of={action.key} />
      </div>
    </div>
  );
}
