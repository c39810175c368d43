package engine

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const someValidator = `"auth/validator": {"alg": "RS256", "jwk_url": "https://a"}`

// isAdvice also takes the warning of a call that cannot work.
func isAdvice(w api.Fault) bool {
	return w.Stage == krakendfile.StageAdvice || strings.Contains(w.Message, "so the call fails")
}

// wantAdvice checks that an endpoint gets one piece of advice with the text want, or none if that is "".
func wantAdvice(t *testing.T, service, endpoint, want string) {
	t.Helper()
	source, err := krakendfile.NewSource("", withService("http://a", service, "{"+endpoint+"}"))
	if err != nil {
		t.Fatal(err)
	}
	faults, said := Inspect(t.Context(), source, true)
	right := len(said) == 0
	if want != "" {
		right = len(said) == 1 && isAdvice(said[0]) && strings.Contains(said[0].String(), want)
	}
	if faults != nil || !right {
		t.Errorf("%s: got %v and %v; want the advice %q", endpoint, faults, said, want)
	}
}

func TestAdviceOnPlaceholders(t *testing.T) {
	f := func(first, pattern, keys, want string) {
		t.Helper()
		wantAdvice(t, "", `"endpoint": "/a", "input_query_strings": ["tag"], "extra_config": {`+keys+someValidator+`, "proxy": {"sequential": true}},
			"backend": [{`+first+`"url_pattern": "/"}, {"url_pattern": "/", "group": "second"}, {"url_pattern": "`+pattern+`"}]`, want)
	}
	f("", "/u/{JWT.sub}/{JWT.org_id}/{resp0_id}?owner={JWT.sub}&cart={resp0_id}", "", "")
	f("", "/u/{JWT.org.id}", "", "nested")
	f("", "/u/{JWT.https://a.test/id}", "", "")
	f("", "/?lang={JWT.locale}", "", "JWT.locale")
	f("", "/?c={resp0_coupon}", "", "resp0_coupon")
	f("", "/?c={resp0_coupon}", `"@optional": ["resp0_coupon"],`, "")
	f("", "/?c={resp0_coupon}", `"@optional": [],`, "")
	f("", "/?org={JWT.org_id}", "", "@optional")
	f("", "/?c={JWT.sub}", `"@optional": ["JWT.sub"],`, "")
	f("", "/{JWT.sub}", `"@optional": ["JWT.sub"],`, "no effect")
	f("", "/?tag={resp0_id}", `"@optional": [],`, "@repeatable")
	f("", "/?tag={resp0_id}", `"@optional": [],`, "own input_query_strings")
	f("", "/{resp0_next}", "", "own input_query_strings")
	f("", "/?{resp0_query}", `"@optional": [],`, "own input_query_strings")
	f("", "/{resp0_next}", `"@repeatable": [],`, "")
	f("", "/?tag={JWT.sub}", `"@optional": [], "@repeatable": ["tag"],`, "@repeatable_claims")
	f("", "/?a=1;tag=x:{JWT.sub}", `"@optional": [], "@repeatable": ["tag"], "@repeatable_claims": ["a"],`, "@repeatable_claims")
	f("", "/?tag={JWT.sub}", `"@optional": [], "@repeatable": ["tag"], "@repeatable_claims": ["tag"],`, "")
	f("", "/?tag={resp0_id}&owner={JWT.sub}", `"@optional": [], "@repeatable": ["tag"],`, "")
	f("", "/file{resp0_suffix}/a", "", "@as_path")
	f("", "/u/{resp2_id}", "", "no earlier backend")
	f("", "/u/{resp0_second.id}", "", "later backend")
	f(`"target": "data",`, "/u/{resp0_data.id}", "", "target")
	f(`"group": "g",`, "/u/{resp0_id}", "", "group")
	f(`"allow": ["name"],`, "/u/{resp0_id}", "", "allow")
	f(`"deny": ["user"],`, "/u/{resp0_user.id}", "", "deny")
	f(`"mapping": {"id": "n"},`, "/u/{resp0_id}", "", "mapping")
	f(`"target": "data", "allow": ["u.id"], "mapping": {"u": "user"}, "group": "g",`, "/u/{resp0_g.user.id}", "", "")
}

