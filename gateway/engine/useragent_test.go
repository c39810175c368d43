package engine

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
)

func TestUserAgent(t *testing.T) {
	var got http.Header
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got = r.Header
		w.Write([]byte("{}"))
	}))
	defer backend.Close()
	for router, want := range map[string]string{
		`{}`:                                "Binnacle Version " + binnacle.Version,
		`{"@user_agent": "shop-gateway/2"}`: "shop-gateway/2",
	} {
		raw := strings.NewReplacer("ROUTER", router, "BACKEND", backend.URL).Replace(`{"version": 3, "timeout": "1m", "extra_config": {"router": ROUTER}, "endpoints": [
			{"endpoint": "/own", "backend": [{"host": ["BACKEND"], "url_pattern": "/"}]},
			{"endpoint": "/client", "input_headers": ["User-Agent"], "backend": [{"host": ["BACKEND"], "url_pattern": "/"}]}]}`)
		_, url := serve(t, newEngine(t, []byte(raw)), ServerSettings{})
		get(t, url+"/own")
		if got.Get("User-Agent") != want {
			t.Errorf("%s: the backend sees %q; want %q", router, got.Get("User-Agent"), want)
		}
		get(t, url+"/client")
		if got.Get("User-Agent") != "Go-http-client/1.1" || got.Get("X-Forwarded-Via") != want {
			t.Errorf("%s: with the client's own the backend sees %q via %q", router, got.Get("User-Agent"), got.Get("X-Forwarded-Via"))
		}
	}
	for _, bad := range []string{`7`, `""`, `"a\nb"`} {
		faults := Check(t.Context(), []byte(`{"version": 3, "extra_config": {"router": {"@user_agent": `+bad+`}}, "endpoints": []}`))
		if len(faults) != 1 || faults[0].Path != "/extra_config/router/@user_agent" {
			t.Errorf("%s: got %v", bad, faults)
		}
	}
}
