package notify

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestReturnsPageWithinBounds(t *testing.T) {
	withTrio(t, Settings{}, func(g *trio) {
		pause := func() {
			g.change(ends)
			g.want(4 * time.Minute)
		}
		relapse := func() {
			g.change(func(in *api.Incident) { in.Until, in.Relapsed = time.Time{}, time.Now() })
		}
		g.fire(critical)
		g.want(time.Minute, "trigger critical")
		pause()
		relapse()
		g.want(time.Minute, "/2trigger critical")

		g.leader.Store(1)
		pause()
		relapse()
		g.want(4 * time.Minute) // A short one does not page again.
		pause()
		relapse()
		g.want(4 * time.Minute)
		g.want(70*time.Second, "/3trigger critical") // It has lasted five minutes.

		g.want(30 * time.Minute)
		pause()
		relapse()
		g.want(10*time.Second, "/4trigger critical")
	})
}

func TestADiscordRelayGetsItsURLAsWritten(t *testing.T) {
	const written = "/api/webhooks/1/a"
	var paths []string
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		paths = append(paths, r.URL.Path)
		if r.URL.Path != written {
			http.NotFound(w, r)
		}
	}))
	defer relay.Close()
	n, _ := start(t, Options{Settings: Settings{Webhooks: []string{"slack=" + relay.URL + written + "/slack"}}, Dir: t.TempDir()})
	if got := n.Test(t.Context(), "ann")[0].Error; got == "" || len(paths) != 2 {
		t.Errorf("a wrong path: got %q after the requests %q; want an error after two", got, paths)
	}
	paths = nil
	n, _ = start(t, Options{Settings: Settings{Webhooks: []string{"discord=" + relay.URL + written}}, Dir: t.TempDir()})
	failures := n.Test(t.Context(), "ann")[0].Error + n.Test(t.Context(), "ann")[0].Error
	if want := []string{"/api/v10/webhooks/1/a", written, written}; failures != "" || !slices.Equal(paths, want) {
		t.Errorf("got %q after the requests %q; want %q", failures, paths, want)
	}
}
