package evidence

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

const (
	maxPoints = 90
	// prelude is the least time that a chart shows before the start.
	prelude = 5 * time.Minute
	// sentWithin is how long after a step nodes report it.
	sentWithin = 2 * time.Second
)

// scopesOf returns the name of an incident's traffic, and what selects its parts.
func scopesOf(in *api.Incident) (name string, scopes []tally.Scope) {
	switch {
	case len(in.Nodes) > 0:
		return "the affected nodes", []tally.Scope{tally.OfNodes(in.Nodes...)}
	case len(in.Endpoints) > 0 && len(in.Endpoints) == in.EndpointCount && in.Reason != string(reason.NoRoute):
		for _, e := range in.Endpoints {
			scopes = append(scopes, tally.OfEndpoint(filter.OfGroup(e.Group), e.Method, e.Route))
		}
		return "the affected endpoints", scopes
	case len(in.Groups) > 0:
		for _, g := range in.Groups {
			scopes = append(scopes, tally.OfGroup(g))
		}
		return "the affected services", scopes
	}
	return "all nodes", []tally.Scope{{}}
}

// A sum is the traffic of one step.
type sum struct {
	requests, failures float64
	latency            *histogram.FloatHistogram
}

// add counts a row. Empty responses and redirects have no reason, and count only where they may be the harm.
func (s *sum) add(row *tally.Row, in *api.Incident) {
	s.requests += row.Requests()
	for _, f := range row.Failures {
		s.failures += f.N
	}
	if in.Kind == api.IncidentFailing && in.Reason == "" {
		s.failures += row.Empty + row.Redirects
	}
	if s.latency == nil || row.Latency == nil {
		s.latency = cmp.Or(s.latency, row.Latency)
	} else if both, _, _, err := s.latency.Copy().Add(row.Latency); err == nil { // Other kinds of buckets are left out.
		s.latency = both
	}
}

func (s *sum) quantile(q float64) float64 {
	if s.latency == nil {
		return 0
	}
	v, _ := promql.HistogramQuantile(q, s.latency, "", posrange.PositionRange{})
	return rounded(v)
}

func rounded(v float64) float64 {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return 0
	}
	return math.Round(v*1e5) / 1e5
}

// chart reads the traffic of an incident up to a time. It returns nil if there was none.
func (s Sources) chart(ctx context.Context, in *api.Incident, end time.Time) (*api.IncidentChart, error) {
	start, reader := in.Since.Add(-max(prelude, end.Sub(in.Since)/5)), tally.Reader{Metrics: s.Metrics}
	finest := reader.Resolution(start)
	step := (max(0, end.Sub(start)) / maxPoints).Truncate(finest) + finest
	var edges []time.Time
	for t := start.Truncate(step); t.Before(end.Add(-sentWithin)); t = t.Add(step) {
		edges = append(edges, t)
	}
	if s.Metrics == nil || len(edges) < 2 {
		return nil, nil
	}
	name, scopes := scopesOf(in)
	sums := make([]sum, len(edges)-1)
	for _, scope := range scopes {
		steps, err := reader.ReadSteps(ctx, tally.Query{Scope: scope, By: tally.ByGroup, Reasons: true, Latency: true}, edges)
		if err != nil {
			return nil, err
		}
		for i, t := range steps {
			for _, row := range t.Rows {
				sums[i].add(row, in)
			}
		}
	}
	first := slices.IndexFunc(sums, func(s sum) bool { return s.requests > 0 })
	if first < 0 {
		return nil, nil
	}
	chart := &api.IncidentChart{Scope: name, Step: int(step / time.Second)}
	for i, s := range sums[first:] {
		chart.Points = append(chart.Points, api.IncidentPoint{
			Time: edges[first+i].Add(step / 2).UTC(), Requests: rounded(s.requests / step.Seconds()), Failures: rounded(min(s.failures, s.requests) / step.Seconds()),
			P50: s.quantile(0.5), P95: s.quantile(0.95),
		})
	}
	return chart, nil
}
