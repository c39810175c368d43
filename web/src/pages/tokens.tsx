// Join tokens, API tokens and the browsers that are logged in, for admins. A secret
// is shown once.

import { useState } from "preact/hooks";
import { OPERATOR_OF } from "../access";
import { createToken, endSession, revokeToken } from "../actions";
import type { CreatedToken, Session, Token } from "../api";
import { Act, Pending, Progress } from "../components/act";
import { Time } from "../components/marks";
import { More } from "../components/more";
import { type Column, Table } from "../components/table";
import { exact, NONE, parseTime, span } from "../format";
import { navigate } from "../navigate";
import { groupsPath, sessionsPath, tokensPath } from "../resources";
import { withKey } from "../routes";
import { managerNow, type Store, useData, useManaged, useStore } from "../store";
import { CopyBlock } from "../components/copyblock";

const FIELDS = ["kind", "name", "role", "group", "id"] as const;

export function TokensPage({ store }: { store: Store }) {
  const got = useData(store, tokensPath);
  const sessions = useData(store, sessionsPath);
  const query = useStore(store, (s) => s.route.query);
  const [sort, setSort] = useState("");
  const now = managerNow(store.state, Date.now());
  const columns: Column<Token>[] = [
    { key: "name", label: "Token", sort: (t) => t.name || t.id, cell: (t) => t.name || t.id },
    { key: "kind", label: "Kind", sort: (t) => t.kind, cell: (t) => t.kind },
    { key: "role", label: "May", sort: (t) => t.role, cell: (t) => (t.kind === "join" ? `join ${t.group || "all groups"}${t.short_lived ? ", short-lived" : ""}` : mayDo(t)) },
    { key: "uses", label: "Uses", num: true, sort: (t) => t.uses, raw: (t) => t.uses, cell: (t) => (t.kind === "join" && !t.declared ? (t.uses_max > 0 ? `${exact(t.uses)} of ${exact(t.uses_max)}` : exact(t.uses)) : NONE) },
    { key: "created", label: "Created", sort: (t) => parseTime(t.created), cell: (t) => <Time at={parseTime(t.created)} now={now} /> },
    { key: "expires", label: "Expires", sort: (t) => parseTime(t.expires), cell: (t) => (t.declared ? "with its file" : ends(t, now)) },
    { key: "id", label: "Id", minor: true, sort: (t) => t.id, cell: (t) => <code>{t.id}</code> },
    {
      key: "do", label: "", sort: () => undefined,
      cell: (t) => t.declared ? "Declared in a file" : (
        <>
          <More label="Actions" testid="actions">
            <Act
              store={store} action={revokeToken(t.id)} label="Revoke" danger title={`Revoke ${t.name || t.id}?`} testid={`revoke-${t.id}`}
              effect={t.kind === "join" ? <p>Gateways can no longer join with it. The {t.uses === 1 ? "gateway" : `${exact(t.uses)} gateways`} that already joined {t.uses === 1 ? "is" : "are"} not affected.</p> : <LossOf t={t} tokens={got.body?.items ?? []} sessions={sessions.body?.items ?? []} />}
            />
          </More>
          <Progress store={store} of={revokeToken(t.id).key} />
        </>
      ),
    },
  ];
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar"><h1 id="title">Tokens</h1></header>
        <Pending what="The tokens" state={got.state} problem={got.problem} has={got.body !== undefined}>
          <Table
            caption="Tokens" columns={columns} rows={got.body?.items ?? []} id={(t) => t.id} testid={(t) => `token-row-${t.id}`} sort={sort} onSort={setSort}
            fields={(t) => ({ kind: t.kind, name: t.name ?? "", role: t.role ?? "", group: t.group ?? "", id: t.id })} fieldNames={FIELDS} hint="kind:join" filter={query.get("q") ?? ""} onFilter={(q) => navigate(store, withKey(query, "q", q), true)}
            empty="There are no tokens."
          />
        </Pending>
      </section>
      <NewToken store={store} />
      <Sessions store={store} now={now} />
    </>
  );
}

