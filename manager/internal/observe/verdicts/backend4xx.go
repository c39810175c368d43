package verdicts

import (
	"context"
	"math"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file counts the failed requests whose backend responded with a 4xx. KrakenD turns such a status into
// 500 unless its file says otherwise. No count links a request to its calls, so they are compared by route.

// Backend4xx is the part of some failed requests for which a backend's 4xx became a 5xx.
type Backend4xx struct {
	N uint64
	// IsEstimate says that the counts of calls and requests allow another number too.
	IsEstimate bool
}

// routeCounts has the requests and calls of one route.
type routeCounts struct {
	requests, calls, calls4xx float64
	// passedOn got the backend's 4xx, incomplete a 200 without a part, and failed a 5xx.
	passedOn, incomplete float64
	failed               map[string]float64 // by method
}

// Backend4xxs returns the Backend4xx of each subject in a range.
func Backend4xxs(ctx context.Context, store tally.Store, subjects []Subject, since, until time.Time) ([]Backend4xx, error) {
	groups := map[binnacle.Group]map[string]*routeCounts{}
	for _, s := range subjects {
		groups[s.Group] = map[string]*routeCounts{}
	}
	for _, signal := range []tally.Signal{tally.Responses, tally.ExplainedResponses, tally.Calls} {
		sums, err := store.Sum(ctx, tally.Selection{
			Signal: signal, Edges: []time.Time{since, until}, Endpoints: true,
			Selects: func(g binnacle.Group, _ binnacle.NodeID) bool { return groups[g] != nil },
			Sender:  func(k tally.Key, _ bool) (tally.Key, bool) { return tally.Key{Group: k.Group}, true },
			Place: func(k tally.Key) (tally.Key, bool) {
				return tally.Key{Method: k.Method, Route: k.Route, Status: k.Status, Reason: k.Reason}, true
			},
		})
		if err != nil {
			return nil, err
		}
		for _, sum := range sums {
			routes := groups[sum.Group]
			if routes[sum.Route] == nil {
				routes[sum.Route] = &routeCounts{failed: map[string]float64{}}
			}
			routes[sum.Route].add(signal, sum.Count)
		}
	}
	all := make([]Backend4xx, len(subjects))
	for i, s := range subjects {
		all[i] = backend4xxOf(s, groups[s.Group])
	}
	return all, nil
}

func (c *routeCounts) add(signal tally.Signal, count tally.Count) {
	is4xx := count.Status >= http.StatusBadRequest && count.Status < http.StatusInternalServerError
	switch {
	case signal == tally.Responses:
		c.requests += count.N
	case signal == tally.Calls && is4xx:
		c.calls += count.N
		c.calls4xx += count.N
	case signal == tally.Calls:
		c.calls += count.N
	case count.Reason == reason.Incomplete:
		c.incomplete += count.N
	case is4xx && count.Reason == reason.BackendStatus:
		c.passedOn += count.N
	case count.Status >= http.StatusInternalServerError && count.Reason.Describe().Kind == reason.Failed:
		c.failed[count.Method] += count.N
	}
}

func backend4xxOf(s Subject, routes map[string]*routeCounts) (b Backend4xx) {
	var n, otherFailures, unmatchedPassedOn float64
	for route, c := range routes {
		var failed, selected float64
		for method, count := range c.failed {
			failed += count
			if s.Route == "" || s.Route == route && s.Method == method {
				selected += count
			}
		}
		unmatchedPassedOn += max(c.passedOn-c.calls4xx, 0)
		if route == "" || selected == 0 {
			continue
		}
		turned := max(c.calls4xx-c.passedOn, 0)
		hasOneCallEach := c.calls <= c.requests && c.incomplete == 0 && turned <= failed
		b.IsEstimate = b.IsEstimate || turned > 0 && !(hasOneCallEach && selected == failed)
		turned = min(turned, failed) * selected / failed
		n += turned
		otherFailures += selected - turned
	}
	// Some gateways do not report the route of a call.
	if unrouted := routes[""]; unrouted != nil && unrouted.calls4xx > unmatchedPassedOn && otherFailures > 0 {
		n += min(unrouted.calls4xx-unmatchedPassedOn, otherFailures)
		b.IsEstimate = true
	}
	b.N = uint64(math.Round(n))
	return b
}
