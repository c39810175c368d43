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
	tally.Conversion
	requests, calls float64
	// incomplete got a 200 without a part, and failed a 5xx.
	incomplete float64
	failed     map[string]float64 // by method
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
				return tally.Key{Method: k.Method, Route: k.Route, Status: k.Status, Reason: k.Reason, Derived: k.Derived}, true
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
	switch {
	case signal == tally.Responses:
		c.requests += count.N
	case signal == tally.Calls:
		c.calls += count.N
		// A call without a response can also be one whose client has left, which fails no request.
		if count.Status != 0 && reason.OfCall(count.Status, "") != "" {
			c.AddFailedCalls(count)
		}
	case count.Reason == reason.Incomplete:
		c.incomplete += count.N
	case count.Status < http.StatusInternalServerError:
		c.AddResponses(count)
	case count.Reason.Describe().Kind == reason.Failed:
		c.AddResponses(count)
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
		unmatchedPassedOn += max(c.PassedOn-c.ClientCalls, 0)
		if route == "" || selected == 0 {
			continue
		}
		unexplained := c.ClientCalls - c.PassedOn
		hasOneCallEach := c.calls <= c.requests && c.incomplete == 0 && unexplained <= c.Converted()
		b.IsEstimate = b.IsEstimate || unexplained > 0 && !(hasOneCallEach && selected == failed)
		turned := min(c.Converted(), failed) * selected / failed
		n += turned
		otherFailures += selected - turned
	}
	// Some gateways do not report the route of a call.
	if unrouted := routes[""]; unrouted != nil && unrouted.ClientCalls > unmatchedPassedOn && otherFailures > 0 {
		n += min(unrouted.ClientCalls-unmatchedPassedOn, otherFailures)
		b.IsEstimate = true
	}
	b.N = uint64(math.Round(n))
	return b
}
