package measure

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// NodeRequests returns a counter of the requests of a node at the given time. It may begin anew at any hour.
func NodeRequests(ctx context.Context, t Telemetry, g binnacle.Group, id binnacle.NodeID, at time.Time) (float64, error) {
	if r := (tally.Reader{Metrics: t}); r.Store() != nil { // Its roll-ups lack the current step.
		all, err := r.Read(ctx, tally.Query{Scope: tally.OfGroup(g, id), Since: at.Add(-time.Minute).Truncate(time.Hour), Until: at})
		return cmp.Or(all.Rows[tally.Key{}], new(tally.Row)).Requests(), err
	}
	v, err := t.Query(ctx, fmt.Sprintf(`histogram_count(sum(%s{group=%q,instance=%q}))`, binnacle.RollupNode, g, id), at)
	if err != nil || len(v) == 0 {
		return 0, err
	}
	return v[0].F, nil
}

// GroupRequests counts the requests of a group in a window, whatever the revision.
func GroupRequests(ctx context.Context, tel Telemetry, g binnacle.Group, from, to time.Time) (requests float64, _ error) {
	rows, err := NewReader(tel).read(ctx, tally.Query{Scope: tally.OfGroup(g), By: tally.ByEndpoint, Since: from, Until: to})
	for _, row := range rows {
		requests += row.Requests()
	}
	return requests, err
}

// EndpointTraffic reads what the endpoints of a group served, whatever the revision, in
// a window.
func EndpointTraffic(ctx context.Context, tel Telemetry, g binnacle.Group, from, to time.Time) (map[string]api.Traffic, error) {
	window := promDuration(to.Sub(from))
	selector := fmt.Sprintf(`%s{group=%q}`, binnacle.RollupEndpoint, g)
	by := labelMethod + ", " + labelRoute
	rows, err := NewReader(tel).read(ctx, tally.Query{Scope: tally.OfGroup(g), By: tally.ByEndpoint, Since: from, Until: to})
	if err != nil {
		return nil, err
	}
	out := make(map[string]api.Traffic)
	for k, row := range rows {
		n := row.Requests()
		if k.Route != "" {
			out[k.Method+" "+k.Route] = api.Traffic{Requests: n, RequestsPerSecond: n / to.Sub(from).Seconds(), ErrorRatio: row.Outcomes[binnacle.Error] / n}
		}
	}
	if r := (tally.Reader{Metrics: tel}); r.StoreHas(from, to) {
		last, err := r.LastRequests(ctx, tally.Query{Scope: tally.OfGroup(g), Since: to}, tally.Tally{})
		for k, at := range last {
			if t, ok := out[k.Method+" "+k.Route]; ok {
				t.LastSeen = timerange.Later(at, from).UTC()
				out[k.Method+" "+k.Route] = t
			}
		}
		return out, err
	}
	// The subquery can miss the last five minutes, so a second query covers the present.
	seen := `timestamp(histogram_count(sum by (%s) (rate(%s[%s]))) > 0)`
	for _, expr := range []string{
		fmt.Sprintf(`max_over_time((`+seen+`)[%s:5m])`, by, selector, "5m", window),
		fmt.Sprintf(seen, by, selector, "1m"),
	} {
		v, err := tel.Query(ctx, expr, to)
		if err != nil {
			return nil, err
		}
		for _, x := range v {
			if t, ok := out[endpointName(x.Metric)]; ok && t.Requests > 0 {
				t.LastSeen = time.Unix(int64(x.F), 0).UTC()
				out[endpointName(x.Metric)] = t
			}
		}
	}
	return out, nil
}
