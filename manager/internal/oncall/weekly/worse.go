package weekly

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/results"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file finds the endpoints that got worse.

const (
	// An endpoint fails more if its share of failures has grown by failureFactor, and by minFailures requests. The
	// growth must also be minDeviations standard deviations, because among hundreds of endpoints some differ by chance.
	failureFactor, minFailures, minDeviations = 2, 10, 3
	// It is slower if its p95 has grown by slowFactor and by minSlowdown seconds, with minTimed requests in each week.
	slowFactor, minSlowdown, minTimed = 1.5, 0.05, 100
	// slowShare is the share of the requests that a p95 is about.
	slowShare = 0.05
)

type endpoint struct {
	group         binnacle.Group
	method, route string
}

// A worsening is one way in which an endpoint got worse.
type worsening struct {
	text string
	// harmed is about how many more requests it has concerned.
	harmed float64
}

// judgedOf returns the requests that count for availability, and those of them that failed.
func judgedOf(row api.TrafficRow) (requests, failed uint64) {
	uncounted := results.Count(row.Reasons, reason.Rejected) + results.Count(row.Reasons, reason.Abandoned)
	failed = results.Count(row.Reasons, reason.Failed)
	return max(row.Requests-min(uncounted, row.Requests), failed), failed
}

func failsMore(now, before api.TrafficRow) (w worsening, isWorse bool) {
	requests, failed := judgedOf(now)
	earlierRequests, earlierFailed := judgedOf(before)
	if requests == 0 || earlierRequests == 0 {
		return w, false
	}
	n, m := float64(requests), float64(earlierRequests)
	share, earlierShare := float64(failed)/n, float64(earlierFailed)/m
	pooled := float64(failed+earlierFailed) / (n + m)
	deviation := math.Sqrt(pooled * (1 - pooled) * (1/n + 1/m))
	w.harmed = (share - earlierShare) * n
	w.text = fmt.Sprintf("%s %% good (%s %%)", words.GoodPercent(requests, failed), words.GoodPercent(earlierRequests, earlierFailed))
	return w, share >= failureFactor*earlierShare && w.harmed >= minFailures && share-earlierShare >= minDeviations*deviation
}

// isSlower takes the ends of wide buckets that speak against it.
func isSlower(now, before api.TrafficRow) (w worsening, isWorse bool) {
	if now.Latency == nil || before.Latency == nil || min(now.Requests, before.Requests) < minTimed {
		return w, false
	}
	least, earlierMost := now.Latency.P95, before.Latency.P95
	if r := now.Latency.P95Range; r != (api.DurationRange{}) {
		least = r.Min
	}
	if r := before.Latency.P95Range; r != (api.DurationRange{}) {
		earlierMost = cmp.Or(r.Max, math.Inf(1))
	}
	w = worsening{fmt.Sprintf("p95 %s (%s)", p95Text(now.Latency), p95Text(before.Latency)), slowShare * float64(now.Requests)}
	return w, least >= slowFactor*earlierMost && least-earlierMost >= minSlowdown
}

func (f *facts) worseEndpoints() string {
	earlier := map[endpoint]api.TrafficRow{}
	for _, row := range f.before.endpoints {
		earlier[endpoint{row.Group, row.Method, row.Route}] = row
	}
	if len(earlier) == 0 {
		return "Endpoints cannot be compared, because the week before has no requests."
	}
	var all []worsening
	for _, row := range f.now.endpoints {
		if row.Route == "" {
			continue
		}
		before := earlier[endpoint{row.Group, row.Method, row.Route}]
		w, isWorse := failsMore(row, before)
		if slower, isSlow := isSlower(row, before); isSlow && isWorse {
			w = worsening{w.text + ", " + slower.text, w.harmed + slower.harmed}
		} else if isSlow {
			w, isWorse = slower, true
		}
		if !isWorse {
			continue
		}
		place := name(row.Method + " " + row.Route)
		if len(f.now.services) > 1 {
			place += " of " + cmp.Or(f.now.service(row.Group).Service, string(row.Group))
		}
		all = append(all, worsening{place + ", " + w.text, w.harmed})
	}
	if all == nil {
		return "No endpoint got worse."
	}
	slices.SortStableFunc(all, func(a, b worsening) int { return cmp.Compare(b.harmed, a.harmed) })
	var texts []string
	for _, w := range all {
		texts = append(texts, w.text)
	}
	return "Got worse: " + some(texts) + "."
}
