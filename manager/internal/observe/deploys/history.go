package deploys

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file reads the traffic against which `binnacle deploys check` judges a file. The file never gets here.

const (
	day = 24 * time.Hour
	// historyFor takes in monthly jobs.
	historyFor = 30 * day
)

// use is the traffic of the endpoints that clients cannot tell apart.
type use struct {
	api.EndpointUse
	// durations has the requests of each bucket, whose own count is not set.
	durations map[api.DurationBucket]float64
}

// History returns the use of a group's endpoints.
func (w *Watcher) History(ctx context.Context, g binnacle.Group) (api.UseHistory, error) {
	r := tally.Reader{Metrics: w.o.Traffic}
	now := time.Now().UTC()
	h := api.UseHistory{Since: now.Add(-historyFor).Truncate(day), Until: now.Truncate(tally.Step).Add(tally.Step)}
	q := tally.Query{By: tally.ByEndpoint | tally.ByStatus, Since: h.Since, Until: h.Until, Reasons: true, Latency: true}
	q.Group.Only = []binnacle.Group{g}
	all, err := r.Read(ctx, q)
	if err != nil {
		return h, fmt.Errorf("read the traffic of the last 30 days: %w", err)
	}
	h.Days, err = daysWithRequests(ctx, r, q)
	if err != nil {
		return h, fmt.Errorf("read the traffic of each day: %w", err)
	}
	lastRequests, err := r.LastRequests(ctx, tally.Query{Scope: q.Scope, Since: h.Until}, tally.Tally{})
	if err != nil {
		return h, fmt.Errorf("read the last requests: %w", err)
	}

	uses := map[string]*use{}
	for k, row := range all.Rows {
		switch k.Route {
		case "":
		case tally.Others:
			h.Unnamed += whole(row.Requests())
		default:
			name := k.Method + " " + k.Route
			id := route.Identity(name)
			if uses[id] == nil {
				uses[id] = &use{durations: map[api.DurationBucket]float64{}}
			}
			uses[id].add(name, k.Status, row, lastRequests[tally.Key{Group: g, Method: k.Method, Route: k.Route}])
		}
	}
	h.Endpoints = make([]api.EndpointUse, 0, len(uses))
	for _, u := range uses {
		if u.Requests > 0 {
			h.Endpoints = append(h.Endpoints, u.result())
		}
	}
	slices.SortFunc(h.Endpoints, func(a, b api.EndpointUse) int {
		return cmp.Or(cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Endpoint, b.Endpoint))
	})
	return h, nil
}

func whole(n float64) uint64 { return uint64(math.Round(max(n, 0))) }

// add adds the requests with one status. The latest name of the parameters wins.
func (u *use) add(name string, status int, row *tally.Row, last time.Time) {
	if u.Endpoint == "" || last.After(u.LastRequest) {
		u.Endpoint = name
		u.LastRequest = last.UTC()
	}
	c := countsOf(row)
	u.Requests += whole(c.requests)
	u.Rejected += whole(c.bad[rejected])
	if status >= http.StatusBadRequest || row.Latency == nil || row.Latency.Count == 0 {
		return
	}
	// A timeout has cut off most incomplete responses, so they are taken for the slowest.
	incomplete := c.bad[failed]
	for _, s := range slices.Backward(measuredBuckets(row.Latency)) {
		n := s.part * c.requests
		u.durations[s.bucket] += max(0, n-incomplete)
		incomplete = max(0, incomplete-n)
	}
}

func (u *use) result() api.EndpointUse {
	byBound := func(a, b api.DurationBucket) int {
		return cmp.Or(cmp.Compare(a.Over, b.Over), cmp.Compare(a.UpTo, b.UpTo))
	}
	for _, b := range slices.SortedFunc(maps.Keys(u.durations), byBound) {
		b.Requests = whole(u.durations[b])
		if b.Requests > 0 {
			u.Durations = append(u.Durations, b)
		}
	}
	return u.EndpointUse
}

// daysWithRequests counts the days of a query on which an endpoint had a request. Health checks have no route.
func daysWithRequests(ctx context.Context, r tally.Reader, q tally.Query) (days int, _ error) {
	var edges []time.Time
	for at := q.Since; at.Before(q.Until); at = at.Add(day) {
		edges = append(edges, at)
	}
	byEndpoint := tally.Query{Scope: q.Scope, By: tally.ByEndpoint}
	steps, err := r.ReadSteps(ctx, byEndpoint, append(edges, q.Until))
	for _, step := range steps {
		for k, row := range step.Rows {
			if k.Route != "" && row.Requests() > 0 {
				days++
				break
			}
		}
	}
	return days, err
}
