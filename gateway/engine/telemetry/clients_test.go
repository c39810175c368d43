package telemetry

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/topclients"
)

// behindProxy returns a scope that trusts 10.0.0.0/8, and a request that came through it.
func behindProxy(count func(netip.Addr, bool)) (*Scope, *http.Request) {
	proxies := Proxies{Headers: []string{"X-Forwarded-For", "X-Real-IP"}, Trusted: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.RemoteAddr = "10.0.0.1:40000"
	r.Header.Set("X-Real-IP", "203.0.113.7")
	return &Scope{t: &Telemetry{countClient: count}, o: ScopeOptions{Proxies: proxies.canonical()}}, r
}

func TestCountClient(t *testing.T) {
	f := func(peer string, why reason.Reason, want string) {
		t.Helper()
		got := ""
		s, r := behindProxy(func(client netip.Addr, rejected bool) {
			got = client.String()
			if rejected {
				got += " rejected"
			}
		})
		var rec recorder
		r.RemoteAddr, rec.failure.Reason = peer, why
		s.countClient(&rec, r)
		if got != want {
			t.Errorf("from %s with reason %q: got %q; want %q", peer, why, got, want)
		}
	}
	f("10.0.0.1:40000", "", "203.0.113.7")
	f("[2001:db8::1]:40000", "", "2001:db8::1")
	f("10.0.0.1:40000", reason.RateLimit, "203.0.113.7 rejected")
	f("10.0.0.1:40000", reason.BackendStatus, "203.0.113.7")
	f("127.0.0.1:0", "", "")
}

func TestCountClientAllocatesNothing(t *testing.T) {
	counter, rec := topclients.NewCounter(), new(recorder)
	s, r := behindProxy(func(client netip.Addr, _ bool) { counter.AddKey("", client) })
	if n := testing.AllocsPerRun(1000, func() { s.countClient(rec, r) }); n != 0 {
		t.Errorf("got %v allocations; want 0", n)
	}
}

// BenchmarkCountClient is all that counting clients adds to a successful request.
func BenchmarkCountClient(b *testing.B) {
	counter, rec := topclients.NewCounter(), new(recorder)
	s, r := behindProxy(func(client netip.Addr, _ bool) { counter.AddKey("", client) })
	b.ReportAllocs()
	for b.Loop() {
		s.countClient(rec, r)
	}
}
