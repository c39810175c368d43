package manager

import (
	"bufio"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
)

// givenHistory lists some incidents. The example request of the first names its consumer.
type givenHistory struct {
	operatorapi.Incidents
	all []api.Incident
}

func (g givenHistory) List(context.Context, time.Time, time.Time) ([]api.Incident, error) {
	return slices.Clone(g.all), nil
}

func (g givenHistory) Get(string) (api.Incident, bool) { return g.all[0], true }

func (g givenHistory) Detail(context.Context, string) (d api.IncidentDetail, err error) {
	d.Incident = g.all[0]
	d.ExampleRequests = []api.KeptRequest{{Group: d.Groups[0], Consumer: d.Consumers[0].Name, Path: "/private"}}
	return d, nil
}

// lineWith returns the first line of a response that has a text. The response stays open.
func lineWith(t *testing.T, url, token, text string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := (&http.Client{Timeout: testkit.Timeout}).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		if strings.Contains(lines.Text(), text) {
			return lines.Text()
		}
	}
	t.Fatalf("%s: no line has %q: %v", url, text, lines.Err())
	return ""
}

func TestWhoSeesTheConsumersOfAnIncident(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	harming := func(name string, groups ...binnacle.Group) api.Incident {
		return api.Incident{
			Key: "incident/" + name[:1], Severity: api.Critical, Summary: []api.Phrase{{Text: "Requests"}}, Since: time.Now(), Groups: groups,
			ConsumerCount: 1, Consumers: []api.IncidentConsumer{{Name: name}},
		}
	}
	all := []api.Incident{harming("acme", "edge"), harming("globex", "edge", "shop"), harming("hooli")}
	a := operatorapi.New(m.operatorAPI.Options)
	a.AddStatus(operatorapi.Status{
		List: func() notifications.List { return notifications.List{Current: all} }, Incidents: givenHistory{all: all}, Notifier: m.notifier,
	})
	var wg sync.WaitGroup
	wg.Go(func() { _ = a.Run(t.Context()) })
	t.Cleanup(wg.Wait)
	server := httptest.NewServer(a.Handler())
	t.Cleanup(server.Close)

	// The streams stay open, so that their readers share overviews.
	for rights, want := range map[string]string{
		"": "", "traces:read": "", "operator@shop": "", "operator@edge": "acme",
		"operator@edge operator@shop": "acme globex", "consumers:read": "acme globex hooli",
	} {
		token := newAPIToken(t, m, "viewer", strings.Fields(rights)...).Secret
		seesRequests := rights == "traces:read" || strings.Contains(rights, "@edge")
		for _, path := range []string{"/v1/incidents/1", "/v1/incidents/1/report"} {
			got := bodyOf(a.Handler(), http.MethodGet, path, token, "")
			if strings.Contains(got, "acme") != (want != "") || strings.Contains(got, "/private") != seesRequests {
				t.Errorf("%s with %q: got %s; want the names %q, and requests: %t", path, rights, got, want, seesRequests)
			}
		}
		for _, path := range []string{"/v1/cluster", "/v1/incidents", "/v1/activity/stream"} {
			got := lineWith(t, server.URL+path, token, "consumer_count")
			for _, name := range []string{"acme", "globex", "hooli"} {
				if strings.Contains(got, name) != strings.Contains(want, name) {
					t.Errorf("%s with %q: got %s; want the names %q", path, rights, got, want)
				}
			}
		}
	}
}
