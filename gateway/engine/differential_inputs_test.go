//go:build e2e && !race

package engine

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// This file generates the endpoints and the requests of TestCallsAreThoseOfTheLastRelease.

// These placeholders get the generated value. All others get a plain one.
const (
	variedParameter = "{v}"
	variedClaim     = "{JWT.v}"
	variedField     = "{resp0_v}"
)

var (
	// In these templates, $V is the varied placeholder and $P a plain one.
	variedPaths   = []string{"/a/$V", "/a/$V/b", "/a/$P/$V", "/a/$V/$P", "/a/x-$V.json", "/a$V", "/$V", "/a%2Fb/$V"}
	plainPaths    = []string{"/a", "/a/", "/a/$P", "/a//b"}
	variedQueries = []string{"?owner=$V", "?k=1&owner=$V&z", "?owner=x:$V", "?$V", "?owner=$P&$V", "?owner=$P&$V=1", "?f[owner]=$V&"}
	plainQueries  = []string{"", "", "?", "?k=1", "?owner=$P", "#top"}

	generatedTexts = []string{
		"", "7", "ann", "ann@b.test", "a b", "a+b", "é", "a|b", "a,b", "a;b", "a:b", "a&b=c", "owner=u2", "owner", "k=2",
		"a/b", "/", " ", "/p?n=2", "a?b", "a#b", "a%20b", "a%2Fb", "100%", ".", "..", "a/../b", "<nil>", "null",
	}
	// generatedJSON has the values that are no text. The empty one stands for a missing value.
	generatedJSON = []string{"", "null", "0", "-3", "1.5", "20240017", "1234567890123456789", "true", "[]", `[1,"b"]`, "[null]", `[{"id":3}]`, "{}", `{"id":3}`}

	clientQueries = []string{"", "", "", "page=2", "k=9", "owners=a&f[state]=b", "owner=u2", "OWNER=u2&page=2", "owner[]=u2", "%6Fwner=u2", "f.owner=u2", "owner=u1", "z=a%20b&wsdl"}
	// unparsedPairs are those that package url drops. Their names sort last.
	unparsedPairs = []string{"zz=1;2", "zz=100%", "zz=%zz", "zz=a;owner=u2", "zz=I($a=b;$c=2)"}
	clientHeaders = []string{"X-Other", "X-Other", "X-Other", "X-Uid", "X_Uid", "x.uid"}

	restSegments   = []string{"team", "team", "team", "%74eam", "payroll", "admin", "%61dmin", "ann%40b"}
	restSeparators = []string{"/", "/", "/", "%2F", "%2f", "//", "/./"}
)

// pathChecks has the blocks of an endpoint and of its backend. Each check allows only the project team.
var pathChecks = map[string][2]string{
	"none":       {},
	"authorizer": {`"auth/forward": {"url": "$HOST/ask"}`, ""},
	"condition":  {`"validation/cel": [{"check_expr": "req_path.split('/')[2] == 'team'"}]`, ""},
	"script":     {`"modifier/lua-proxy": {"allow_open_libs": true, "pre": "if not request.load():path():find('^/%w+/team/') then custom_error('', 403) end"}`, ""},
	"prefix":     {"", `"modifier/lua-backend": {"pre": "local r = request.load(); r:url('$HOST/v2' .. r:path())"}`},
}

// A generatedRequest is a request, with what a failure shows of its endpoint.
type generatedRequest struct {
	endpoint, pattern string
	varied, value     string // the placeholder, and its value as JSON
	query, header     string // what the client adds
	check, rest       string // of a wildcard
	unparsed          string // one of unparsedPairs, which follows query
	optional          bool   // the endpoint lists the varied claim in @optional
	body              string // of an error
	literal           string // which a script compares with the header X-Body
}