func TestAdviceOnTraps(t *testing.T) {
	f := func(endpoint, backend, want string) {
		t.Helper()
		wantAdvice(t, "", `"endpoint": "/a/{id}", `+cmp.Or(endpoint, `"method": "GET"`)+`, "backend": [{`+cmp.Or(backend, `"url_pattern": "/"`)+`}]`, want)
	}
	graphQL := func(keys string) string { return extra("backend/graphql", `{"query": "q", `+keys+`}`) }
	condition := func(text string) string { return extra("validation/cel", `[{"check_expr": "`+text+`"}]`) }
	f("", `"url_pattern": "/{JWT.sub}"`, "auth/validator")
	f("", `"url_pattern": "/?key=${env:KEY}"`, "not checked")
	f("", `"url_pattern": "/<no value>"`, "template")
	f("", `"is_collection": true, "deny": ["password"]`, "is_collection")
	f(`"output_encoding": "no-op"`, `"deny": ["password"]`, "no-op")
	f("", graphQL(`"type": "query", "variables": {"a": "{id}", "b": "{}"}`), "")
	f("", graphQL(`"type": "query", "method": "get"`), "GET")
	f("", graphQL(`"type": "query", "variables": {"a": "{JWT.sub}"}`), "empty")
	f("", graphQL(`"type": "mutation", "variables": {"a": "{id}"}`), "as text")
	f(extra("auth/signer", `{"alg": "RS256", "kid": "k", "jwk_url": "https://a", "keys_to_sign": ["a.b"]}`), "", "keys_to_sign")
	f(condition("resp_data.n != 1000000"), "", "int(")
	f(condition("5 < resp_data['n']"), "", "int(")
	f(condition("int(resp_data.n) > 1 && 0 < resp_data.list.size() && req_path != '/'"), "", "")
	f(`"cache_ttl": "1m", "extra_config": {`+someValidator+`}`, "", "as public")
	f(`"cache_ttl": "1m"`, "", "")
	f(`"cache_ttl": "1m", "input_headers": ["authorization"]`, "", "as public")
	f(`"input_headers": ["*"]`, "", "Accept-Encoding")
	f(`"input_headers": ["*"]`, `"input_headers": ["X-A"]`, "")
	f(`"input_query_strings": ["*"]`, `"url_pattern": "/?status=published"`, "constant")
	f(`"input_query_strings": ["page"]`, `"url_pattern": "/?status=published"`, "")
	f(`"input_query_strings": ["*"], "extra_config": {"@optional": [], `+someValidator+`}`, `"url_pattern": "/?f=o:{JWT.sub}"`, "@repeatable")
	f(`"method": "DELETE"`, "", "204")

	const post = `"method": "POST", "output_encoding": "no-op"`
	noRedirect := extra("backend/http/client", `{"no_redirect": true}`)
	f(post+`, "input_headers": ["*"]`, noRedirect, "")
	f(post+`, "input_headers": ["*"]`, "", "no_redirect")
	f(post+`, "input_headers": ["Content-Length"]`, noRedirect, "Content-Type")
	f(post, noRedirect, "chunks")

	limited := `"endpoint": "/a", "backend": [{"url_pattern": "/"}], "extra_config": {` + someValidator + `, "qos/ratelimit/router": {"client_max_rate": 1, "strategy": "consumer"}}`
	wantAdvice(t, "", limited, "@consumer")
	wantAdvice(t, `"@consumer": {"claim": "sub"}`, limited, "")

	judged := `"endpoint": "/a/*", "backend": [{"url_pattern": "/"}], ` + extra("auth/forward", `{"url": "http://a"}`)
	wantAdvice(t, "", judged, "@backend_keeps")
	wantAdvice(t, `"@backend_keeps": []`, judged, "")
	wantAdvice(t, "", `"endpoint": "/a/*", "backend": [{`+extra("modifier/lua-backend", `{"pre": "print(request.load():path())"}`)+`}]`, "path()")
}

func TestAdviceNamesEachEmptyValueAndEachTrapOnce(t *testing.T) {
	const rest = `"method": "DELETE", "extra_config": {` + someValidator + `}, "backend": [{"url_pattern": "/?o={JWT.org}"}]}`
	_, said := check(t.Context(), withService("http://a", "", `{"endpoint": "/a", `+rest+`, {"endpoint": "/b", `+rest))
	if text := fmt.Sprint(said); len(said) != 3 || strings.Count(text, "gets 204") != 1 {
		t.Errorf("got %s; want advice on both claims, and on 204", text)
	}
}

func TestOnlyAnUnusedGRPCBlockStarts(t *testing.T) {
	newEngine(t, withService("http://a", `"grpc": {"catalog": []}`, ""))
	if Check(t.Context(), withService("http://a", `"grpc": {"server": {"services": [{"name": "a"}]}}`, "")) == nil {
		t.Error("a gRPC server has no fault")
	}
}
