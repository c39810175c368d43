package engine

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/logs"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// processors declares the quotas q and other. Their periods are years, so that no test sees a refill.
func processors(address, more string) string {
	rules := `"connection_name": "r", "rules": [{"name": "none", "limits": [{"amount": 0, "unit": "day"}]},
		{"name": "small", "limits": [{"amount": 3, "unit": "year"}]}, {"name": "large", "limits": [{"amount": 1000, "unit": "month"}, {"amount": 100, "unit": "year"}]}]` + more
	return redisAt(address, patient+`, "max_retries": -1`) + `, "governance/processors": {"quotas": [{"name": "q", ` + rules + `}, {"name": "other", ` + rules + `}]}`
}

// charged attaches one rule of a quota to each X-Client.
func charged(quota, rule, more string) string {
	return fmt.Sprintf(`"governance/quota": {"quota_name": %q, "tier_key": "X-Plan", "tiers": [{"tier_value_as": "*", "rule_name": %q, "key": "X-Client"}]%s}`, quota, rule, more)
}

// used returns what an engine says of a consumer, such as "q/*/year 2 of 3".
func used(t *testing.T, e *Engine, o api.QuotaOrder) string {
	t.Helper()
	result := e.Quotas(o)
	if result.Error != "" {
		t.Fatal(result.Error)
	}
	var lines []string
	for _, w := range result.Items {
		lines = append(lines, fmt.Sprintf("%s/%s/%s %d of %d", w.Quota, w.Tier, w.Unit, w.Used, w.Amount))
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

func wantUsed(t *testing.T, e *Engine, consumer, want string) {
	t.Helper()
	if got := used(t, e, api.QuotaOrder{QuotaFilter: api.QuotaFilter{Consumer: consumer}}); got != want {
		t.Errorf("%s has used %q; want %q", consumer, got, want)
	}
}

func TestTiersAndQuotasAreExact(t *testing.T) {
	redis := processors(testkit.StartRedis(t).Addr, "") + ","
	onRedis := func(n int) string {
		return fmt.Sprintf(`"ratelimit_redis": {"connection_name": "r", "client_max_rate": %d, "client_capacity": %[1]d, "every": "8760h", "strategy": "consumer"}`, n)
	}
	for name, block := range map[string]string{
		"tiers": `"qos/ratelimit/tiered": {"tier_key": "x-plan", "tiers": [{"tier_value": "gold", ` + onRedis(100) + `}, {"tier_value_as": "*", ` + onRedis(3) + `}]},`,
		"quota": `"governance/quota": {"quota_name": "q", "tier_key": "x-plan", "tiers": [{"tier_value": "value.matches('^go')", "tier_value_as": "policy", "rule_name": "large", "strategy": "consumer"},
			{"tier_value_as": "*", "rule_name": "small", "strategy": "consumer"}]},`,
	} {
		raw := withCallers(t, redis+block, "")
		nodes := []*Engine{newEngine(t, raw), newEngine(t, raw), newEngine(t, raw)}
		var mu sync.Mutex
		var wg sync.WaitGroup
		got := map[string]int{}
		for i := range 24 {
			wg.Go(func() {
				for j := range 25 {
					key, plan := []string{"k1", "Bearer k2", "k3"}[j%3], []string{"gold", "gold", fmt.Sprint("made-up-", j)}[j%3]
					status := callEngine(nodes[i%3], "GET", "/key", "", "Authorization", key, "X-Plan", plan).Code
					mu.Lock()
					got[fmt.Sprint(plan[:4], " ", status)]++
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		if want := "map[gold 200:100 gold 429:308 made 200:3 made 429:189]"; fmt.Sprint(got) != want {
			t.Errorf("%s: got %v; want %s", name, got, want)
		}
	}
}

func TestLocalTiers(t *testing.T) {
	e := newEngine(t, limitsConf(t, "", `"qos/ratelimit/tiered": {"tier_key": "X-Client", "tiers": [{"tier_value": "ann", "ratelimit": {`+threeAndTwoADay+`}},
		{"tier_value": "value.startsWith('b')", "tier_value_as": "policy", "ratelimit": {`+threeAndTwoADay+`}}]}`, ""))
	expectLimited(t, e, "/a", "ann", 200, 200, 429)
	expectLimited(t, e, "/b", "ann", 200)
	expectLimited(t, e, "/a", "bob", 200, 200, 429)
	expectLimited(t, e, "/a", "bea", 200, 503)
	expectLimited(t, e, "/a", "Ann", 200, 200, 200, 200)
}

func TestQuota(t *testing.T) {
	redis := testkit.StartRedis(t)
	declared := processors(redis.Addr, "")
	e := newEngine(t, limitsConf(t, declared, charged("q", "large", ""), ""))
	if got, want := fmt.Sprint(requestAs(e, "/a", "ann").Header()["X-Quota-Remaining"], requestAs(e, "/b", "ann").Header()["X-Quota-Limit"]),
		`["month";n=999 "year";n=99] ["month";n=1000 "year";n=100]`; got != want {
		t.Errorf("got the headers %s; want %s", got, want)
	}
	expectLimited(t, e, "/a", "", 400)

	swapTo(t, e, limitsConf(t, declared, charged("q", "small", ""), ""))
	expectLimited(t, e, "/a", "ann", 200, 429)
	w, now := requestAs(e, "/a", "ann"), time.Now().UTC()
	wait, _ := strconv.Atoi(w.Header().Get("Retry-After"))
	if off := now.Add(time.Duration(wait) * time.Second).Sub(time.Date(now.Year()+1, 1, 1, 0, 0, 0, 0, time.UTC)); off < 0 || off > time.Minute || w.Body.Len() > 0 {
		t.Errorf("got %v and %q; want Retry-After until the new year, and no body", w.Header(), w.Body)
	}
	wantUsed(t, e, "ann", "q/*/year 3 of 3")
	wantUsed(t, e, "bob", "")
	used(t, e, api.QuotaOrder{QuotaFilter: api.QuotaFilter{Consumer: "ann"}, Reset: true})
	expectLimited(t, e, "/a", "ann", 200, 200, 200, 429)

	unmatched := `"governance/quota": {"quota_name": "q", "tier_key": "X-Client", "on_unmatched_tier_allow": %t, "tiers": [{"tier_value": "x", "rule_name": "none", "strategy": "ip"}]}`
	for allow, want := range map[bool]int{false: 400, true: 200} {
		swapTo(t, e, limitsConf(t, declared, fmt.Sprintf(unmatched, allow), ""))
		expectLimited(t, e, "/a", "ann", want)
		expectLimited(t, e, "/a", "x", 429)
	}

	redis.Kill()
	for more, want := range map[string]int{"": 500, `, "on_failure_allow": true`: 200} {
		swapTo(t, e, limitsConf(t, processors(redis.Addr, more), charged("q", "small", ""), ""))
		expectLimited(t, e, "/a", "ann", want)
	}
}

func TestRejectedRequestsAreFree(t *testing.T) {
	declared, once := processors(testkit.StartRedis(t).Addr, ""), `{"max_rate": 1, "capacity": 1, "every": "24h"}`
	for client, c := range map[string]struct {
		endpoint, backend string
		want              []int
		used              string
	}{
		"limit":            {`"qos/ratelimit/router": ` + once, "", []int{200, 503, 503}, "q/*/year 1 of 3"},
		"backend's limit":  {"", `"qos/ratelimit/proxy": ` + once + "," + charged("other", "small", ""), []int{200, 500, 500, 500}, "other/*/year 1 of 3, q/*/year 1 of 3"},
		"condition":        {`"validation/cel": [{"check_expr": "req_method == 'PUT'"}]`, "", []int{500, 500, 500, 500}, "q/*/year 0 of 3"},
		"backend's quota":  {"", charged("other", "none", ""), []int{429, 429}, "q/*/year 0 of 3"},
		"service's quota":  {charged("other", "large", ""), "", []int{200, 200, 200, 429, 429}, "other/*/month 3 of 1000, other/*/year 3 of 100, q/*/year 3 of 3"},
		"endpoint's quota": {charged("other", "none", ""), "", []int{429}, ""},
	} {
		e := newEngine(t, limitsConf(t, declared+","+charged("q", "small", ""), c.endpoint, c.backend))
		expectLimited(t, e, "/__health", client, 200)
		expectLimited(t, e, "/none", client, 404)
		expectLimited(t, e, "/a", client, c.want...)
		if h := requestAs(e, "/a", client).Result().Header; h["X-Quota-Remaining"] != nil {
			t.Errorf("%s: a rejection has the headers %v", client, h)
		}
		wantUsed(t, e, client, c.used)
	}
}

func TestReasonsOfQuotas(t *testing.T) {
	for address, want := range map[string]string{testkit.StartRedis(t).Addr: "429 quota_exceeded ", testkit.FreeAddr(t): "500 redis_unavailable "} {
		for _, at := range [][2]string{{charged("q", "none", ""), ""}, {"", charged("q", "none", "")}} {
			var out testkit.Buffer
			e := New(Options{AccessLog: &out})
			t.Cleanup(func() { e.Close(t.Context()) })
			swapTo(t, e, limitsConf(t, processors(address, "")+`, "telemetry/logging": {"level": "ERROR", "access_log_format": "json"}`, at[0], at[1]))
			requestAs(e, "/a", "ann")
			var line logs.AccessLine
			if err := json.Unmarshal([]byte(out.String()), &line); err != nil || fmt.Sprintf("%d %s %s", line.Status, line.Reason, line.Backend) != want {
				t.Errorf("got %s; want %q, and no backend to blame", &out, want)
			}
		}
	}
}

// A token without the claim must not leave the client's own header in place.
func TestClientCannotChooseAPropagatedTier(t *testing.T) {
	for _, arrays := range []bool{false, true} {
		tiered := `"qos/ratelimit/tiered": {"tier_key": "X-Plan", "tiers": [{"tier_value": "gold"}, {"tier_value_as": "*", "ratelimit": {"max_rate": 1, "every": "24h"}}]},`
		e := newEngine(t, bytes.ReplaceAll(withCallers(t, "", tiered), []byte(`"issuer"`),
			fmt.Appendf(nil, `"propagate_claims": [["plan", "x-plan"]], "propagate_claims_preserve_array": %t, "issuer"`, arrays)))
		var got []int
		for _, token := range []string{bearer(t), bearer(t), bearer(t, "plan", []string{}), bearer(t, "plan", "gold")} {
			got = append(got, callEngine(e, "GET", "/token", "", "Authorization", token, "X-Plan", "gold").Code)
		}
		if want := []int{200, 503, 503, 200}; !slices.Equal(got, want) {
			t.Errorf("with arrays %t: got %v; want %v", arrays, got, want)
		}
	}
}

func TestWeights(t *testing.T) {
	declared := processors(testkit.StartRedis(t).Addr, "")
	host := serverFor(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Cost", r.URL.Path[1:])
		fmt.Fprintf(w, `{"usage": {"tokens": %s}}`, r.URL.Path[1:])
	})
	body, header := charged("q", "small", `, "weight_key": "usage.tokens"`), charged("q", "small", `, "weight_key": "x-cost", "weight_strategy": "header"`)
	for client, c := range map[string][3]string{"endpoint": {"json", body, ""}, "backend": {"json", "", body}, "header": {"no-op", header, ""}} {
		e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [{"endpoint": "/{n}", "output_encoding": %q, "extra_config": {%s},
			"backend": [{"host": [%q], "url_pattern": "/{n}", "extra_config": {%s}}]}]}`, declared, c[0], c[1], host, c[2]))
		expectLimited(t, e, "/0", client, 200, 200, 200, 200)
		expectLimited(t, e, "/-5", client, 200)
		expectLimited(t, e, "/6.5", client, 200, 429)
		wantUsed(t, e, client, "q/*/year 8 of 3")
	}
}

// An operator finds by a consumer's name what was counted by its credentials, or under its pseudonym.
func TestQuotasOfAConsumer(t *testing.T) {
	for _, c := range [][2]string{{"true", "header"}, {`{"pseudonym_key": "0123456789abcdef"}`, "consumer"}} {
		service := fmt.Sprintf(`%s, "@consumer": %s, "governance/quota": {"quota_name": "q", "tier_key": "X-Plan",
			"tiers": [{"tier_value_as": "*", "rule_name": "small", "strategy": %q, "key": "Authorization"}]},`, processors(testkit.StartRedis(t).Addr, ""), c[0], c[1])
		e := newEngine(t, withCallers(t, service, ""))
		e.shared.credentials.Update([]api.Credential{{Kind: api.CredentialKey, Value: credentials.Digest("issued"), Key: &api.KeyDetails{Name: "initech"}}})
		for _, key := range []string{"k1", "bearer k1", "issued", "wrong"} {
			callEngine(e, "GET", "/key", "", "Authorization", key)
		}
		callEngine(e, "GET", "/basic", "", "Authorization", basic("ada:pw"))
		wantUsed(t, e, "acme", "q/*/year 2 of 3")
		wantUsed(t, e, "initech", "q/*/year 1 of 3")
		wantUsed(t, e, "ada", "q/*/year 1 of 3")
		wantUsed(t, e, "globex", "")
	}
}

func TestFindingsOfTiersAndQuotas(t *testing.T) {
	declared := processors("redis", "")
	f := func(service, endpoint, want string) {
		t.Helper()
		faults, warnings := check(t.Context(), limitsConf(t, service, endpoint, ""))
		got := ""
		if len(faults) > 0 {
			got = "fault " + faults[0].Path
		} else if len(warnings) > 0 {
			got = "warning " + warnings[0].Path
		}
		if kind, key, _ := strings.Cut(want, " "); !strings.HasPrefix(got, kind) || !strings.HasSuffix(got, key) || (got == "") != (want == "") {
			t.Errorf("%s: got %q; want %q", endpoint, got, want)
		}
	}
	const keys, protected = `, "auth/api-keys": {"propagate_role": "X-Plan"}`, `, "auth/api-keys": {"roles": ["gold"]}`
	tiered := `"qos/ratelimit/tiered": {"tier_key": "x-plan", "tiers": [{"tier_value": "gold", "ratelimit_redis": {"connection_name": "r", "client_max_rate": 1, "strategy": "ip", "@ipv6_prefix": 64}}]}`
	quota := `"governance/quota": {"quota_name": "q", "tier_key": "x-plan", "tiers": [{"tier_value": "gold", "rule_name": "small", "strategy": "consumer"}]}`
	for _, block := range []string{tiered, quota} {
		f(declared+","+trustedPeer, block, "warning /tier_key")
		f(declared+","+trustedPeer+","+block, "", "warning /tier_key")
		f(declared+","+trustedPeer+keys, block+protected, "")
		f(declared, strings.Replace(block, `"gold"`, `"value ==", "tier_value_as": "policy"`, 1), "fault /tier_value")
		f(declared, strings.Replace(block, `"gold"`, `"gold", "tier_value_as": "regex"`, 1), "fault /tier_value_as")
	}
	f("", tiered, "fault /connection_name")
	f(declared+`, "@consumer": false`, quota, "fault /strategy")
	f(declared, charged("q", "small", ""), "warning /key")
	f(declared, charged("lost", "small", ""), "fault /quota_name")
	f(declared, charged("q", "lost", ""), "fault /rule_name")
	f(strings.Replace(declared, `"day"`, `"days"`, 1), quota, "fault /unit")
	f(strings.Replace(declared, `"amount": 0,`, "", 1), quota, "fault /amount")
}

func TestPreviewIsFree(t *testing.T) {
	declared := strings.Replace(processors(testkit.StartRedis(t).Addr, ""), `"amount": 3,`, `"amount": 1000000,`, 1)
	quota := strings.Replace(charged("q", "small", ""), "X-Client", "X-Tenant", 1)
	raw := limitsConf(t, declared, quota, "")
	e := newEngine(t, raw)
	_, sent := runPreview(t, e, string(raw), strings.Replace(string(raw), `"1m"`, `"2m"`, 1), "GET /a", true)
	wantUsed(t, e, "secret", fmt.Sprintf("q/*/year %d of 1000000", sent))
}

func TestQuotasOnEachKindOfRoute(t *testing.T) {
	declared, host := processors(testkit.StartRedis(t).Addr, ""), serverFor(t, accounts)
	for _, kind := range routeKinds {
		e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s}, "endpoints": [{"endpoint": %q, %s, "extra_config": {%s %s},
			"backend": [{"host": [%q], "url_pattern": %q, "extra_config": {%s}}]}]}`,
			declared, kind.endpoint, kind.keys, charged("q", "small", ""), kind.block, host, kind.pattern, charged("other", "small", "")))
		if kind.block == "" {
			expectLimited(t, e, "/account/7", kind.name, 200)
		} else {
			_, url := serve(t, e, ServerSettings{})
			c, _, err := websocket.DefaultDialer.Dial("ws"+url[4:]+"/account/7", http.Header{"X-Client": {kind.name}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
		}
		wantUsed(t, e, kind.name, "other/*/year 1 of 3, q/*/year 1 of 3")
	}
}