/** What somebody may do, in a few words. */
const mayDo = (who: { role?: string; rights?: string[] }): string =>
  [who.role === "nobody" ? "" : who.role, ...(who.rights ?? []).map((r) => (r.startsWith(OPERATOR_OF) ? `operator of ${r.slice(OPERATOR_OF.length)}` : r))].filter(Boolean).join(", ");

/** What is lost with an API token. */
function LossOf({ t, tokens, sessions }: { t: Token; tokens: readonly Token[]; sessions: readonly Session[] }) {
  const by = sessions.filter((s) => s.token === t.id);
  const lastAdmin = t.role === "admin" && !tokens.some((o) => o.id !== t.id && o.role === "admin");
  return (
    <>
      <p>Requests with this token are rejected from now on{by.length > 0 && <>, and <strong>{by.length === 1 ? "the browser" : `${exact(by.length)} browsers`}</strong> that logged in with it {by.length === 1 ? "is" : "are"} logged out</>}.</p>
      {by.some((s) => s.current) && <p class="tone-warn">You are logged in with this token.</p>}
      {lastAdmin && <p class="tone-bad">This is the last admin token. Without it, nobody can create tokens until you start the manager in a terminal, where it prints a login link.</p>}
    </>
  );
}

/** The browsers that are logged in. */
function Sessions({ store, now }: { store: Store; now: number }) {
  const got = useData(store, sessionsPath);
  const [sort, setSort] = useState("");
  const columns: Column<Session>[] = [
    { key: "name", label: "Logged in", sort: (s) => s.name, cell: (s) => <>{s.name}{s.current && " (this browser)"}</> },
    { key: "may", label: "May", sort: mayDo, cell: mayDo },
    { key: "address", label: "From", sort: (s) => s.address, cell: (s) => s.address || NONE },
    { key: "created", label: "Since", sort: (s) => parseTime(s.created), cell: (s) => <Time at={parseTime(s.created)} now={now} /> },
    { key: "expires", label: "Expires", sort: (s) => parseTime(s.expires), cell: (s) => `in ${span((parseTime(s.expires) ?? now) - now)}` },
    { key: "token", label: "Token", minor: true, sort: (s) => s.token, cell: (s) => (s.token ? <code>{s.token}</code> : NONE) },
    {
      key: "do", label: "", sort: () => undefined,
      cell: (s) => (
        <>
          <More label="Actions" testid="actions">
            <Act store={store} action={endSession(s.id)} label="Log out" danger title={`Log ${s.name} out?`} testid={`end-${s.id}`} effect={<p>That browser can log in again with its token, unless you revoke it.</p>} />
          </More>
          <Progress store={store} of={endSession(s.id).key} />
        </>
      ),
    },
  ];
  return (
    <section aria-labelledby="sessions-title">
      <header class="bar"><h2 id="sessions-title">Browser sessions</h2></header>
      <Pending what="The logins" state={got.state} problem={got.problem} has={got.body !== undefined}>
        <Table caption="Browser sessions" columns={columns} rows={got.body?.items ?? []} id={(s) => s.id} testid={(s) => `session-row-${s.id}`} sort={sort} onSort={setSort} brief empty="No browser is logged in." />
      </Pending>
    </section>
  );
}

function ends(t: Token, now: number) {
  const at = parseTime(t.expires);
  if (at === undefined) return "never";
  return at < now ? <span class="tone-warn">ended {span(now - at)} ago</span> : <span>in {span(at - now)}</span>;
}

const LIVES: readonly (readonly [string, number])[] = [["1 hour", 3600], ["1 day", 86400], ["30 days", 30 * 86400], ["1 year", 365 * 86400], ["never", 0]];

