package deploycheck

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

func withService(keys, text string) string { return "{" + keys + "," + text[1:] }

func withBackend(endpointKeys, backendKeys string) string {
	return text(fmt.Sprintf(`{"endpoint": "/a", %s "backend": [{%s "url_pattern": "/a"}]}`, endpointKeys, backendKeys))
}

func withValidator(keys string) string {
	return withBackend(`"extra_config": {"auth/validator": {`+keys+`}},`, "")
}

func withConditions(block string) string {
	return withBackend(`"extra_config": {"validation/cel": `+block+`},`, "")
}

func faultsIn(r Report, level Level) []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return f.Kind != kindBroken || f.Level != level })
}

func TestFaults(t *testing.T) {
	const (
		stock     = effective.Community
		validKeys = `"alg": "RS256", "jwk_url": "https://id.test"`
	)
	var today []Acceptance
	for _, kind := range slices.Concat(harmful, []string{api.ImpactEndpointRestricted, "GET /a"}) {
		a, err := ParseAcceptance(kind)
		if err != nil {
			t.Fatal(err)
		}
		today = append(today, a)
	}
	// f checks a file that has one fault with the wanted words, or none.
	f := func(g effective.Gateway, written, want string) {
		t.Helper()
		now := mustRead(t, written)
		for _, old := range []*File{nil, mustRead(t, withBackend("", ""))} {
			r := Check(Input{Old: old, New: now, Gateway: g, MinDays: 7})
			found := faultsIn(r, Harm)
			if want == "" && len(found) == 0 {
				continue
			}
			if want == "" || len(found) != 1 || !strings.Contains(found[0].Text, want) {
				t.Errorf("%s: got the faults %+v; want %q", written, found, want)
				return
			}
			isAdvice := func(f Finding) bool { return f.Accept != "" && f.Subject == found[0].Subject }
			if slices.ContainsFunc(r.Findings, isAdvice) {
				t.Errorf("%s: got %+v; want no advice to accept", written, r.Findings)
			}
			if r := Check(Input{Old: old, New: now, Gateway: g, Accept: today}); r.Result != api.VerdictFail {
				t.Errorf("%s: got %s with the flags of other kinds; want fail", written, r.Result)
			}
		}
		r := Check(Input{Old: now, New: now, Gateway: g, MinDays: 7})
		if r.Result != api.VerdictPass || (len(faultsIn(r, Note)) == 0) != (want == "") {
			t.Errorf("%s against itself: got %s and %+v; want a pass, and a note of each fault", written, r.Result, r.Findings)
		}
	}

	// The service.
	plain := withBackend("", "")
	f(stock, withService(`"port": 80800`, plain), "port")
	f(stock, withService(`"extra_config": {"security/cors": {"max_age": 600}}`, plain), "max_age")
	f(stock, withService(`"extra_config": {"security/cors": {"max_age": "600"}}`, plain), "")
	f(stock, "\ufeff"+plain, "byte order mark")
	f(effective.Binnacle, "\ufeff"+plain, "")
	f(stock, withService(`"tls": {}`, plain), "pair of keys")
	f(stock, withService(`"tls": {"public_key": "a.pem"}`, plain), "pair of keys")
	f(effective.Binnacle, withService(`"tls": {"keys": [{"private_key": "a.key"}]}`, plain), "pair of keys")
	f(stock, withService(`"tls": null`, plain), "")
	f(stock, withService(`"tls": {"disabled": true}`, plain), "")
	f(stock, withService(`"tls": {"public_key": "a.pem", "private_key": "a.key"}`, plain), "")
	f(stock, withService(`"tls": {"keys": [{"public_key": "a.pem", "private_key": "a.key"}]}`, plain), "")
	f(effective.Binnacle, withService(`"tls": {"disabled": "${env:PLAIN}"}`, plain), "")

	// Routes.
	byID, guarded := endpoint("/b/{id}", ""), endpoint("/b/{id}", `"extra_config": {"auth/validator": {`+validKeys+`}},`)
	history, posted := endpoint("/b/{key}/history", ""), endpoint("/b/{key}", `"method": "POST",`)
	f(stock, text(guarded, byID), "twice")
	f(stock, text(byID, history), "beside GET /b/{id}")
	f(stock, text(byID, posted, endpoint("/b/new", ""), endpoint("/b/{id}/", "")), "")
	f(stock, withService(`"extra_config": {"router": {"auto_options": true}}`, text(byID, posted)), "auto_options")
	f(stock, withService(`"extra_config": {"router": {"health_path": "/b"}}`, text(endpoint("/b", ""))), "health endpoint")
	f(stock, withService(`"disable_rest": true`, text(endpoint("/b/{x}-{y}", ""))), "cannot read")
	f(stock, text(endpoint("/b", `"method": "OPTIONS",`), endpoint("/b", `"method": "OPTIONS",`)), "")
	f(stock, text(endpoint("/b", `"method": "ANY",`)), "no request reaches it")
	f(stock, text(endpoint("/b", `"method": "patch",`), endpoint("/b", `"method": "HEAD",`)), "")
	f(effective.Binnacle, text(endpoint("/b", `"method": "ANY",`)), "does not start")
	f(effective.Binnacle, text(endpoint("/b", `"method": "${env:METHOD}",`)), "")
	f(effective.Enterprise, text(endpoint("/b", `"method": "ANY",`)), "")
	f(stock, text(endpoint("/b/*", "")), "--gateway enterprise")
	f(stock, text(`{"endpoint": "/b", "backend": [{"url_pattern": "/{input_headers.tenant}"}]}`), "--gateway enterprise")
	f(effective.Enterprise, text(endpoint("/b/*", ""), byID), "")
	f(effective.Binnacle, text(endpoint("/b/*", "")), "")
	f(effective.Binnacle, text(endpoint("/b/*", ""), byID), "a wildcard takes")

	// Validators.
	f(stock, withValidator(validKeys+`, "audience": ["shop"], "unknown": 1, "leeway": "soon"`), "")
	f(stock, withValidator(validKeys+`, "audience": "shop"`), "its audience has the wrong type")
	f(stock, withValidator(validKeys+`, "operation_debug": "true"`), "its operation_debug has the wrong type")
	f(stock, withValidator(`"alg": "RS256", "jwk_url": "${KEYS}", "roles": "admin"`), "its roles has the wrong type")
	f(stock, withValidator(`"alg": "RS256", "jwk_url": "http://id.test"`), "disable_jwk_security")
	f(stock, withValidator(`"alg": "RS256", "jwk_url": "id.test/keys", "disable_jwk_security": true`), "HTTP address")
	f(stock, withValidator(`"alg": "RS256", "jwk_local_path": "keys.json", "disable_jwk_security": true`), "")
	f(stock, withValidator(`"alg": "rs256", "jwk_url": "https://id.test"`), "does not start")
	f(stock, withValidator(validKeys+`, "jwk_local_path": "keys.json", "cache": true`), "does not start")
	f(effective.Binnacle, withValidator(validKeys+`, "jwk_local_path": "keys.json", "cache": true`), "")
	f(effective.Binnacle, withValidator(`"alg": "${env:ALG}", "jwk_url": "${env:KEYS}", "cache": "${env:CACHE}"`), "")
	f(effective.Binnacle, withValidator(validKeys+`, "audience": "shop"`), "does not start")
	f(stock, withBackend(`"extra_config": {"auth/signer": {"jwk_url": "http://id.test"}},`, ""), "auth/signer refuse")

	// Conditions.
	f(stock, withConditions(`[{"check_expr": "JWT.plan == 'paid'"}, {"@comment": "later"}, {"mod_expr": "1"}]`), "")
	f(stock, withConditions(`[{"check_expr": "req_method == 'GET'"}, {"check_expr": "req_path.matches('a'"}]`), "(number 2 of")
	f(stock, withConditions(`[{"check_expr": "jwt.plan == 'paid'"}]`), "does not compile")
	f(stock, withConditions(`[{"check_expr": "req_method"}]`), "no boolean")
	f(stock, withConditions(`[{"check_exp": "req_method == 'GET'"}]`), "no text")
	f(stock, withConditions(`{"check_expr": "req_method == 'GET'"}`), "no list")
	f(stock, withBackend("", `"extra_config": {"validation/cel": [{"check_expr": "req_method = 'GET'"}]},`), "at a backend of")

	// Responses.
	f(stock, withBackend(`"timeout": 3000,`, ""), "needs a unit")
	f(effective.Binnacle, withBackend(`"timeout": "${env:TIMEOUT}",`, ""), "")
	f(stock, withBackend("", `"encoding": "no-op",`), "empties")
	f(stock, withBackend(`"output_encoding": "no-op",`, `"encoding": "json", "target": "a",`), "")
	f(stock, withBackend(`"output_encoding": "noop",`, `"encoding": "no-op",`), "")
	f(stock, withBackend(`"output_encoding": "string",`, ""), "content")
	f(stock, withBackend(`"output_encoding": "string",`, `"encoding": "string",`), "")
	f(stock, withBackend(`"output_encoding": "string",`, `"mapping": {"text": "content"},`), "")
	f(stock, withBackend(`"output_encoding": "json-collection",`, ""), "is_collection")
	f(stock, withBackend(`"output_encoding": "json-collection",`, `"is_collection": true,`), "")
	f(stock, withBackend(`"output_encoding": "json-collection",`, `"encoding": "safejson",`), "")
	f(stock, withBackend(`"output_encoding": "json-collection",`, `"is_collection": true, "mapping": {"collection": "items"},`), "empties")
	f(stock, withBackend(`"output_encoding": "json-collection",`, `"extra_config": {"proxy": {"flatmap_filter": [{"type": "move", "args": ["items", "collection"]}]}},`), "")
	f(stock, withBackend(`"output_encoding": "json-collection",`, `"extra_config": {"proxy": {"flatmap_filter": [{"type": "del", "args": ["cost"]}]}},`), "empties")
	f(stock, withBackend("", `"is_collection": true, "allow": ["id"],`), "allow")
	f(stock, withBackend(`"extra_config": {"proxy": {"static": {"data": {"a": 1}}}},`, `"encoding": "no-op",`), "")
	f(stock, withBackend(`"extra_config": {"modifier/lua-proxy": {"post": "fill()"}},`, `"encoding": "no-op",`), "")
	f(effective.Binnacle, withBackend(`"output_encoding": "sse",`, `"encoding": "no-op",`), "")
	f(stock, strings.Replace(withBackend("", ""), `"host"`, `"hosts"`, 1), "no host")

	// Hosts.
	f(stock, strings.Replace(withBackend("", `"extra_config": {"workflow": {}},`), `"host"`, `"hosts"`, 1), "")
	const bare = `"host": ["shop:80"], "disable_host_sanitize": true,`
	f(stock, withBackend("", bare), "without a scheme")
	f(stock, withBackend("", bare+`"sd": "static",`), "without a scheme")
	f(stock, withBackend("", `"host": ["shop:80"],`), "")
	f(stock, withBackend("", `"disable_host_sanitize": true,`), "")
	f(stock, withBackend("", `"host": ["https://shop"], "disable_host_sanitize": true,`), "")
	f(stock, withBackend("", bare+`"sd": "dns",`), "")
	f(effective.Binnacle, withBackend("", `"host": ["${env:SHOP}"], "disable_host_sanitize": true,`), "")
	f(effective.Enterprise, withBackend("", bare+`"extra_config": {"backend/grpc": {}},`), "")
	for _, block := range []string{
		"backend/amqp/producer", "backend/lambda", "backend/pubsub/publisher", "plugin/http-client",
		"backend/grpc", "workflow", "ai/llm", "modifier/martian", "modifier/lua-backend", "github.com/devopsfaith/krakend-lambda",
		"github.com/devopsfaith/krakend-amqp/consume", "github.com/devopsfaith/krakend/transport/http/client/executor",
	} {
		f(stock, withBackend("", bare+`"extra_config": {"`+block+`": {"name": "a"}},`), "")
	}
}

