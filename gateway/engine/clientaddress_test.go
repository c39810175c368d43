package engine

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// trustedPeer trusts the address that httptest gives its requests.
const trustedPeer = `"router": {"trusted_proxies": ["192.0.2.0/24"]}`

func requestFrom(e *Engine, hops string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/a", nil)
	r.Header.Set("X-Forwarded-For", hops)
	e.Handler().ServeHTTP(w, r)
	return w
}

func TestBackendsSeeTheClientWithoutItsPort(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("X-Forwarded-For")) }))
	defer backend.Close()
	f := func(service, hops, want string) {
		t.Helper()
		e := newEngine(t, fmt.Appendf(nil, `{"version": 3, "timeout": "1m", "extra_config": {%s},
			"endpoints": [{"endpoint": "/a", "output_encoding": "no-op", "backend": [{"host": [%q], "url_pattern": "/"}]}]}`, service, backend.URL))
		if got := requestFrom(e, hops).Body.String(); got != want {
			t.Errorf("%q with {%s}: the backend sees %q; want %q", hops, service, got, want)
		}
	}
	f(trustedPeer, "203.0.113.7:51234", "203.0.113.7")
	f(trustedPeer, "198.51.100.1, 203.0.113.7:51234,192.0.2.9:80", "203.0.113.7")
	f(trustedPeer, "[2001:db8::7]:443", "2001:db8::7")
	f(trustedPeer, "[2001:db8::7], 192.0.2.9", "2001:db8::7")
	f(trustedPeer, "2001:db8::7:443", "2001:db8::7:443")
	f(trustedPeer, "example.com:80", "192.0.2.1")
	f(``, "203.0.113.7:51234", "192.0.2.1")
	f(`"router": {"trusted_proxies": ["10.0.0.0/8"]}`, "203.0.113.7:51234", "192.0.2.1")
	f(`"router": {"forwarded_by_client_ip": false}`, "203.0.113.7:51234", "192.0.2.1")
}

func FuzzWithoutPorts(f *testing.F) {
	f.Add("203.0.113.7:51234, [::1]:80,[::ffff:1.2.3.4], unknown,")
	f.Fuzz(func(t *testing.T, hops string) {
		if got := withoutPorts(hops); strings.Count(got, ",") != strings.Count(hops, ",") {
			t.Errorf("withoutPorts(%q) = %q, which has another number of hops", hops, got)
		}
	})
}

func TestLimitsByAddress(t *testing.T) {
	const once = `"client_max_rate": 1, "every": "24h", "strategy": "ip"`
	clients := []string{
		"203.0.113.7:1", "203.0.113.7:2", "203.0.113.8:1", "[2001:db8::1]:1", "2001:db8::1", "2001:db8::2", "2001:db8:0:1::1", "::ffff:198.51.100.1", "::ffff:198.51.100.2",
	}
	each, byPrefix := []int{200, 429, 200, 200, 429, 200, 200, 200, 200}, []int{200, 429, 200, 200, 429, 429, 200, 200, 200}
	for more, want := range map[string][]int{
		``: each, `, "key": "X-Forwarded-For"`: each, `, "@ipv6_prefix": 64`: byPrefix, `, "@ipv6_prefix": 64, "key": "X-Forwarded-For"`: byPrefix,
	} {
		f := func(t *testing.T, service, endpoint string) {
			e := newEngine(t, limitsConf(t, trustedPeer+service, endpoint, ""))
			var got []int
			for _, client := range clients {
				got = append(got, requestFrom(e, client).Code)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %v; want %v", got, want)
			}
		}
		t.Run("endpoint"+more, func(t *testing.T) { f(t, "", `"qos/ratelimit/router": {`+once+more+`}`) })
		t.Run("service"+more, func(t *testing.T) { f(t, `, "qos/ratelimit/service": {`+once+more+`}`, "") })
		t.Run("redis"+more, func(t *testing.T) {
			f(t, ", "+redisAt(testkit.StartRedis(t).Addr, patient), `"qos/ratelimit/router/redis": {"connection_name": "r", `+once+more+`}`)
		})
	}
}

func TestFindingsOnLimitsByAddress(t *testing.T) {
	f := func(service, limit string, wantFaults, wantAdvice int) {
		t.Helper()
		faults, warnings := check(t.Context(), limitsConf(t, service, `"qos/ratelimit/router": {"client_max_rate": 1, `+limit+`}`, ""))
		if len(faults) != wantFaults || len(warnings) != wantAdvice || slices.ContainsFunc(warnings, func(w api.Fault) bool { return w.Stage != krakendfile.StageAdvice }) {
			t.Errorf("%s with {%s}: got faults %v and warnings %v; want %d faults and %d pieces of advice", limit, service, faults, warnings, wantFaults, wantAdvice)
		}
	}
	f(``, `"strategy": "ip"`, 0, 1)
	f(trustedPeer, `"strategy": "ip", "key": "X-Real-Ip"`, 0, 2) // one for each endpoint
	f(trustedPeer, `"strategy": "ip", "@ipv6_prefix": 56`, 0, 0)
	f(`"router": {"forwarded_by_client_ip": false}`, `"strategy": "ip"`, 0, 0)
	f(trustedPeer, `"strategy": "ip", "@ipv6_prefix": "/64"`, 2, 0) // one for each endpoint
	f(trustedPeer, `"strategy": "ip", "@ipv6_prefix": 129`, 2, 0)
	f(``, `"strategy": "header", "key": "X-Client", "@ipv6_prefix": 64`, 2, 0)
}
