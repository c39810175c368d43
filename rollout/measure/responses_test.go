package measure

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/reason"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// flood has the raw series of one endpoint, which are 0 until the time began.
type flood struct {
	Telemetry
	began time.Time
}

func (f flood) Query(_ context.Context, expr string, at time.Time) (out promql.Vector, _ error) {
	add := func(name string, n float64, more ...string) {
		if at.After(f.began) && strings.Contains(expr, name+"{") {
			out = append(out, promql.Sample{F: n, Metric: labels.FromStrings(append(more, labelMethod, "GET", labelRoute, "/a")...)})
		}
	}
	for status, n := range map[string]float64{"200": 30, "302": 6, "304": 4, "401": 10, "500": 5, "503": 45} {
		add(rawServer, n, labelStatus, status)
	}
	add(rawEmpty, 3)
	add(reason.SeriesRequests, 2, labelStatus, "200", reason.Label, string(reason.Incomplete))
	add(reason.SeriesRequests, 10, labelStatus, "401", reason.Label, string(reason.TokenMissing))
	add(reason.SeriesRequests, 5, labelStatus, "500", reason.Label, string(reason.ScriptError))
	add(reason.SeriesRequests, 45, labelStatus, "503", reason.Label, string(reason.RateLimit))
	for _, status := range []string{"200", "503"} { // these never count
		add(reason.SeriesRequests, 20, labelStatus, status, reason.Label, string(reason.RateLimitShare))
	}
	return out, nil
}

func TestIntentRemovesOnlyWhatIsExpected(t *testing.T) {
	type counts struct{ errors, client, incomplete, empty, redirects float64 }
	f := func(want counts, in ...string) {
		t.Helper()
		began := time.Unix(1e9, 0)
		raw, err := NewReader(flood{began: began}).readResponses(t.Context(), Cohort{Nodes: []binnacle.NodeID{"n1"}}, began, began.Add(time.Minute), Experiment{Intent: in})
		if err != nil {
			t.Fatal(err)
		}
		for _, endpoint := range []string{"", "GET /a"} {
			// The roll-ups cover twice as many nodes.
			got := raw.complete(gate.Tally{Requests: 200, Errors: 100, Client: 20}, endpoint, in)
			if r := got.Responses; r.Total != 100 || (counts{got.Errors, got.Client, r.Incomplete, r.Empty, r.Redirects}) != want {
				t.Errorf("%q with %q: got %+v; want %+v", endpoint, in, got, want)
			}
		}
	}
	f(counts{100, 20, 2, 3, 6})
	f(counts{10, 20, 2, 3, 6}, "rate_limit")
	f(counts{100, 0, 2, 3, 6}, api.ExpectAuthentication)
	f(counts{100, 20, 0, 0, 0}, "incomplete", api.ExpectEmpty, api.ExpectRedirects)
	f(counts{}, api.ExpectAnything)
}

func TestIntentCheck(t *testing.T) {
	if err := (Intent{"rate_limit", api.ExpectSlow}).Check(); err != nil {
		t.Error(err)
	}
	if err := (Intent{"rate-limit"}).Check(); err == nil || !strings.Contains(err.Error(), "rate_limit") {
		t.Errorf("a mistyped value: got %v; want an error that lists the values", err)
	}
}

// afterAnOutage has a node that served 404s in an earlier revision, and since began as many 401s as 429s.
type afterAnOutage struct {
	Telemetry
	began time.Time
}

func (f afterAnOutage) Query(_ context.Context, expr string, at time.Time) (out promql.Vector, _ error) {
	now := min(max(at.Sub(f.began).Seconds(), 0), 1)
	if strings.Contains(expr, binnacle.RollupNode+"{") {
		return promql.Vector{{F: 48 * now, Metric: labels.FromStrings(binnacle.LabelOutcome, binnacle.ClientError.String())}}, nil
	}
	for status, n := range map[string]float64{"404": 500, "401": 10 * now, "429": 10 * now} {
		if !at.Before(f.began) && (status != "429" || strings.Contains(expr, "4..")) {
			out = append(out, promql.Sample{F: n, Metric: labels.FromStrings(labelStatus, status)})
		}
	}
	return out, nil
}

func TestBaselineHasOnlyTheStatusesOfItsRevision(t *testing.T) {
	began := time.Unix(1e9, 0)
	cohort := Cohort{Nodes: []binnacle.NodeID{"n1"}, Since: began}
	got, err := NewReader(afterAnOutage{began: began}).tally(t.Context(), cohort, began.Add(-9*time.Minute), began.Add(time.Minute), [2]float64{})
	if err != nil || got.Client != 48 || got.Status["401"] != 24 || got.Status["404"] != 0 {
		t.Errorf("got %+v, %v; want 48 client errors, of which 24 are 401 and none is 404", got, err)
	}
}
