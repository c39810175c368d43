package evidence

import (
	"context"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

const (
	maxPoints = 90
	// prelude is the least time that a chart shows before the start.
	prelude = 5 * time.Minute
)

// selectors returns the name of an incident's traffic, and the series of its requests and its failures.
func selectors(in *api.Incident) (scope, requests, failures string) {
	scope, requests, failures = "all nodes", binnacle.RollupNode, binnacle.RollupNodeIrregular
	var matchers string
	if len(in.Groups) > 0 {
		scope, matchers = "the affected groups", anyOf(binnacle.LabelGroup, in.Groups)
	}
	switch {
	case len(in.Nodes) > 0:
		scope, matchers = "the affected nodes", anyOf("instance", in.Nodes)
	case len(in.Endpoints) > 0 && len(in.Endpoints) == in.EndpointCount && in.Reason != string(reason.NoRoute):
		var methods, routes []string
		for _, e := range in.Endpoints {
			methods, routes = append(methods, e.Method), append(routes, e.Route)
		}
		scope, requests, failures = "the affected endpoints", binnacle.RollupEndpoint, binnacle.RollupEndpointIrregular
		matchers += anyOf(tally.LabelMethod, methods) + anyOf(tally.LabelRoute, routes)
	}
	requests += "{" + matchers + "}"
	// Empty responses and redirects have no reason. They count only where they may be the harm.
	if in.Kind != api.IncidentFailing || in.Reason != "" {
		matchers += reason.Label + `!=""`
	}
	return scope, requests, failures + "{" + matchers + "}"
}

// anyOf returns a PromQL matcher and a comma.
func anyOf[T ~string](label string, values []T) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = regexp.QuoteMeta(string(v))
	}
	return fmt.Sprintf("%s=~%q,", label, strings.Join(quoted, "|"))
}

// chart reads the traffic of an incident up to a time. It returns nil if there was none.
func (s Sources) chart(ctx context.Context, in *api.Incident, end time.Time) (*api.IncidentChart, error) {
	start := in.Since.Add(-max(prelude, end.Sub(in.Since)/5))
	if s.Metrics == nil || !start.Before(end) {
		return nil, nil
	}
	step := (end.Sub(start) / maxPoints).Truncate(tally.Step) + tally.Step
	window := max(step, 3*tally.Step)
	// The extra second includes the sample at the start. Extrapolating to it would show a dip wherever a series begins.
	rate := func(series string) string { return fmt.Sprintf("sum(rate(%s[%ds]))", series, window/time.Second+1) }
	scope, requests, failures := selectors(in)

	points := map[int64]api.IncidentPoint{}
	for _, column := range []struct {
		expr string
		set  func(*api.IncidentPoint, float64)
	}{
		{"histogram_count(" + rate(requests) + ")", func(p *api.IncidentPoint, v float64) { p.Requests = v }},
		{rate(failures), func(p *api.IncidentPoint, v float64) { p.Failures = min(v, p.Requests) }},
		{"histogram_quantile(0.5, " + rate(requests) + ")", func(p *api.IncidentPoint, v float64) { p.P50 = v }},
		{"histogram_quantile(0.95, " + rate(requests) + ")", func(p *api.IncidentPoint, v float64) { p.P95 = v }},
	} {
		matrix, err := s.Metrics.QueryRange(ctx, column.expr, start.Truncate(step), end, step)
		if err != nil {
			return nil, err
		}
		for _, series := range matrix {
			for _, sample := range series.Floats {
				if p := points[sample.T]; !math.IsNaN(sample.F) && !math.IsInf(sample.F, 0) {
					p.Time = time.UnixMilli(sample.T).Add(-window / 2).UTC() // so that the curve does not trail the marks
					column.set(&p, math.Round(sample.F*1e5)/1e5)
					points[sample.T] = p
				}
			}
		}
	}
	if len(points) == 0 {
		return nil, nil
	}
	sorted := slices.SortedFunc(maps.Values(points), func(a, b api.IncidentPoint) int { return a.Time.Compare(b.Time) })
	return &api.IncidentChart{Scope: scope, Step: int(step / time.Second), Points: sorted}, nil
}
