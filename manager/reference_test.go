package manager

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/web"
)

var update = flag.Bool("update", false, "rewrite docs/reference/api.md")

// apiWords says of each route what it does, and which command of binnacle calls
// it ("–" with a reason where none does). A route without a line here fails the
// test: the command line does all that the API does.
var apiWords = map[string][2]string{
	"GET /healthz":            {"the process lives", "health"},
	"GET /readyz":             {"it serves: green from the end of the start to the begin of the stop", "health"},
	"POST /login":             {"the form of the login page; sets a session cookie", "– for browsers: `binnacle login` prints a link that logs in"},
	"GET /login/sso":          {"sends a browser to the identity provider; `?next=`, or `?port=` and `&challenge=` of a command line that waits", "login sso"},
	"GET /login/sso/callback": {"where the identity provider sends it back", "– for browsers"},
	"POST /login/sso/logout":  {"the identity provider's notice that a session ended (OpenID Connect back-channel logout)", "– for the provider"},
	"POST /v1/login/device":   {"begin a login that a person confirms on any device", "login sso --device"},
	"POST /v1/login/token":    {"collect the token of such a login, once", "login sso"},
	"POST /logout":            {"ends the session", "– for browsers"},
	"GET /grafana/":           {"dashboards and provisioning files, for download", "grafana export DIR"},
	"GET /metrics":            {"the manager's own counters, Prometheus text", "api GET /metrics"},
	"GET /v1/me":              {"who the caller is: name, role, rights", "whoami"},
	"GET /v1/cluster":         {"id, version, commit, managers, nodes by state, activity, license summary, running rollouts; in words what needs attention", "status"},

	"GET /v1/nodes":               {"all nodes with state, conditions, lease, ledger, activity; `?window=` 30, 60, 300 or 3600 seconds", "nodes"},
	"GET /v1/nodes/{id}":          {"one of them", "nodes show NODE"},
	"POST /v1/nodes/{id}/drain":   {"keep it up, not ready: traffic moves away", "drain NODE"},
	"POST /v1/nodes/{id}/undrain": {"let it take traffic again", "undrain NODE"},
	"POST /v1/nodes/{id}/restart": {"one graceful restart of its worker", "restart NODE"},
	"POST /v1/nodes/{id}/revoke":  {"bar its key and id for good, and revoke the join token it enrolled by; `?keep_token=true`", "nodes revoke NODE"},
	"DELETE /v1/nodes/{id}":       {"forget it; a valid token enrolls it anew", "nodes forget NODE"},

	"GET /v1/activity":               {"requests, errors, latency; `?by=` cluster, group, node, backend, node,backend, endpoint or revision, `&window=`, `&node=`, `&backend=`", "activity"},
	"GET /v1/activity/stream":        {"the overview every two seconds, as server-sent events", "top"},
	"GET /v1/traffic":                {"requests, errors, latency, status codes and reasons of any time range; `?by=` cluster, group, node, backend, node,backend or endpoint, `&since=`, `&until=`, `&group=`, `&node=`, `&backend=`, `&method=`, `&route=`", "traffic"},
	"GET /v1/reasons":                {"the reasons why a request is not served in full", "traffic reasons"},
	"GET /v1/requests":               {"kept requests, newest first; `?trace_id=`, `&request_id=`, `&client=`, `&path=`, `&method=`, `&route=`, `&status=` (401 or 5xx), `&reason=`, `&failed=true`, `&slow=true`, `&group=`, `&node=`, `&backend=`, `&since=`, `&until=`, `&limit=`", "requests"},
	"GET /v1/groups/{group}/changes": {"the revisions that changed one endpoint, newest first; `?method=`, `&route=`", "traffic endpoint METHOD ROUTE"},
	"GET /v1/backends":               {"backends with their row of the node x backend matrix", "backends"},
	"GET /v1/backends/{id}":          {"one of them", "backends show BACKEND"},
	"GET /v1/events":                 {"the event log; `?kind=` (a prefix), `&group=`, `&node=`, `&after=` (an id), `&since=`, `&until=`, `&limit=`", "events"},
	"GET /v1/events/stream":          {"events as they happen, as server-sent events; with `Last-Event-ID` it first sends those after that id", "events --follow"},

	"GET /v1/alerts":       {"the alerts that fire, and the state of their receivers", "alert"},
	"GET /v1/incidents":    {"the history of the summary and the alerts, with start, end, cause and requests affected; `?since=`, `&until=`", "incidents"},
	"POST /v1/alerts/test": {"send a test alert to each receiver; the answer has each outcome", "alert test"},

	"GET /v1/discovery/http_sd": {"ready nodes in Prometheus HTTP SD form; `?group=`", "discovery"},
	"GET /v1/discovery/traefik": {"ready nodes for Traefik's HTTP provider; `?group=`, `&scheme=`, `&health=`", "discovery --format traefik"},

	"GET /v1/groups/{group}/revocations":      {"the newest revoked JWTs, and the nodes that enforce them; `?claim=`, `&value=`, `&limit=`", "revocation list"},
	"POST /v1/groups/{group}/revocations":     {"revoke the JWTs with some values of a claim; `?wait=` for the nodes, 2s by default", "revocation add CLAIM VALUE"},
	"DELETE /v1/groups/{group}/revocations":   {"lift a revocation; `?claim=`, `&value=`, `&wait=`", "revocation lift CLAIM VALUE"},
	"GET /v1/groups/{group}/api-keys":         {"the API keys of clients, without their values", "apikey list"},
	"POST /v1/groups/{group}/api-keys":        {"issue an API key, whose value is only in this response; `?wait=`", "apikey create NAME"},
	"POST /v1/groups/{group}/api-keys/revoke": {"revoke an API key by its name or value; `?wait=`", "apikey revoke NAME"},

	"GET /v1/groups":                             {"configuration lines", "config groups"},
	"GET /v1/groups/{group}/revisions":           {"the revisions of a group", "config history"},
	"POST /v1/groups/{group}/revisions":          {"validate the body and make a revision; touches no node; `?message=`, `&dry_run=`, `&format=`, `&commit=`, `&commit_url=`; `&for_rollout=true` refuses an unknown group", "config push FILE"},
	"GET /v1/groups/{group}/revisions/{n}":       {"one of them", "config show REVISION"},
	"GET /v1/configs/{sha256}":                   {"its bytes", "config show --raw"},
	"GET /v1/groups/{group}/diff":                {"structural diff of two revisions with traffic; `?from=`, `&to=`", "config diff FROM TO"},
	"POST /v1/groups/{group}/previews":           {"starts a [preview](../preview.md) of the configuration in the body; `?duration=`, `&samples=`, `&live_calls=false`", "config preview FILE"},
	"GET /v1/groups/{group}/previews/{id}":       {"the result of the group's last preview, also while it runs", "config preview FILE"},
	"POST /v1/groups/{group}/previews/{id}/stop": {"ends a preview early, and returns its result", "config preview FILE"},
	"POST /v1/groups/{group}/diff":               {"the same against the body", "config diff FILE"},
	"POST /v1/groups/{group}/rollouts":           {"start a rollout", "rollout start REVISION"},
	"POST /v1/groups/{group}/rollback":           {"back to the last revision that completed a rollout", "rollback"},
	"POST /v1/groups/{group}/restart":            {"rolling restart", "restart"},
	"GET /v1/rollouts":                           {"all rollouts", "rollout status"},
	"GET /v1/rollouts/{id}":                      {"one with steps, verdicts, evidence, report", "rollout status ROLLOUT"},
	"POST /v1/rollouts/{id}/abort":               {"stop it and bring its nodes back", "rollout abort ROLLOUT"},
	"POST /v1/rollouts/{id}/pause":               {"go no further for now", "rollout pause ROLLOUT"},
	"POST /v1/rollouts/{id}/resume":              {"go on", "rollout resume ROLLOUT"},
	"POST /v1/rollouts/{id}/promote":             {"let the step under way pass without its gate", "rollout promote ROLLOUT"},

	"GET /v1/schema/config":         {"the JSON Schema of configurations, for editors", "config schema"},
	"GET /v1/license":               {"state, seats, expiry", "license"},
	"GET /v1/license/simulate":      {"what an end of the license, or a manager that is away, would do", "license simulate"},
	"PUT /v1/license":               {"install or upgrade", "license install FILE"},
	"GET /debug/pprof/":             {"Go's runtime profiles of this manager, such as `profile?seconds=30`, `heap` and `goroutine`", "api GET /debug/pprof/heap"},
	"GET /v1/backup":                {"a snapshot of the control state; `include_key=true` adds the encrypted cluster key", "backup FILE"},
	"GET /v1/audit":                 {"who changed what, and which calls were refused, newest first; `?text=`, `&refused=true`, `&since=`, `&until=`, `&before=` (a number), `&limit=`", "audit"},
	"GET /v1/audit/export":          {"all records, one JSON document a line", "audit export FILE"},
	"GET /v1/audit/verify":          {"whether every record is as it was written", "audit verify"},
	"GET /v1/tokens":                {"join and API tokens, without secrets", "token list"},
	"POST /v1/tokens":               {"make one; the secret is shown this once", "token create"},
	"DELETE /v1/tokens/{id}":        {"revoke one", "token revoke ID"},
	"GET /v1/managers":              {"the manager group: who leads, each one's nodes, history and clock, and what is wrong", "managers"},
	"POST /v1/managers/invitations": {"an invitation for one more manager; it gives the cluster key", "managers invite"},
	"POST /v1/managers/{name}/lead": {"move the lead", "managers lead NAME"},
	"DELETE /v1/managers/{name}":    {"take a manager out of the group", "managers remove NAME"},

	"GET /v1/groups/{group}/config":                          {"the current revision as it was written, with an `ETag`; `?revision=`", "config pull"},
	"PUT /v1/groups/{group}/config":                          {"replace its text; needs `If-Match`. Every edit takes `?message=`, `&dry_run=`, `&diff=`, `&rollout=`, `&steps=`", "config edit"},
	"PATCH /v1/groups/{group}/config":                        {"change it by a JSON Merge Patch (RFC 7396) or a JSON Patch (RFC 6902)", "config patch FILE"},
	"GET /v1/groups/{group}/sources":                         {"the templates, settings and partials that it was rendered from; `?revision=`", "config pull --sources DIR"},
	"PUT /v1/groups/{group}/sources":                         {"replace them and render again; needs `If-Match`", "config edit SOURCE"},
	"GET /v1/groups/{group}/endpoints":                       {"its endpoints with their activity; `?revision=`, `&window=`", "endpoint list"},
	"GET /v1/groups/{group}/endpoints/{method}/{path...}":    {"one of them as it was written, with an `ETag`; `?revision=`", "endpoint show GET /users"},
	"PUT /v1/groups/{group}/endpoints/{method}/{path...}":    {"add, replace or rename it; with `If-None-Match: *` only add", "endpoint add GET /users"},
	"PATCH /v1/groups/{group}/endpoints/{method}/{path...}":  {"change it by a patch of either kind", "endpoint set GET /users --patch JSON"},
	"DELETE /v1/groups/{group}/endpoints/{method}/{path...}": {"remove it", "endpoint remove GET /users"},
	"PUT /v1/groups/{group}/git":                             {"mark the group as managed in git: it takes pushes and refuses edits", "config git URL"},
	"DELETE /v1/groups/{group}/git":                          {"remove that mark", "config git --off"},

	"GET /v1/sessions":         {"browsers that are logged in, by which token and until when", "login list"},
	"DELETE /v1/sessions/{id}": {"log one out", "login end SESSION"},
	"POST /v1/login-codes":     {"a one-time code for `/login?code=`, with the caller's role", "login"},

	"GET /v1/nodes/{id}/logs":       {"a node's recent warnings and errors, oldest first; `?since=`, `&until=`", "logs NODE"},
	"GET /v1/groups/{group}/shares": {"each node's share of the rate limits that are declared for the group", "shares"},
	"GET /v1/clients":               {"the busiest and the most rejected clients of the last five minutes; `?group=`, `&node=`, `&limit=`", "clients"},

	"GET /jaeger/api/":         {"the Jaeger query API: `/api/…` as Grafana asks for it, `/api/v3/…` as the newest page of Jaeger does", "traces"},
	"GET /api/traces":          {"searches of Grafana versions that drop the path of their data source's URL", "–"},
	"GET /prometheus/api/v1/":  {"the Prometheus HTTP API", "query PROMQL"},
	"POST /prometheus/api/v1/": {"the same, with the parameters as a form", "query PROMQL"},
}