func pickOne[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

// generatePattern returns an endpoint with placeholders, and requests for it.
func generatePattern(random *rand.Rand, path string) (endpoint string, requests []generatedRequest) {
	const requestsPerEndpoint = 10
	pattern := pickOne(random, variedPaths) + pickOne(random, plainQueries)
	if random.IntN(2) == 0 {
		pattern = pickOne(random, plainPaths) + pickOne(random, variedQueries)
	}
	varied := pickOne(random, []string{variedParameter, variedClaim, variedField})
	pattern = strings.NewReplacer("$V", varied, "$P", pickOne(random, []string{"{p}", "{JWT.sub}", "{resp0_id}"})).Replace(pattern)

	var sequence, first string // an endpoint without them takes the fast path
	if strings.Contains(pattern, "{resp0_") {
		sequence, first = `"proxy": {"sequential": true},`, `{"url_pattern": "/first"},`
	}
	optional := varied == variedClaim && random.IntN(2) == 0
	if optional {
		sequence += `"@optional": ["JWT.v"],`
	}
	endpoint = fmt.Sprintf(`{"endpoint": "%s/{v}/{p}", "input_headers": ["*"], "input_query_strings": ["*"], "backend": [%s {"url_pattern": %q}], "extra_config": {%s
		"auth/validator": {"alg": "HS256", "disable_jwk_security": true, "cache": true, "jwk_url": "$HOST/jwks", "propagate_claims": [["sub", "X-Uid"]]}}}`,
		path, first, pattern, sequence)

	for range requestsPerEndpoint {
		r := generatedRequest{endpoint: path, pattern: pattern, varied: varied, query: pickOne(random, clientQueries), header: pickOne(random, clientHeaders)}
		r.value = fmt.Sprintf("%q", pickOne(random, generatedTexts))
		if varied != variedParameter && random.IntN(3) == 0 {
			r.value = pickOne(random, generatedJSON)
		}
		r.optional = optional
		if optional && random.IntN(4) == 0 {
			r.value = `""`
		}
		if random.IntN(5) == 0 {
			r.unparsed = pickOne(random, unparsedPairs)
		}
		requests = append(requests, r)
	}
	return endpoint, requests
}

// generateWildcard returns a wildcard behind one of pathChecks, and requests for it.
func generateWildcard(random *rand.Rand, check string) (endpoint string, requests []generatedRequest) {
	const requestsPerEndpoint = 60
	endpoint = fmt.Sprintf(`{"endpoint": "/%s/*", "input_query_strings": ["*"], "extra_config": {%s}, "backend": [{"url_pattern": "/of-%[1]s", "extra_config": {%[3]s}}]}`,
		check, pathChecks[check][0], pathChecks[check][1])
	for range requestsPerEndpoint {
		rest := "/" + pickOne(random, restSegments) + pickOne(random, restSeparators) + pickOne(random, restSegments) + "/issues"
		r := generatedRequest{endpoint: "/" + check, check: check, rest: rest, header: "X-Other"}
		if check != "prefix" { // that script replaces the query
			r.query, r.unparsed = pickOne(random, clientQueries), pickOne(random, unparsedPairs)
		}
		requests = append(requests, r)
	}
	return endpoint, requests
}

const vendorKey = "vendor-7f3a91c2"

var (
	referenceValues = map[string]string{"SHOP_KEY": vendorKey, "SHOP_AUDIENCE": "payments", "SHOP_ORIGIN": "https://shop.test", "SHOP_ACCOUNT": "40012345"}
	failingPatterns = []string{"/failing", "/failing?appid=${env:SHOP_KEY}", "/failing?of=${env:SHOP_AUDIENCE}&n=${env:SHOP_ACCOUNT}"}
	errorSettings   = []string{
		`"backend/http": {"return_error_code": true}`,
		`"backend/http": {"return_error_details": "a"}`,
		`"modifier/lua-backend": {"pre": "custom_error(request.load():headers('X-Body'), 402)"}`,
	}
	errorValues    = []string{`"payments_disabled"`, `"payments"`, `"https://shop.test/billing"`, "9400123457", "40012345", `"no key \"` + vendorKey + `\""`, "true"}
	scriptLiterals = []string{"{{token}}", "${TOKEN}", "$TOKEN", "Bearer $(token)", "undefined"}
)

// generateErrors returns the endpoint with the ith pair of a setting and a pattern, and requests
// that choose its error body.
func generateErrors(random *rand.Rand, i int) (endpoint string, requests []generatedRequest) {
	const requestsPerEndpoint = 10
	path, pattern := fmt.Sprint("/f", i), failingPatterns[i/len(errorSettings)]
	endpoint = fmt.Sprintf(`{"endpoint": "%s/{v}/{p}", "input_headers": ["*"], "backend": [{"url_pattern": %q, "extra_config": {%s}}]}`,
		path, pattern, errorSettings[i%len(errorSettings)])
	for range requestsPerEndpoint {
		body := fmt.Sprintf(`{"a": %s, "b": [%s]}`, pickOne(random, errorValues), pickOne(random, errorValues))
		requests = append(requests, generatedRequest{endpoint: path, pattern: pattern, body: body, header: "X-Other"})
	}
	return endpoint, requests
}

// generateScript returns an endpoint whose script refuses a literal and empties the parameter all,
// and requests for it.
func generateScript(random *rand.Rand, path, literal string) (endpoint string, requests []generatedRequest) {
	const code = `local r = request.load(); if r:headers('X-Body') == '%s' then custom_error('unset', 403) end; if r:params('V') == 'all' then r:params('V', '') end`
	pattern := pickOne(random, []string{"/s/{v}", "/s?x={v}"})
	endpoint = fmt.Sprintf(`{"endpoint": "%s/{v}/{p}", "input_headers": ["*"], "backend": [{"url_pattern": %q}], "extra_config": {"modifier/lua-proxy": {"pre": "`+code+`"}}}`,
		path, pattern, literal)
	for _, value := range []string{`"all"`, `"7"`, `""`} {
		for _, sent := range []string{literal, "other"} {
			requests = append(requests, generatedRequest{endpoint: path, pattern: pattern, varied: variedParameter, value: value, literal: literal, body: sent, header: "X-Other"})
		}
	}
	return endpoint, requests
}

// text returns the value if it is a text.
func (g generatedRequest) text() (text string) {
	_ = json.Unmarshal([]byte(g.value), &text)
	return text
}

func (g generatedRequest) to(t *testing.T, base string) *http.Request {
	claims, fields, path := jsonObject{"sub": "u1"}, jsonObject{"id": 5}, "/plain/p"
	switch {
	case g.rest != "":
		path = g.rest
	case g.value == "":
	case g.varied == variedClaim:
		claims["v"] = json.RawMessage(g.value)
	case g.varied == variedField:
		fields["v"] = json.RawMessage(g.value)
	default:
		path = "/" + url.PathEscape(g.text()) + "/p"
	}
	r, err := http.NewRequest(http.MethodGet, base+g.endpoint+path+"?"+strings.Trim(g.query+"&"+g.unparsed, "&"), nil)
	if err != nil {
		t.Fatal(err)
	}
	first, _ := json.Marshal(fields)
	r.Header.Set("X-First", string(first))
	r.Header.Set("Authorization", "Bearer "+tokenWith(t, "corpus", string(corpusKey), claims))
	r.Header.Set("X-Body", g.body)
	r.Header.Set(g.header, "u2")
	return r
}
