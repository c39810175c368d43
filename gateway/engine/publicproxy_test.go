package engine

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// limitedByAddress returns an engine that lets each address have one request.
func limitedByAddress(t *testing.T, router, key string, trustsEveryPeer bool) *Engine {
	c, err := Parse(fmt.Appendf(nil, `{"version": 3, "extra_config": {"router": {%s}}, "endpoints": [{
		"endpoint": "/a", "backend": [{"host": ["http://127.0.0.1:10"], "url_pattern": "/"}],
		"extra_config": {"qos/ratelimit/router": {"client_max_rate": 1, "every": "24h", "strategy": "ip", "key": %q}}}]}`, router, key))
	if err != nil {
		t.Fatal(err)
	}
	c.TrustsEveryPeer = trustsEveryPeer
	e := newEngine(t, []byte(`{"version": 3}`))
	if err := e.ApplyConfig(t.Context(), c, ref(2), nil); err != nil {
		t.Fatal(err)
	}
	return e
}

func statusFrom(e *Engine, path, peer string, hops ...string) int {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, path, nil)
	r.RemoteAddr = peer + ":4000"
	r.Header["X-Forwarded-For"] = hops
	e.Handler().ServeHTTP(w, r)
	return w.Code
}

func TestAClientCannotChooseItsAddress(t *testing.T) {
	for _, key := range []string{"", "x-forwarded-for"} {
		// The N of hops is 1 in the first request, and 2 in the second.
		f := func(router string, trustsEveryPeer, isOneClient bool, peer string, hops ...string) {
			t.Helper()
			e := limitedByAddress(t, router, key, trustsEveryPeer)
			var status int
			for _, n := range []string{"1", "2"} {
				status = statusFrom(e, "/a", peer, strings.Split(strings.ReplaceAll(strings.Join(hops, "\n"), "N", n), "\n")...)
			}
			if isLimited := status == http.StatusTooManyRequests; isLimited != isOneClient {
				t.Errorf("{%s} with the key %q, %q from %s: got status %d; want one client: %t", router, key, hops, peer, status, isOneClient)
			}
			if got := e.TrustsEveryPeer(); got != (trustsEveryPeer && router == "") {
				t.Errorf("{%s}: trusts every peer: %t", router, got)
			}
		}
		f(``, false, true, "203.0.113.9", "198.51.100.N")
		f(``, false, true, "[2001:db8::9]", "198.51.100.N")
		f(``, false, true, "10.0.0.2", "198.51.100.N, 203.0.113.9")
		f(``, false, true, "10.0.0.2", "10.1.1.N", "203.0.113.9, 100.64.0.1")
		for _, balancer := range []string{"127.0.0.1", "10.0.0.2", "172.17.0.1", "192.168.0.2", "100.64.0.1", "169.254.1.1", "[fd00::1]", "[::1]"} {
			f(``, false, false, balancer, "198.51.100.N")
		}
		f(`"trusted_proxies": ["203.0.113.0/24"]`, false, false, "203.0.113.9", "198.51.100.N")
		f(`"trusted_proxies": ["203.0.113.0/24"]`, false, true, "10.0.0.2", "198.51.100.N")
		f(``, true, false, "203.0.113.9", "198.51.100.N")
	}
}

func TestAGatewayNoticesAPublicProxy(t *testing.T) {
	f := func(router, want, peer string, hops ...string) {
		t.Helper()
		e := limitedByAddress(t, router, "", false)
		for i := range proxyWindow {
			statusFrom(e, "/__health", "10.0.0.2")
			statusFrom(e, "/__health", "10.0.0.3")
			if i%3 == 0 {
				statusFrom(e, "/nowhere", "198.51.100.7")
			} else {
				statusFrom(e, "/nowhere", peer, hops...)
			}
		}
		got := e.UnlistedProxy()
		if want == "" && got != "" || want != "" && !(strings.Contains(got, want) && strings.Contains(got, "trusted_proxies")) {
			t.Errorf("{%s}, %q from %s: got %q; want a warning of %q", router, hops, peer, got, want)
		}
	}
	f(``, "203.0.113.9", "203.0.113.9", "198.51.100.1")
	f(``, "203.0.113.9", "10.0.0.2", "198.51.100.1", "203.0.113.9:443")
	f(``, "", "10.0.0.2", "198.51.100.1, 10.0.0.3")
	f(``, "", "203.0.113.9")
	f(`"trusted_proxies": ["203.0.113.9"]`, "", "203.0.113.9", "198.51.100.1")
}

func TestTheWarningOfAProxyEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watch := proxyWatch{log: testkit.Log(t)}
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		for _, hops := range [][]string{{"198.51.100.1"}, nil} {
			r.Header["X-Forwarded-For"] = hops
			for range proxyWindow {
				watch.count(r)
			}
			if isWarned := watch.finding != ""; isWarned != (hops != nil) {
				t.Errorf("with %q: got the finding %q", hops, watch.finding)
			}
			time.Sleep(minProxyWindow)
		}
	})
}