// TestAPIReference keeps docs/reference/api.md equal to the route table.
func TestAPIReference(t *testing.T) {
	m := startTest(t, nil)
	files := map[string]bool{"/assets/": true}
	for _, p := range append(web.Open(), web.Pages()...) {
		files[p] = true
	}
	var b strings.Builder
	b.WriteString(`# The operator API

Made from the route table of the manager (` + "`manager/operatorapi/routes.go`" + `) by ` + "`make reference`" + `; do not edit.

Served on :9897. Answers are JSON, errors are problem documents (RFC 9457), times are RFC 3339, durations are seconds.
Send ` + "`Authorization: Bearer TOKEN`" + `; callers from loopback without a token are viewers unless ` + "`--anonymous-role`" + ` says otherwise.
What is in no line here is refused. The files of the page itself are left out.

| call | role | what it gives or does | command |
|---|---|---|---|
`)
	used := map[string]bool{}
	for _, rt := range m.operatorAPI.Routes() {

		method, path, _ := strings.Cut(rt.Pattern, " ")
		if method == "GET" && files[path] || strings.HasSuffix(path, "{$}") {
			continue
		}
		words, ok := apiWords[rt.Pattern]
		if !ok {
			t.Errorf("%s has no line in apiWords: say what it does and which command calls it, then run make reference", rt.Pattern)
			continue
		}
		used[rt.Pattern] = true
		role := rt.Role.String()
		if rt.Role == access.Nobody && rt.Right == "" {
			role = "open"
		}
		if rt.Right != "" {
			role += " or `" + rt.Right + "`"
		}
		command := words[1]
		if !strings.HasPrefix(command, "–") {
			command = "`binnacle " + command + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", rt.Pattern, role, words[0], command)
	}
	for p := range apiWords {
		if !used[p] {
			t.Errorf("apiWords names %s, which is no route", p)
		}
	}
	const file = "../docs/reference/api.md"
	if *update {
		if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	have, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != b.String() {
		t.Errorf("%s is not what the code says: run make reference and look at the change", file)
	}
}