func TestAnOldFaultExcusesOnlyItself(t *testing.T) {
	const first, second = `{"check_expr": "req_metod == 'GET'"}`, `{"check_expr": "req_path == 's3cret"}`
	dead := func(path string) string {
		return endpoint(path, `"extra_config": {"auth/validator": {"alg": "RS256"}},`)
	}
	for _, files := range [][2]string{
		{withConditions("[" + first + "]"), withConditions("[" + second + "," + first + "]")},
		{text(dead("/a"), endpoint("/b", "")), text(dead("/a"), dead("/b"))},
		{withValidator(`"alg": "RS256"`), withValidator(`"jwk_url": "https://id.test"`)},
	} {
		r := Check(Input{Old: mustRead(t, files[0]), New: mustRead(t, files[1])})
		shown, _ := json.Marshal(r)
		if len(faultsIn(r, Harm)) != 1 || strings.Contains(string(shown), "s3cret") {
			t.Errorf("%q: got %s; want one fault as harm, and no value", files, shown)
		}
	}
}

func TestAWildcardThatRunsShowsEnterprise(t *testing.T) {
	wild := file(t, endpoint("/a/*", ""))
	used := api.UseHistory{Days: 30, Endpoints: []api.EndpointUse{{Endpoint: "GET /a/{rest}", Requests: 1}}}
	f := func(in Input, wantFaults int) {
		t.Helper()
		in.New = wild
		if r := Check(in); len(faultsIn(r, Harm))+len(faultsIn(r, Note)) != wantFaults {
			t.Errorf("got %+v; want %d faults", r.Findings, wantFaults)
		}
	}
	f(Input{Old: wild}, 0)
	f(Input{History: used}, 0)
	f(Input{}, 1)
	f(Input{Old: file(t, endpoint("/a/{id}", "")), History: used}, 1)
}

func TestStandardInputKeepsItsByteOrderMark(t *testing.T) {
	for mark, wantFaults := range map[string]int{"": 0, "\ufeff": 1} {
		file, err := Read("-", []byte(mark+withBackend("", "")))
		if err != nil {
			t.Fatal(err)
		}
		report := Check(Input{New: file, Gateway: effective.Community, MinDays: 1})
		if got := faultsIn(report, Harm); len(got) != wantFaults {
			t.Errorf("with the mark %q: got %+v; want %d faults", mark, got, wantFaults)
		}
	}
}

func TestAnIssuerThatMovesCanBeAccepted(t *testing.T) {
	withIssuer := func(issuer string) *File {
		block := `"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test", "issuer": "` + issuer + `"}},`
		return mustRead(t, withBackend(block, ""))
	}
	r := Check(Input{Old: withIssuer("http://id:8080"), New: withIssuer("https://id.test"), Gateway: effective.Community, MinDays: 7})
	if found := faultsIn(r, Harm); len(found) != 1 || found[0].Accept != "broken:GET /a" {
		t.Errorf("got %+v; want one fault, with the flag that accepts it", found)
	}
}
