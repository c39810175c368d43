package engine

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// limitsConf has the endpoints /a and /b with the given extra_config members.
func limitsConf(t *testing.T, service, endpoint, backend string) []byte {
	host := newBackend(t, map[string]string{"/": `{"a": 1}`}).URL
	one := func(path string) string {
		return fmt.Sprintf(`{"endpoint": %q, "extra_config": {%s}, "backend": [{"host": [%q], "url_pattern": "/", "extra_config": {%s}}]}`, path, endpoint, host, backend)
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [%s, %s]}`, service, one("/a"), one("/b"))
}

func requestAs(e *Engine, path, client string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	r.Header.Set("X-Client", client)
	e.Handler().ServeHTTP(w, r)
	return w
}

func expectLimited(t *testing.T, e *Engine, path, client string, want ...int) {
	t.Helper()
	var got []int
	for range want {
		got = append(got, requestAs(e, path, client).Code)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s for %q: got %v; want %v", path, client, got, want)
	}
}

// threeAndTwoADay allows three requests in all, and two for each client.
const threeAndTwoADay = `"max_rate": 3, "capacity": 3, "client_max_rate": 2, "client_capacity": 2, "every": "24h", "strategy": "header", "key": "X-Client"`

func redisAt(address, more string) string {
	return fmt.Sprintf(`"redis": {"connection_pools": [{"name": "r", "address": %q%s}]}`, address, more)
}

// patient keeps a busy machine from counting as a failure of Redis.
const patient = `, "@timeout": "1m"`

func TestServiceLimit(t *testing.T) {
	raw := limitsConf(t, `"qos/ratelimit/service": {`+threeAndTwoADay+`}`, "", "")
	e := newEngine(t, raw)
	expectLimited(t, e, "/none", "ann", 404, 404, 404)
	expectLimited(t, e, "/a", "ann", 200)
	expectLimited(t, e, "/b", "ann", 200, 429, 429)
	if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
		t.Fatal(err)
	}
	expectLimited(t, e, "/a", "ann", 429)
	expectLimited(t, e, "/a", "bob", 200, 503)
	expectLimited(t, e, "/__health", "bob", 200)
}

func TestRedisLimitsHoldForAGroup(t *testing.T) {
	redis := redisAt(testkit.StartRedis(t).Addr, patient)
	node := func(group string, raw []byte) *Engine {
		e := newEngine(t, raw)
		e.SetGroup(group, api.Shares{})
		return e
	}
	raw := limitsConf(t, redis, `"qos/ratelimit/router/redis": {"connection_name": "r", `+threeAndTwoADay+`}`, "")
	one, two := node("c/shop", raw), node("c/shop", raw)
	expectLimited(t, one, "/a", "", 429)
	expectLimited(t, one, "/a", "ann", 200)
	expectLimited(t, two, "/a", "ann", 200, 429)
	expectLimited(t, two, "/a", "bob", 200, 503)
	expectLimited(t, two, "/b", "ann", 200)
	expectLimited(t, node("c/other", raw), "/a", "ann", 200, 200, 429)
	expectLimited(t, node("", raw), "/a", "ann", 200, 200, 429)

	raw = limitsConf(t, strings.Replace(redis, `"name"`, `"@namespace": "both", "name"`, 1)+`, "qos/ratelimit/service/redis": {"connection_pool": "r", `+threeAndTwoADay+`}`, "", "")
	expectLimited(t, node("c/shop", raw), "/a", "ann", 200)
	expectLimited(t, node("c/other", raw), "/b", "ann", 200, 429)
}

func TestWithoutRedis(t *testing.T) {
	service := redisAt(testkit.FreeAddr(t), `, "max_retries": -1`) + `, "router": {"return_error_msg": true}`
	limit := `"qos/ratelimit/router/redis": {"connection_name": "r", "max_rate": 1, "on_failure_allow": %t}`
	open := newEngine(t, limitsConf(t, service, fmt.Sprintf(limit, true), ""))
	expectLimited(t, open, "/a", "", 200, 200, 200)
	if n := open.opts.Metrics.GetOrCreateCounter("binnacle_gateway_redis_failures_total").Get(); n != 3 {
		t.Errorf("%d failures were counted; want 3", n)
	}
	w := requestAs(newEngine(t, limitsConf(t, service, fmt.Sprintf(limit, false), "")), "/a", "")
	if w.Code != http.StatusServiceUnavailable || strings.Contains(w.Body.String(), "127.0.0.1") {
		t.Errorf("got %d %q; want 503 without the address of Redis", w.Code, w.Body)
	}
}

func TestRedisWithTLS(t *testing.T) {
	cert, key, _ := selfSigned(t)
	redis := testkit.StartRedis(t, "--port", "0", "--tls-port", "PORT", "--requirepass", "s3cret",
		"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	tls := fmt.Sprintf(`, "password": "s3cret", "tls": {"ca_certs": [%q], "client_certs": [{"certificate": %[1]q, "private_key": %q}]}`, cert, key)
	raw := limitsConf(t, redisAt(redis.Addr, patient+tls), `"qos/ratelimit/router/redis": {"connection_name": "r", `+threeAndTwoADay+`}`, "")
	e := newEngine(t, raw)
	expectLimited(t, e, "/a", "ann", 200, 200, 429)
	if err := e.ApplyWithin(t.Context(), raw, ref(2), Leave{Files: []string{cert}}); err == nil || !strings.Contains(err.Error(), "allow.files") {
		t.Errorf("with a key outside allow.files: got %v; want a refusal", err)
	}
}

func TestGroupLimits(t *testing.T) {
	const daily = `{"max_rate": 8, "capacity": 8, "every": "24h", "@scope": "group"}`
	for _, c := range []struct {
		endpoint, backend string
		number, refusal   int
	}{
		{`"qos/ratelimit/router": ` + daily, "", 0, 503},
		{"", `"qos/ratelimit/proxy": ` + daily, 1, 500},
	} {
		raw := limitsConf(t, "", c.endpoint, c.backend)
		e := newEngine(t, raw)
		a := api.LimitID{Method: "GET", Path: "/a", Backend: c.number}
		if got := e.GroupLimits(); len(got) != 2 || got[0].LimitID != a || got[0].Rate*86400 < 7.99 || got[0].Rate*86400 > 8.01 {
			t.Errorf("got the limits %+v; want 8 a day for %+v and one more", got, a)
		}
		e.SetGroup("c/shop", api.Shares{Nodes: 4, Items: []api.Share{{LimitID: a, Fraction: 0.5}}})
		expectLimited(t, e, "/a", "", 200, 200, 200, 200, c.refusal)
		expectLimited(t, e, "/b", "", 200)
		if err := e.Apply(t.Context(), raw, ref(2)); err != nil {
			t.Fatal(err)
		}
		expectLimited(t, e, "/b", "", 200, c.refusal)
		expectLimited(t, newEngine(t, raw), "/a", "", append(slices.Repeat([]int{200}, 8), c.refusal)...)
	}
}

// Gates and alerts ignore the outcome limited.
func TestRequestOverAShareIsLimited(t *testing.T) {
	const share = `{"max_rate": 1, "every": "24h", "@scope": "group"}`
	for _, raw := range [][]byte{limitsConf(t, "", `"qos/ratelimit/router": `+share, ""), limitsConf(t, "", "", `"qos/ratelimit/proxy": `+share)} {
		s := newSink(t)
		tel := newTelemetry(t, s, 1)
		e := newEngineWith(t, raw, tel)
		requestAs(e, "/a", "")
		requestAs(e, "/a", "")
		flush(t, tel)
		var got []string
		for _, p := range s.points(t, "http.server.request.duration") {
			got = append(got, attrs(p.Attributes())["error.type"])
		}
		slices.Sort(got)
		if !slices.Equal(slices.Compact(got), []string{"", binnacle.ErrorTypeLimit}) {
			t.Errorf("got the error types %q; want none and %s", got, binnacle.ErrorTypeLimit)
		}
	}
}

func TestFindingsOfRateLimits(t *testing.T) {
	f := func(service, endpoint, backend, want string) {
		t.Helper()
		faults, warnings := check(t.Context(), limitsConf(t, service, endpoint, backend))
		got := ""
		all := slices.Concat(faults, warnings)
		if len(faults) > 0 {
			got = "fault: " + all[0].Message
		} else if len(all) > 0 {
			got = "warning: " + all[0].Message
		}
		kind, text, _ := strings.Cut(want, " ")
		if !strings.HasPrefix(got, kind) || !strings.Contains(got, text) || (got == "") != (want == "") || strings.Contains(fmt.Sprint(faults), "s3cret") {
			t.Errorf("%s %s %s: got %q; want %q", service, endpoint, backend, got, want)
		}
	}
	local := func(members string) string { return `"qos/ratelimit/router": {` + members + `}` }
	f("", local(`"max_rate": 5, "@scope": "group"`), "", "")
	f("", local(`"max_rate": null`), "", "warning: max_rate is null")
	f("", local(`"client_max_rate": -1`), "", "warning: negative client_max_rate")
	f("", local(`"max_rate": "5"`), "", "fault: want a number")
	f("", local(`"max_rate": 5, "every": "100ms"`), "", "warning: counts as a second")
	f("", local(`"max_rate": 5, "@scope": ["cluster"]`), "", "warning: applies per node")
	f(trustedPeer, local(`"client_max_rate": 5, "strategy": "ip", "@scope": "group"`), "", "warning: only to max_rate")
	f("", "", `"qos/ratelimit/proxy": {"max_rate": -5}`, "warning: negative max_rate")
	f("", "", `"qos/ratelimit/proxy": {"max_rate": 5, "every": "0s", "@scope": "group"}`, "fault: not a duration")
	f(`"qos/ratelimit/service": {"max_rate": 5, "@scope": "group"}`, "", "", "warning: @scope is ignored here")
	f(`"qos/ratelimit/tiered": {}`, "", "", "fault: tier_key")

	redis := redisAt("redis", "")
	onRedis := func(members string) string {
		return `"qos/ratelimit/router/redis": {"connection_name": "r", ` + members + `}`
	}
	f(redis, onRedis(`"max_rate": 5`), "", "")
	f(`"redis": {"connection_pools": 7}`, `"qos/ratelimit/router/redis": false`, "", "warning: no rate limit uses it")
	f("", onRedis(`"max_rate": 5`), "", "fault: no pool or cluster with this name")
	f(redis, `"qos/ratelimit/router/redis": {}`, "", "fault: connection_name is missing")
	f(redis, onRedis(`"max_rate": -5`), "", "fault: must not be negative")
	f(redis, onRedis(`"max_rate": "many"`), "", "fault: want a number")
	f(redis, onRedis(`"max_rate": null`), "", "warning: max_rate is null")
	f(redis, onRedis(`"max_rate": 5, "every": "soon"`), "", "fault: want a duration with a unit")
	f(redis, onRedis(`"client_max_rate": 5`), "", "fault: needs a strategy")
	f(redisAt("redis://u:s3cret@redis", ""), onRedis(`"max_rate": 5`), "", "fault: host:port")
	f(redisAt("${env:REDIS}", `, "dial_timeout": "${env:WAIT}"`), onRedis(`"max_rate": 5`), "", "warning: resolved on each node")
}

func TestStoredRevisionWithAnUnusableRedisLimitKeepsRunning(t *testing.T) {
	e := newEngine(t, limitsConf(t, "", `"qos/ratelimit/router/redis": {"max_rate": 1}`, ""))
	expectLimited(t, e, "/a", "", 200, 200)
}
