// Join tokens, API tokens and the browsers that are logged in, for admins. A secret
// is shown once.

import { OPERATOR_OF } from "../access";
import { createToken, endSession, revokeToken } from "../actions";
import type { CreatedToken, Session, Token } from "../api";
import { Act, Pending, Progress } from "../components/act";
import type { Column } from "../components/column";
import { Time } from "../components/marks";
import { More } from "../components/more";
import { Secret } from "../components/secret";
import { Table } from "../components/table";
import { COUNT, figure } from "../figure";
import { number } from "../form/checks";
import { Checkboxes, Input, named, Radios, Select } from "../form/fields";
import { Form } from "../form/form";
import { useForm } from "../form/state";
import { exact, NONE, parseTime, span } from "../format";
import { lookup } from "../lookup";
import { navigate } from "../navigate";
import { groupsPath, sessionsPath, tokensPath } from "../resources";
import { withKey } from "../routes";
import { managerNow, type Store, useData, useManaged, useStore } from "../store";
import { parseDuration } from "../timetext";

const FIELDS = ["kind", "name", "role", "group", "id"] as const;

const isCounted = (t: Token): boolean => t.kind === "join" && !t.declared;

export function TokensPage({ store }: { store: Store }) {
  const got = useData(store, tokensPath);
  const sessions = useData(store, sessionsPath);
  const query = useStore(store, (s) => s.route.query);
  const now = managerNow(store.state, Date.now());
  const columns: Column<Token>[] = [
    { key: "name", label: "Token", sort: (t) => t.name || t.id, cell: (t) => t.name || t.id },
    { key: "kind", label: "Kind", sort: (t) => t.kind, cell: (t) => t.kind },
    { key: "role", label: "May", sort: (t) => t.role, cell: (t) => (t.kind === "join" ? `join ${t.group || "all groups"}${t.short_lived ? ", short-lived" : ""}` : mayDo(t)) },
    { key: "uses", label: "Uses", figure: (t) => figure(COUNT, isCounted(t) ? t.uses : undefined), dress: (text, t) => (isCounted(t) && t.uses_max > 0 ? `${text} of ${exact(t.uses_max)}` : text) },
    { key: "created", label: "Created", sort: (t) => parseTime(t.created), cell: (t) => <Time at={parseTime(t.created)} now={now} /> },
    { key: "expires", label: "Expires", sort: (t) => parseTime(t.expires), raw: (t) => (parseTime(t.expires) ? t.expires : undefined), cell: (t) => (t.declared ? "with its file" : ends(t, now)) },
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
            caption="Tokens" columns={columns} rows={got.body?.items ?? []} id={(t) => t.id} testid={(t) => `token-row-${t.id}`}
            fields={(t) => ({ kind: t.kind, name: t.name ?? "", role: t.role ?? "", group: t.group ?? "", id: t.id })} fieldNames={FIELDS} hint="kind:join" filter={query.get("q") ?? ""} onFilter={(q) => navigate(store, withKey(query, "q", q), true)}
            empty="There are no tokens."
          />
        </Pending>
      </section>
      <NewToken store={store} old={got.body?.items ?? []} />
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
  const columns: Column<Session>[] = [
    { key: "name", label: "Logged in", sort: (s) => s.name, cell: (s) => <>{s.name}{s.current && " (this browser)"}</> },
    { key: "may", label: "May", sort: mayDo, cell: mayDo },
    { key: "address", label: "From", sort: (s) => s.address, cell: (s) => s.address || NONE },
    { key: "created", label: "Since", sort: (s) => parseTime(s.created), cell: (s) => <Time at={parseTime(s.created)} now={now} /> },
    { key: "expires", label: "Expires", sort: (s) => parseTime(s.expires), raw: (s) => s.expires, cell: (s) => `in ${span((parseTime(s.expires) ?? now) - now)}` },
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
        <Table caption="Browser sessions" columns={columns} rows={got.body?.items ?? []} id={(s) => s.id} testid={(s) => `session-row-${s.id}`} brief empty="No browser is logged in." />
      </Pending>
    </section>
  );
}

function ends(t: Token, now: number) {
  const at = parseTime(t.expires);
  if (at === undefined) return "never";
  return at < now ? <span class="tone-warn">ended {span(now - at)} ago</span> : <span>in {span(at - now)}</span>;
}

const KINDS = { join: "Managed gateways that join", api: "The API and the page" };
const LIVES = { "1h": "1 hour", "1d": "1 day", "30d": "30 days", "1y": "1 year", "0s": "never" };
const ROLES = ["nobody", "viewer", "operator", "admin"];
const RIGHTS = ["traces:read", "consumers:read", "otlp:write", "jwt:revoke", "deploys:record"];
const NEW_TOKEN = {
  name: "", life: "1d",
  group: "", uses: "1", nodes: "long",
  role: "viewer", operates: "", rights: [] as string[],
};

function NewToken({ store, old }: { store: Store; old: readonly Token[] }) {
  const groups = useData(store, groupsPath);
  const form = useForm(store, "token", { values: { ...NEW_TOKEN, kind: useManaged(store) ? "join" : "api" } });
  const { field, value: t } = form;
  const common = { kind: t.kind, name: t.name.trim(), expires_in: parseDuration(t.life) };
  const join = { group: t.group.trim(), uses_max: Number(t.uses), ...(t.nodes === "short" && { short_lived: true }) };
  const api = { role: t.role, rights: t.rights, ...(t.role === "operator" && t.operates !== "" && { group: t.operates }) };
  const isNew = (x: Token): boolean => (x.name ?? "") === common.name && !old.some(({ id }) => id === x.id);
  const action = { ...createToken({ ...common, ...(t.kind === "join" ? join : api) }), lookup: lookup(tokensPath, (list) => list.items?.find(isNew)) };
  const doing = useStore(store, (s) => s.doing.get(action.key));
  const made = doing?.state === "done" ? (doing.body as CreatedToken) : undefined;
  const known = [...new Set(["default", ...(groups.body?.items ?? []).map((g) => g.name)])];
  return (
    <section aria-labelledby="new-title">
      <header class="bar"><h2 id="new-title">Create a token</h2></header>
      {made ? (
        <Secret secret={made.secret} testid="made-token" onClose={() => store.progress(action.key, undefined)}>
          {made.kind === "join" ? <>Save it in a file on the gateway with mode 0600, and set <code>token_file</code> in the <code>@cluster</code> block to that path.</> : <>Send it as <code>Authorization: Bearer …</code>, or log in with it.</>}
        </Secret>
      ) : (
        <Form form={form} title="New token" isUntitled submit={{ label: "Create token", testid: "make-token" }} action={action}>
          <Radios of={field("kind")} label="It is for" options={KINDS} testid="kind" />
          <div class="beside">
            <Input of={field("name")} label="Name" maxLength={80} ifEmpty={t.kind === "join" ? "none" : undefined} example="shown as the author of its changes" />
            {t.kind === "join" ? (
              <>
                <Input of={field("group")} label="Group" ifEmpty="default" suggestions={known} />
                <Input of={field("uses")} label="Uses" check={number(Number.isInteger, "a whole number")} note={Number(t.uses) === 0 && "0 lets any number of gateways join."} />
                <Select of={field("nodes")} label="Gateways" options={{ long: "long-lived", short: "short-lived, forgotten soon after they are gone" }} />
              </>
            ) : (
              <>
                <Select of={field("role")} label="Role" options={named(ROLES)} />
                {t.role === "operator" && <Select of={field("operates")} label="Group" options={{ "": "all groups", ...named(known) }} testid="token-group" />}
              </>
            )}
            <Select of={field("life")} label="Expires after" options={LIVES} />
          </div>
          {t.kind === "api" && <Checkboxes of={field("rights")} label="Additional permissions" options={named(RIGHTS)} />}
        </Form>
      )}
    </section>
  );
}
