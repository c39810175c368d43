package changes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// shop has an open and a guarded endpoint on the same host.
const shop = `{"version": 3, "host": ["http://shop"],
	"extra_config": {
		"security/cors": {"allow_origins": ["https://a.test"], "allow_credentials": true, "expose_headers": ["X-Total", "Content-Length"]},
		"router": {"trusted_proxies": ["10.0.0.0/8"]}},
	"endpoints": [
		{"endpoint": "/open", "backend": [{"url_pattern": "/open"}]},
		{"endpoint": "/a", "method": "POST", "input_headers": ["Content-Type", "X-User"],
		 "extra_config": {
			"auth/validator": {"alg": "RS256", "jwk_url": "https://id.test", "roles": ["admin"], "scopes": ["read", "write"],
				"scopes_key": "scope", "scopes_matcher": "all", "propagate_claims": [["sub", "x-user"]]},
			"qos/ratelimit/router": {"client_max_rate": 5, "strategy": "ip"}},
		 "backend": [
			{"url_pattern": "/1", "extra_config": {"qos/ratelimit/proxy": {"max_rate": 1}}},
			{"url_pattern": "/2", "extra_config": {"qos/ratelimit/proxy": {"max_rate": 2}}}]}]}`

func read(t testing.TB, text string, g effective.Gateway) *effective.File {
	t.Helper()
	source, err := krakendfile.NewSource("", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	f := krakendfile.Read(source, krakendfile.ToCheck)
	if len(f.Faults) > 0 {
		t.Fatalf("%v in %s", f.Faults, text)
	}
	return effective.Read(f, g)
}

// edited returns shop with each old text replaced by the one that follows it.
func edited(t *testing.T, pairs ...string) string {
	t.Helper()
	text := shop
	for pair := range slices.Chunk(pairs, 2) {
		if !strings.Contains(text, pair[0]) {
			t.Fatalf("the file lacks %s", pair[0])
		}
		text = strings.Replace(text, pair[0], pair[1], 1)
	}
	return text
}

func summary(all []Change) string {
	var parts []string
	for _, c := range all {
		parts = append(parts, c.Kind+" "+c.Subject)
	}
	return strings.Join(parts, "; ")
}

func TestBetween(t *testing.T) {
	f := func(g effective.Gateway, want string, pairs ...string) {
		t.Helper()
		now := read(t, edited(t, pairs...), g)
		if got := summary(Between(read(t, shop, g), now)); got != want {
			t.Errorf("%s, %q: got %q; want %q", g, pairs, got, want)
		}
		if again := Between(now, now); again != nil {
			t.Errorf("%s, %q: the file differs from itself: %s", g, pairs, summary(again))
		}
	}
	const stock = effective.Community
	f(stock, "", `"version": 3`, `"@comment": "new", "version": 3`)
	f(stock, "", `"auth/validator"`, `"github.com/devopsfaith/krakend-jose/validator"`)
	f(stock, "not_judged service; not_judged POST /a", `"http://shop"`, `"http://store"`, `"alg"`, `"leeway": "1m", "alg"`)
	f(stock, "not_judged service", `"version": 3`, `"$ref": "more.json", "version": 3`)

	// Who gets in.
	f(stock, "check_lost POST /a", `"scopes_key": "scope",`, "")
	f(stock, "check_lost POST /a", `"all"`, `"any"`)
	f(stock, "check_lost POST /a", `"read", `, "")
	f(stock, "check_lost POST /a; widened POST /a", `"roles": ["admin"]`, `"roles": []`, `"client_max_rate": 5`, `"client_max_rate": 6`)
	f(stock, "widened POST /a", `["admin"]`, `["admin", "staff"]`)
	f(stock, "endpoint_restricted POST /a", `["admin"]`, `["staff"]`)
	f(stock, "endpoint_restricted POST /a", `https://id.test`, `https://login.test`)
	f(stock, "endpoint_restricted POST /a", `"alg"`, `"cookie_key": "session", "alg"`)

	// What backends get.
	f(stock, "protection_lost POST /a", `[["sub", "x-user"]]`, `[]`)
	f(stock, "not_judged POST /a", `[["sub", "x-user"]]`, `[["email", "x-user"]]`)
	f(stock, "widened GET /open; protection_lost GET /open", `"/open",`, `"/open", "input_headers": ["*"],`)
	f(stock, "forwarding_lost POST /a", `"url_pattern": "/2"`, `"url_pattern": "/2", "input_headers": ["*"]`)
	f(stock, "changed GET /open; widened GET /open", `"/open",`, `"/open", "input_headers": ["Accept"],`)
	f(stock, "changed GET /open", `"/open",`, `"/open", "input_headers": ["Content-Type"],`)
	f(stock, "check_lost service; not_judged service", `"10.0.0.0/8"`, ``)
	f(stock, "widened GET /new; endpoint_added GET /new", `"endpoints": [`, `"endpoints": [{"endpoint": "/new", "input_headers": ["*"], "backend": [{"url_pattern": "/new"}]},`)

	// What browsers may do.
	f(stock, "cors_access_lost credentials", `"allow_credentials": true`, `"allow_credentials": false`)
	f(stock, "widened *; cors_access_lost credentials", `"https://a.test"`, `"*"`)
	f(stock, "cors_header_lost Authorization", `"allow_origins"`, `"allow_headers": ["Content-Type"], "allow_origins"`)
	f(stock, "cors_access_lost X-Total", `"X-Total"`, `"*"`)
	f(stock, "changed service", `, "Content-Length"`, ``)
	f(stock, "cors_access_lost preflights", `"allow_origins"`, `"options_passthrough": true, "allow_origins"`)

	// Limits.
	f(stock, "limit_lost POST /a", `, "strategy": "ip"`, "")
	f(stock, "limit_lost POST /a", `"strategy": "ip"`, `"strategy": "ip", "key": "X-Forwarded-For"`)
	f(stock, "limit_lost POST /a", `"max_rate": 2`, `"max_rate": 0`)
	f(stock, "endpoint_restricted POST /a", `"strategy": "ip"`, `"strategy": "ip", "every": "1m"`)

	// Statuses and bodies.
	const open = `{"url_pattern": "/open"`
	f(stock, "error_hidden GET /open", open, open+`, "extra_config": {"backend/http": {"return_error_details": "open"}}`)
	f(stock, "changed GET /open", open, open+`, "extra_config": {"backend/http": {"return_error_code": true}}`)
	f(stock, "error_hidden GET /open; not_judged GET /open", `"/open",`, `"/open", "extra_config": {"proxy": {"static": {"strategy": "errored", "data": {}}}},`)
	f(stock, "not_judged GET /open", `"/open",`, `"/open", "extra_config": {"proxy": {"static": {"strategy": "success", "data": {}}}},`)
	f(stock, "error_hidden POST /a; body_lost POST /a", `"/2"`, `"/2", "encoding": "no-op"`)
	f(stock, "changed GET /open; not_judged GET /open", `"/open",`, `"/open", "output_encoding": "no-op",`)
	f(stock, "not_judged GET /open", open, open+`, "encoding": "xml"`)

	// What reaches nobody.
	f(stock, "", `"version": 3`, `"version": 3, "name": "store"`, `"trusted_proxies"`, `"disable_access_log": true, "trusted_proxies"`)
	f(stock, "", `"router"`, `"telemetry/logging": {"level": "DEBUG"}, "telemetry/opentelemetry": {"service_version": "2"}, "router"`)
	f(stock, "", open, open+`, "method": "GET", "sd": "static", "host": ["http://shop"], "disable_host_sanitize": false`)
	f(stock, "changed service", `"router"`, `"telemetry/opentelemetry": {"exporters": {}}, "router"`)
	f(stock, "changed GET /open", `"/open",`, `"/open", "headers_to_pass": ["Accept"],`)

	// The gateway decides which blocks run.
	toService := []string{`"qos/ratelimit/router"`, `"@was"`, `"router"`, `"qos/ratelimit/service": {"client_max_rate": 5, "strategy": "ip"}, "router"`}
	f(stock, "limit_lost POST /a; block_ignored qos/ratelimit/service", toService...)
	f(effective.Enterprise, "not_judged service; block_ignored qos/ratelimit/service; not_judged service; changed POST /a", toService...)
	toOldName := []string{`"qos/ratelimit/router"`, `"github.com/devopsfaith/krakend-ratelimit/juju/router"`}
	f(stock, "limit_lost POST /a; block_ignored github.com/devopsfaith/krakend-ratelimit/juju/router", toOldName...)
	f(effective.Binnacle, "", toOldName...)
	ownPolicy := []string{`"auth/validator"`, `"security/cors": {"allow_origins": ["https://b.test"]}, "auth/validator"`}
	f(stock, "block_ignored security/cors", ownPolicy...)
	f(effective.Binnacle, "widened https://b.test; origin_lost https://a.test; cors_access_lost credentials; cors_access_lost X-Total", ownPolicy...)
	f(stock, "block_ignored github_com/devopsfaith/krakend-cors; not_judged service",
		`"version": 3`, `"version": 4`, `"security/cors"`, `"github_com/devopsfaith/krakend-cors"`)
}

func TestProtectionsOfEnterprise(t *testing.T) {
	const (
		policy   = `"security/policies": {"req": {"policies": ["hasHeader('A')"]}}`
		policies = `"security/policies": {"req": {"policies": ["hasHeader('A')", "hasHeader('B')"]}}`
		filter   = `"plugin/req-resp-modifier": {"name": ["ip-filter"], "ip-filter": {"allow": true}}`
		listed   = `"plugin/http-server": {"plugins": [{"name": "geoip"}, {"name": "ip-filter"}]}`
	)
	// A place has the blocks of the service, the endpoint and its backend.
	type places [3]string
	f := func(g effective.Gateway, was, is places, want string) {
		t.Helper()
		file := func(p places) *effective.File {
			return read(t, fmt.Sprintf(`{"version": 3, "host": ["a"], "extra_config": {%s},
				"endpoints": [{"endpoint": "/a", "extra_config": {%s}, "backend": [{"url_pattern": "/a", "extra_config": {%s}}]}]}`, p[0], p[1], p[2]), g)
		}
		isOther := func(c Change) bool { return !slices.Contains(Losses, c.Kind) }
		if got := summary(slices.DeleteFunc(Between(file(was), file(is)), isOther)); got != want {
			t.Errorf("%s, from %q to %q: got the losses %q; want %q", g, was, is, got, want)
		}
	}
	const lost = "check_lost GET /a"
	f(effective.Enterprise, places{1: policy}, places{}, lost)
	f(effective.Enterprise, places{2: policies}, places{2: policy}, lost)
	f(effective.Enterprise, places{1: policy}, places{2: policy}, "")
	f(effective.Enterprise, places{1: filter}, places{}, lost)
	f(effective.Enterprise, places{listed}, places{`"plugin/http-server": {"plugins": [{"name": "geoip"}]}`}, lost)
	f(effective.Enterprise, places{1: filter}, places{listed}, "")
	f(effective.Community, places{1: policy}, places{}, "")
}

func TestACallThatIsMadeTwice(t *testing.T) {
	const filtered, plain = `{"url_pattern": "/a", "allow": ["id"]}`, `{"url_pattern": "/a"}`
	f := func(was, is, want string) {
		t.Helper()
		file := func(backends string) *effective.File {
			return read(t, `{"version": 3, "host": ["a"], "endpoints": [{"endpoint": "/a", "backend": [`+backends+`]}]}`, effective.Community)
		}
		isOther := func(c Change) bool { return !slices.Contains(Losses, c.Kind) }
		if got := summary(slices.DeleteFunc(Between(file(was), file(is)), isOther)); got != want {
			t.Errorf("from %s to %s: got the losses %q; want %q", was, is, got, want)
		}
	}
	f(filtered+","+plain, filtered+","+plain, "")
	f(filtered+","+plain, plain+","+filtered, "")
	f(filtered+","+plain, plain, "")
	f(filtered+","+plain, plain+","+plain, "protection_lost GET /a")
	f(filtered, filtered+","+plain, "protection_lost GET /a")
	f(filtered, `{"url_pattern": "/a", "allow": ["content"], "encoding": "string"}`, "protection_lost GET /a")
}

func TestChangesShowNoSecrets(t *testing.T) {
	const secret = "s3cret"
	now := edited(t,
		`"https://id.test"`, `"https://id.test/`+secret+`", "issuer": "https://me:`+secret+`@id.test", "cypher_key": "`+secret+`"`,
		`"router"`, `"plugin/http-server": {"`+secret+`": "acme"}, "auth/basic": {"users": {"`+secret+`": "`+secret+`"}}, "router"`,
		`"/1"`, `"/1?key=`+secret+`"`)
	for _, g := range effective.Gateways {
		all := slices.Concat(Between(read(t, shop, g), read(t, now, g)), Between(read(t, now, g), read(t, shop, g)))
		if text, _ := json.Marshal(all); len(all) == 0 || strings.Contains(string(text), secret) {
			t.Errorf("%s: got %s; want changes without the secret", g, text)
		}
	}
}

func TestKeysOfBlocksAreNeverStructural(t *testing.T) {
	with := func(value string) *effective.File {
		return read(t, edited(t, `"router"`, `"modifier/lua-endpoint": {"backend": `+value+`}, "router"`), effective.Community)
	}
	if got, want := summary(Between(with("1"), with("2"))), "not_judged service"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestChangedReferencesAreNotJudged(t *testing.T) {
	with := func(name string) *effective.File {
		return read(t, edited(t, `"X-User"]`, `"X-User", "${env:`+name+`}"]`), effective.Binnacle)
	}
	if got, want := summary(Between(with("A"), with("B"))), "not_judged POST /a"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestTimeoutsInEffect(t *testing.T) {
	f := func(service, endpoint string, backends int, want string) {
		t.Helper()
		list := strings.Repeat(`, {"url_pattern": "/"}`, backends)[1:]
		text := fmt.Sprintf(`{"version": 3, "host": ["a"], "timeout": "1s", %s "endpoints": [{"endpoint": "/a", %s "backend": [%s]}]}`, service, endpoint, list)
		if got := read(t, text, effective.Binnacle).Endpoints[0].Timeout().Limit.String(); got != want {
			t.Errorf("%s: got %s; want %s", text, got, want)
		}
	}
	f("", "", 1, "1s")
	f("", "", 2, "850ms")
	f("", `"concurrent_calls": 2,`, 2, "750ms")
	f("", `"extra_config": {"proxy": {"strategy": "fallback"}},`, 2, "1s")
	f(`"response_header_timeout": "300ms",`, "", 2, "300ms")
	f(`"response_header_timeout": "300ms",`, `"extra_config": {"proxy": {"sequential": true}},`, 2, "600ms")
	f(`"write_timeout": "200ms",`, "", 1, "200ms")
}

// wantText checks that some change between two files has a text.
func wantText(t *testing.T, old, now, want string) {
	t.Helper()
	var texts []string
	for _, c := range Between(read(t, old, effective.Community), read(t, now, effective.Community)) {
		texts = append(texts, c.Text())
	}
	if got := strings.Join(texts, "\n"); !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant %q", got, want)
	}
}

func TestAPolicyWithoutCommonEndpoints(t *testing.T) {
	renamed := func(pairs ...string) string {
		return edited(t, append(pairs, `"/open"`, `"/v2/open"`, `"/a"`, `"/v2/a"`)...)
	}
	wantText(t, shop, renamed(`"security/cors"`, `"@was"`), "removes security/cors at the service, so")
	wantText(t, shop, renamed("a.test", "b.test"), "allow_origins of security/cors at the service, which was not judged")
}

func TestAnAddedEndpointThatIsNotServed(t *testing.T) {
	wantText(t, shop, edited(t, `"POST"`, `"HEAD"`), "adds HEAD /a, but KrakenD serves only")
}

func TestTheEndOfNoOpIsNotJudged(t *testing.T) {
	passing := read(t, edited(t, `"/open",`, `"/open", "output_encoding": "no-op",`), effective.Community)
	got := summary(Between(passing, read(t, shop, effective.Community)))
	if want := "changed GET /open; not_judged GET /open"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestLostOriginsSayWhichPagesAreLockedOut(t *testing.T) {
	open := edited(t, `"https://a.test"`, `"*"`)
	wantText(t, open, shop, "allows only https://a.test in place of every origin")
	wantText(t, open, edited(t, `"https://a.test"`, `"a", "b", "c", "d", "e"`), "only a, b, c and 2 more origins in place")
	wantText(t, open, edited(t, `"security/cors"`, `"@was"`), "to all pages of other origins")
	wantText(t, shop, edited(t, "a.test", "b.test"), "the origin https://a.test in security/cors for GET /open and POST /a, so browsers refuse the responses to its pages")
}
