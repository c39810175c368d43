//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestRemoteSpans runs three managers whose spans only a Jaeger keeps. Each must list all senders,
// and show the examples and the origin of an incident. It prints the calls that a search makes.
func TestRemoteSpans(t *testing.T) {
	for name, isMixed := range map[string]bool{"same versions": false, "mixed versions": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testRemoteSpans(t, isMixed)
		})
	}
}

func testRemoteSpans(t *testing.T, isMixed bool) {
	const otherServices, maxSearches = 40, 30
	jaeger := startJaeger(t)
	read, searches := countLongSearches(t, jaeger.read)
	flags := newRemoteEngine("traces", jaeger.write, read).flags
	a := prepareManager(t, append(flags, "--name", "a")...)
	if isMixed {
		a.programs = released.Build(t)
	}
	a.runManager()
	g := newManagerGroup(a)
	b := g.invite("b", a, flags...)
	g.invite("c", a, flags...)
	g.await("any one may fail", g.except()...)

	s := newStage(a, scene{name: "shop"})
	backend := s.backend()
	backend.set(failAtRedis(b))
	conf := drillConfig(drillEndpoint("/pay", backend.URL))
	conf["timeout"] = "2m" // A busy machine must not add another cause.
	s.node(conf)
	s.client("/pay", 8).timeout = testkit.Timeout
	s.open()
	for _, c := range g.by {
		c.expectOriginAndExamples("payments")
	}

	for i := range otherServices {
		b.sendSpanOf(fmt.Sprint("service-", i), i+1)
	}
	last := fmt.Sprint("service-", otherServices-1)
	for name, c := range g.by {
		c.expectText("/v1/senders", `"payments"`)
		c.expectText("/v1/senders", last)
		c.expectText("/jaeger/api/services", last)

		searches.Store(0)
		var found api.RequestList
		err := c.get("/v1/requests?kind=rejected&since=5h", c.token("admin.token"), &found)
		t.Logf("manager %s made %d searches for rejected requests, beside %d other services", name, searches.Load(), otherServices)
		if err != nil || len(found.Warnings) > 0 || searches.Load() == 0 || searches.Load() > maxSearches {
			t.Errorf("manager %s: got %q, %v; want a whole answer from at most %d searches", name, found.Warnings, err, maxSearches)
		}
	}
}

// countLongSearches starts a proxy before a Jaeger, and counts its searches over more than four hours.
// Those that a manager makes by itself are shorter.
func countLongSearches(t *testing.T, jaeger string) (base string, searches *atomic.Int64) {
	target, err := url.Parse(jaeger)
	if err != nil {
		t.Fatal(err)
	}
	searches = new(atomic.Int64)
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var start int64
		if _, err := fmt.Sscan(r.URL.Query().Get("start"), &start); err == nil && time.Since(time.UnixMicro(start)) > 4*time.Hour {
			searches.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, searches
}

func (c *cluster) expectOriginAndExamples(service string) {
	c.t.Helper()
	testkit.WaitFor(c.t, "an incident with its origin and examples", func() error {
		list, err := c.client.Incidents(c.t.Context(), time.Time{}, time.Time{})
		i := slices.IndexFunc(list, func(in api.Incident) bool { return len(in.Origins) > 0 && in.Origins[0].Service == service })
		if i < 0 {
			return fmt.Errorf("got %+v, %v", list, err)
		}
		detail, err := c.client.Incident(c.t.Context(), list[i].ID)
		if len(detail.ExampleRequests) == 0 || !c.hasTrace(detail.ExampleRequests[0].TraceID) {
			return fmt.Errorf("got the examples %+v, %v", detail.ExampleRequests, err)
		}
		return nil
	})
}

func (c *cluster) sendSpanOf(service string, id int) {
	c.t.Helper()
	const export = `{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": %q}}]}, "scopeSpans": [{"spans": [
		{"traceId": "%032x", "spanId": "0000000000000001", "name": "GET", "kind": 2, "startTimeUnixNano": "%d", "endTimeUnixNano": "%[3]d"}]}]}]}`
	resp, err := defaultClient.Post(c.otlp+"/v1/traces", "application/json", strings.NewReader(fmt.Sprintf(export, service, id, time.Now().UnixNano())))
	if err != nil {
		c.t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		c.t.Fatalf("export a span: %s", resp.Status)
	}
}
