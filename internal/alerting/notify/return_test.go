package notify

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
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

func TestALockScreenShowsWhatMatters(t *testing.T) {
	const sentence = "All requests to GET /a and GET /a/b in service shop (staging) have failed since 10:00 UTC: timeout."
	m := message{services: func() services.Directory {
		return services.Directory{{Service: "shop", Environment: "staging", Group: "test"}, {Service: "shop", Environment: "production"}}
	}}
	e := entry{Alert: critical, endpointCount: 2, Incident: api.Incident{Requests: 23}}
	e.endpoints = []api.IncidentEndpoint{{Method: "GET", Route: "/a/b"}, {Method: "GET", Route: "/a"}, {Method: "GET", Route: "/"}}
	e.annotate("summary", sentence)
	warned := e
	warned.told = told{Requests: 5, Endpoints: 1}
	burning := e
	burning.Incident.CriticalBecause = "the objective burns"
	burning.annotate("summary", sentence+" "+burning.Incident.WhyCritical())

	const harm, routes = "All requests to 2 endpoints have failed since 10:00 UTC: timeout.", " The endpoints are GET /a and GET /a/b."
	for want, n := range map[string]notice{
		harm + " Affected so far: 23 requests." + routes:                                              {e, stepStart},
		"Escalated from 5 to 23 affected requests, and from 1 to 2 endpoints. " + harm + routes:       {warned, stepEscalation},
		"Escalated, because the objective burns. " + harm + " Affected so far: 23 requests." + routes: {burning, stepEscalation},
	} {
		if got := m.lineOf(n).text; got != "shop (staging): "+want {
			t.Errorf("got  %s\nwant shop (staging): %s", got, want)
		}
	}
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
