package deploys

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser/posrange"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// This file says what a verdict has seen. In thin traffic, that is all there is to say.

// maxListed bounds the endpoints that a verdict lists.
const maxListed = 40

// A side is all that the old processes have served before a deploy, or the new ones since.
type side struct {
	since, until time.Time
	// seen is the part of that time in which its processes ran and reported.
	seen time.Duration
	rows map[string]*tally.Row
}

func (s *side) add(rows map[string]*tally.Row, from, to time.Time) {
	if s.rows == nil {
		s.rows = map[string]*tally.Row{}
		s.since = from.UTC()
	}
	s.until = to.UTC()
	for endpoint, row := range rows {
		s.rows[endpoint] = addRows(s.rows[endpoint], row)
	}
}

// reportedTime returns for how long any of some processes with certain names has reported between two times.
func reportedTime(some []*process, names []binnacle.NodeID, from, to time.Time) time.Duration {
	var spans []timerange.Span
	for _, p := range some {
		if slices.Contains(names, p.Node) {
			spans = append(spans, timerange.Span{Since: timerange.Later(p.Start, from), Until: timerange.Earlier(p.Newest, to)})
		}
	}
	return timerange.Union(spans...).Length()
}

// total returns the sum of all endpoints.
func (s *side) total() (all *tally.Row) {
	for endpoint, row := range s.rows {
		if isEndpoint(endpoint) {
			all = addRows(all, row)
		}
	}
	return all
}

// trafficOf sums up a row, which may be nil.
func trafficOf(row *tally.Row) api.DeployTraffic {
	if row == nil {
		return api.DeployTraffic{}
	}
	c := countsOf(row)
	return api.DeployTraffic{Requests: c.requests, Failed: c.bad[failed], Rejected: c.bad[rejected], Latency: latencyOf(row.Latency)}
}

func latencyOf(h *histogram.FloatHistogram) *api.Latency {
	if h == nil {
		return nil
	}
	l := api.Latency{P50: quantile(0.5, h), P95: quantile(0.95, h), P99: quantile(0.99, h)}
	if all := l.P50 + l.P95 + l.P99; math.IsNaN(all) || math.IsInf(all, 0) {
		return nil
	}
	if !h.UsesCustomBuckets() && isSpread(storedBuckets(h)) {
		krakend.SetRangesOf(&l, h)
	}
	return &l
}

func quantile(q float64, h *histogram.FloatHistogram) float64 {
	seconds, _ := promql.HistogramQuantile(q, h, "", posrange.PositionRange{})
	return seconds
}

// seen sums up the looks so far.
func (t *trial) seen() *api.DeploySeen {
	before, after := t.served.total(), t.serving.total()
	s := &api.DeploySeen{
		Before: trafficOf(before), BeforeSince: t.served.since, BeforeUntil: t.served.until,
		After: trafficOf(after), AfterSince: t.serving.since, AfterUntil: t.serving.until,
		BeforeSeconds: t.served.seen.Seconds(), AfterSeconds: t.serving.seen.Seconds(),
	}
	for _, endpoint := range slices.Sorted(maps.Keys(t.names)) {
		e := api.DeployEndpoint{
			Endpoint: words.Clip(t.names[endpoint], maxText),
			Before:   trafficOf(t.served.rows[endpoint]),
			After:    trafficOf(t.serving.rows[endpoint]),
		}
		if e.Before.Requests > 0 {
			s.UsualEndpoints++
		}
		if e.Before.Requests > 0 && e.After.Requests > 0 {
			s.CalledEndpoints++
		}
		if e.Before.Requests+e.After.Requests > 0 {
			s.Endpoints = append(s.Endpoints, e)
		}
	}
	t.rank(s.Endpoints)
	s.MoreEndpoints = max(0, len(s.Endpoints)-maxListed)
	s.Endpoints = s.Endpoints[:len(s.Endpoints)-s.MoreEndpoints]
	s.BeforeVersion = t.servedVersion
	s.Text = describeSeen(s, before, after)
	switch {
	case s.Before.Requests == 0:
	case len(t.baseline.skipped) > 0:
		s.Text += fmt.Sprintf(" They were %s, because a deploy since then was cut short.", t.baselineName())
	case s.BeforeVersion != t.deploy.PreviousVersion:
		s.Text += fmt.Sprintf(" They had the version %s, because %s served nothing.", versionName(s.BeforeVersion), versionName(t.deploy.PreviousVersion))
	}
	return s
}

// rank puts the endpoints with findings first, and then the busiest.
func (t *trial) rank(all []api.DeployEndpoint) {
	named := map[string]int{}
	for _, f := range t.deploy.Excused {
		named[f.Endpoint] = 1
	}
	for _, f := range slices.Concat(t.failed.Harm, t.laterHarm, t.deploy.Harm, t.deploy.Notices, t.deploy.Shared) {
		named[f.Endpoint] = 2
	}
	slices.SortStableFunc(all, func(a, b api.DeployEndpoint) int {
		return cmp.Or(named[b.Endpoint]-named[a.Endpoint], cmp.Compare(b.Before.Requests+b.After.Requests, a.Before.Requests+a.After.Requests))
	})
}

func describeSeen(s *api.DeploySeen, before, after *tally.Row) string {
	old := "No requests of the old ones are known."
	if s.Before.Requests > 0 {
		old = fmt.Sprintf("The old ones had %s: %s.", requestsOf(s.Before), describeResults(before))
	}
	if s.After.Requests == 0 {
		return "The new processes had no requests to an endpoint. " + old
	}
	var reach string
	if s.UsualEndpoints > 0 {
		reach = fmt.Sprintf(" and reached %d of %s", s.CalledEndpoints, words.Plural(s.UsualEndpoints, "usual endpoint"))
	}
	return fmt.Sprintf("The new processes had %s%s: %s. %s", requestsOf(s.After), reach, describeResults(after), old)
}

func requestsOf(t api.DeployTraffic) string {
	return words.Plural(int(whole(t.Requests)), "request")
}

func describeResults(row *tally.Row) string {
	t := trafficOf(row)
	text := fmt.Sprintf("%.0f failed, %.0f got a 4xx", t.Failed, t.Rejected)
	if t.Latency != nil {
		buckets := measuredBuckets(row.Latency)
		text += fmt.Sprintf(", median %s, p95 %s", describeQuantile(0.5, buckets), describeQuantile(0.95, buckets))
	}
	return text
}

// describeQuantile names the bucket of a quantile. A figure within a wide one would be a guess.
func describeQuantile(q float64, buckets []share) string {
	const roundingError = 1e-9

	var b api.DurationBucket
	var reached float64
	for _, s := range buckets {
		b = s.bucket
		reached += s.part
		if reached >= q-roundingError {
			break
		}
	}
	milliseconds := func(seconds float64) string { return words.Number(seconds*1000, 3) }
	switch {
	case b.UpTo == 0 && b.Over > 0:
		return "over " + milliseconds(b.Over) + " ms"
	case b.Over == 0:
		return "under " + milliseconds(b.UpTo) + " ms"
	}
	return milliseconds(b.Over) + " to " + milliseconds(b.UpTo) + " ms"
}
