package engine

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/discovery"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
)

func TestSRVHostsSurviveASwap(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(echo))
	defer backend.Close()
	var down atomic.Bool
	e := New(Options{})
	defer e.Close(t.Context())
	_, release := module.Acquire(&e.shared.states, func() (*discovery.Subscriber, func()) {
		return &discovery.Subscriber{Scheme: "http", Log: discard, Lookup: func(context.Context, string, string, string) (string, []*net.SRV, error) {
			if down.Load() {
				return "", nil, errors.New("SERVFAIL")
			}
			return "", []*net.SRV{{Target: "127.0.0.1", Port: uint16(backend.Listener.Addr().(*net.TCPAddr).Port)}}, nil
		}}, func() {}
	}, "http://orders.invalid")
	for _, ttl := range []string{"30s", "1m"} {
		raw := `{"version": 3, "timeout": "1m", "dns_cache_ttl": "` + ttl + `", "endpoints": [
			{"endpoint": "/a", "backend": [{"sd": "dns", "host": ["orders.invalid"], "url_pattern": "/"}]}]}`
		if err := e.Apply(t.Context(), []byte(raw), ref(1)); err != nil {
			t.Fatal(err)
		}
		w := httptest.NewRecorder()
		e.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/a", nil))
		if w.Code != http.StatusOK {
			t.Errorf("with DNS down=%t: status %d; want 200", down.Load(), w.Code)
		}
		release()
		down.Store(true)
	}
}