function NewToken({ store }: { store: Store }) {
  const groups = useData(store, groupsPath);
  const [kind, setKind] = useState<"join" | "api">(useManaged(store) ? "join" : "api");
  const [name, setName] = useState("");
  const [role, setRole] = useState("viewer");
  const [rights, setRights] = useState<readonly string[]>([]);
  const [group, setGroup] = useState("default");
  const [operates, setOperates] = useState(""); // the one group of an operator; all where it is empty
  const [life, setLife] = useState(86400);
  const [uses, setUses] = useState(1);
  const [shortLived, setShortLived] = useState(false);
  const body = kind === "join" ? { kind, name, group, expires_in: life, uses_max: uses, ...(shortLived && { short_lived: true }) } : { kind, name, role, rights, expires_in: life, ...(role === "operator" && operates !== "" && { group: operates }) };
  const action = createToken(body);
  const doing = useStore(store, (s) => s.doing.get(action.key));
  const made = doing?.state === "done" ? (doing.body as CreatedToken) : undefined;
  const known = [...new Set(["default", ...(groups.body?.items ?? []).map((g) => g.name)])];
  return (
    <section aria-labelledby="new-title">
      <header class="bar"><h2 id="new-title">Create a token</h2></header>
      {made ? (
        <div class="panel form" data-testid="made-token">
          <p><strong>This is shown once.</strong> {made.kind === "join" ? <>Save it in a file on the gateway with mode 0600, and set <code>token_file</code> in the <code>@cluster</code> block to that path.</> : <>Send it as <code>Authorization: Bearer …</code>, or log in with it.</>}</p>
          <CopyBlock text={made.secret} />
          <div class="row"><button type="button" class="button button-plain" onClick={() => store.progress(action.key, undefined)}>I have saved it</button></div>
        </div>
      ) : (
        <div class="panel form">
          <fieldset class="choice">
            <legend class="sr">Kind</legend>
            <label><input type="radio" name="kind" checked={kind === "join"} onChange={() => setKind("join")} /> For managed gateways to join</label>
            <label><input type="radio" name="kind" checked={kind === "api"} onChange={() => setKind("api")} data-testid="kind-api" /> For the API and the page</label>
          </fieldset>
          <div class="row fields">
            <label class="field short">Name <input type="text" value={name} maxLength={80} onInput={(e) => setName(e.currentTarget.value)} placeholder={kind === "api" ? "shown as the author of its changes" : "optional"} data-testid="token-name" /></label>
            {kind === "join" ? (
              <>
                <label class="field short">Group <input list="groups" value={group} onInput={(e) => setGroup(e.currentTarget.value)} /></label>
                <datalist id="groups">{known.map((g) => <option key={g} value={g} />)}</datalist>
                <label class="field short">Uses <input type="number" min={0} value={uses} onInput={(e) => setUses(Math.max(0, Math.floor(Number(e.currentTarget.value))))} title="0 means no limit" /></label>
                <label class="field short" title="Short-lived gateways, such as pods, are forgotten soon after they leave or become unreachable.">Gateways
                  <select value={shortLived ? "short" : "long"} onChange={(e) => setShortLived(e.currentTarget.value === "short")} data-testid="token-nodes">
                    <option value="long">long-lived</option>
                    <option value="short">short-lived</option>
                  </select>
                </label>
              </>
            ) : (
              <>
                <label class="field short">Role
                  <select value={role} onChange={(e) => setRole(e.currentTarget.value)} data-testid="token-role">
                    {["nobody", "viewer", "operator", "admin"].map((r) => <option key={r} value={r}>{r}</option>)}
                  </select>
                </label>
                {role === "operator" && (
                  <label class="field short">Group
                    <select value={operates} onChange={(e) => setOperates(e.currentTarget.value)} data-testid="token-group">
                      <option value="">all groups</option>
                      {known.map((g) => <option key={g} value={g}>{g}</option>)}
                    </select>
                  </label>
                )}
                <fieldset class="field short"><legend>Additional permissions</legend>
                  {["traces:read", "consumers:read", "otlp:write", "jwt:revoke"].map((r) => <label key={r}><input type="checkbox" checked={rights.includes(r)} onChange={(e) => setRights(e.currentTarget.checked ? [...rights, r] : rights.filter((x) => x !== r))} /> <code>{r}</code></label>)}
                </fieldset>
              </>
            )}
            <label class="field short">Expires after
              <select value={life} onChange={(e) => setLife(Number(e.currentTarget.value))}>{LIVES.map(([words, s]) => <option key={s} value={s}>{words}</option>)}</select>
            </label>
          </div>
          <div class="actions">
            <div class="row"><Act store={store} action={action} label="Create token" primary disabled={kind === "api" && name.trim() === ""} testid="make-token" /></div>
            <Progress store={store} of={action.key} done={() => ""} />
          </div>
        </div>
      )}
    </section>
  );
}
