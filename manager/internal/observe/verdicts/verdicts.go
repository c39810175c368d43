// Package verdicts judges the requests in the store of traffic as good, failed or slow, by the rules with which
// a node judges its own (usage.Objective.Verdict). It stores nothing. Package objectives makes budgets and
// availability of its counts.
package verdicts

import (
	"context"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

const (
	// stepsPerRead bounds the memory of a read. It is a week of hours.
	stepsPerRead = 168
	// anyRoute stands for the routes that nothing needs to tell apart. No route lacks its slash.
	anyRoute = "*"
)

var bounds = krakend.Bounds()

// Latencies returns those by which requests can be judged. They are the bounds of a stock KrakenD's buckets.
func Latencies() []time.Duration {
	all := make([]time.Duration, len(bounds))
	for i, seconds := range bounds {
		all[i] = time.Duration(math.Round(seconds * float64(time.Second)))
	}
	return all
}

// A Subject selects requests.
type Subject struct {
	Group binnacle.Group
	// Method and Route are empty for all endpoints.
	Method, Route string
	// Latency is 0 or one of Latencies.
	Latency time.Duration
}

// Counts are the verdicts of a Subject in one step.
type Counts struct {
	api.ObjectiveCounts
	// Untimed counts the good requests whose durations were not measured in KrakenD's buckets. MaybeSlow
	// counts those that can have been slow, although the slow ones were taken to be others.
	Untimed, MaybeSlow uint64
	// Unjudged counts the requests that were rejected, abandoned or without a route.
	Unjudged uint64
}

// Add adds other to c.
func (c *Counts) Add(other Counts) {
	c.Requests += other.Requests
	c.Failed += other.Failed
	c.Slow += other.Slow
	c.Untimed += other.Untimed
	c.MaybeSlow += other.MaybeSlow
	c.Unjudged += other.Unjudged
}

// Total returns the sum of some steps.
func Total(steps []Counts) (total Counts) {
	for _, c := range steps {
		total.Add(c)
	}
	return total
}

type endpoint struct{ method, route string }

// A place has the requests that share one histogram of durations.
type place struct {
	step  int
	group binnacle.Group
	endpoint
	status int
}

// A cell has the requests of a place. Gateways measure their durations together, and count their reasons apart.
type cell struct {
	all, timed                  float64
	buckets                     []float64 // of the timed ones
	failed, rejected, abandoned float64
}

// A reading is one call of Read.
type reading struct {
	store    tally.Store
	subjects []Subject
	// bySelection has the indexes of the subjects by group and endpoint, without their latencies.
	bySelection map[Subject][]int
	// firstSlow has the index of each subject's first slow bucket, or 0.
	firstSlow []int
	// named has the endpoints of the subjects, and incomplete those whose successful responses can be failures.
	named, incomplete map[endpoint]bool
	groups, ofNodes   map[binnacle.Group]bool
	needsBuckets      bool
	// onlyFailures leaves out the requests that have no reason, and the endpoints that no subject names.
	onlyFailures bool
}

// Read returns the counts of each subject in each step between two edges. The edges must be those of stored steps.
func Read(ctx context.Context, store tally.Store, subjects []Subject, edges []time.Time) ([][]Counts, error) {
	r := newReading(store, subjects)
	all := make([][]Counts, len(subjects))
	for first := 0; first < len(edges)-1 && len(subjects) > 0; first += stepsPerRead {
		some := edges[first:min(first+stepsPerRead+1, len(edges))]
		cells, err := r.cells(ctx, some)
		if err != nil {
			return nil, err
		}
		for i, steps := range r.judge(cells, len(some)-1) {
			for _, s := range steps {
				all[i] = append(all[i], s.counts())
			}
		}
	}
	return all, nil
}

// Bad counts the requests that spend a budget.
type Bad struct{ Failed, Slow uint64 }

// Total returns all of them.
func (b Bad) Total() uint64 { return b.Failed + b.Slow }

// ReadBad is Read for the bad requests of one step. Without a latency, it reads a fraction of the rows.
func ReadBad(ctx context.Context, store tally.Store, subject Subject, since, until time.Time) (Bad, error) {
	r := newReading(store, []Subject{subject})
	r.onlyFailures = subject.Latency == 0
	cells, err := r.cells(ctx, []time.Time{since, until})
	if err != nil {
		return Bad{}, err
	}
	counts := r.judge(cells, 1)[0][0].counts()
	return Bad{counts.Failed, counts.Slow}, nil
}

func newReading(store tally.Store, subjects []Subject) *reading {
	r := &reading{
		store: store, subjects: subjects, bySelection: map[Subject][]int{}, firstSlow: make([]int, len(subjects)),
		named: map[endpoint]bool{}, incomplete: map[endpoint]bool{}, groups: map[binnacle.Group]bool{}, ofNodes: map[binnacle.Group]bool{},
	}
	latencies := Latencies()
	for i, s := range subjects {
		r.firstSlow[i] = slices.Index(latencies, s.Latency) + 1
		r.needsBuckets = r.needsBuckets || s.Latency != 0
		r.groups[s.Group] = true
		if s.Route != "" {
			r.named[endpoint{s.Method, s.Route}] = true
		}
		s.Latency = 0
		r.bySelection[s] = append(r.bySelection[s], i)
	}
	if r.needsBuckets {
		for k := range store.SeenKeys(tally.ExplainedResponses) {
			if k.Reason != "" && k.Status < http.StatusBadRequest {
				r.incomplete[endpoint{k.Method, k.Route}] = true
			}
		}
	}
	return r
}

// placeOf leaves out the endpoint of a key unless a verdict depends on it.
func (r *reading) placeOf(k tally.Key) (tally.Key, bool) {
	at := endpoint{k.Method, k.Route}
	switch {
	case k.Route == "":
		at = endpoint{}
	case !r.named[at] && !(k.Status < http.StatusBadRequest && r.incomplete[at]):
		at = endpoint{route: anyRoute}
	}
	return tally.Key{Method: at.method, Route: at.route, Status: k.Status, Reason: k.Reason}, true
}

func (r *reading) cells(ctx context.Context, edges []time.Time) (map[place]*cell, error) {
	selection := tally.Selection{
		Signal: tally.ExplainedResponses, Edges: edges, Endpoints: !r.onlyFailures || len(r.named) > 0, Place: r.placeOf,
		Selects: func(g binnacle.Group, _ binnacle.NodeID) bool { return r.groups[g] },
		Sender: func(k tally.Key, isNode bool) (tally.Key, bool) {
			r.ofNodes[k.Group] = r.ofNodes[k.Group] || isNode
			return tally.Key{Group: k.Group}, true
		},
	}
	// The reasons are read first, so that an export which arrives meanwhile cannot put them above the total.
	reasons, err := r.store.Sum(ctx, selection)
	if err != nil {
		return nil, err
	}
	selection.Signal = tally.Responses
	selection.Bounds = bounds
	selection.Buckets = r.needsBuckets
	var responses []tally.Sum
	if !r.onlyFailures {
		if responses, err = r.store.Sum(ctx, selection); err != nil {
			return nil, err
		}
	}

	cells := make(map[place]*cell, len(responses))
	cellOf := func(sum *tally.Sum) *cell {
		at := place{sum.Step, sum.Group, endpoint{sum.Method, sum.Route}, sum.Status}
		if cells[at] == nil {
			cells[at] = new(cell)
		}
		return cells[at]
	}
	for i := range responses {
		cellOf(&responses[i]).addResponses(&responses[i])
	}
	for i := range reasons {
		cellOf(&reasons[i]).addReason(reasons[i].Count)
	}
	return cells, nil
}

func (c *cell) addResponses(sum *tally.Sum) {
	c.all += sum.N
	if !sum.HasBounds {
		return
	}
	c.timed += sum.N
	if c.buckets == nil {
		c.buckets = sum.Buckets
		return
	}
	for i, n := range sum.Buckets {
		c.buckets[i] += n
	}
}

func (c *cell) addReason(count tally.Count) {
	if count.Status == reason.StatusClientGone { // Versions up to 0.8 have stored Traefik's as a backend's status.
		count.Reason = reason.ClientGaveUp
	}
	switch verdict := verdictOf(count.Key); {
	case verdict == usage.Failed:
		c.failed += count.N
	case verdict == usage.Good:
	case count.Reason.Describe().Kind == reason.Abandoned:
		c.abandoned += count.N
	default:
		c.rejected += count.N
	}
}

// verdictOf returns what a node would say of a quick request.
func verdictOf(k tally.Key) int {
	// A gateway that reports no calls has no better reason for a backend's 4xx than Unknown.
	if k.Reason != "" && k.Reason.Result(k.Status) == reason.ClientError {
		k.Reason = reason.BackendStatus
	}
	return new(usage.Objective).Verdict(k.Status, k.Reason, 0)
}

// sums are Counts that can be below zero for a while, because an export's requests and reasons are
// divided among its steps separately.
type sums struct{ requests, failed, slow, untimed, maybeSlow, unjudged float64 }

func (s sums) counts() Counts {
	whole := func(n float64) uint64 { return uint64(math.Round(max(n, 0))) }
	return Counts{
		ObjectiveCounts: api.ObjectiveCounts{Requests: whole(max(s.requests, s.failed+s.slow)), Failed: whole(s.failed), Slow: whole(s.slow)},
		Untimed:         whole(s.untimed), MaybeSlow: whole(s.maybeSlow), Unjudged: whole(s.unjudged),
	}
}

// judge returns the sums of each subject by step.
func (r *reading) judge(cells map[place]*cell, steps int) [][]sums {
	all := make([][]sums, len(r.subjects))
	for i := range all {
		all[i] = make([]sums, steps)
	}
	for at, c := range cells {
		// Other gateways may report no routes at all.
		matchedNone := at.route == "" && (c.timed > 0 || r.ofNodes[at.group])
		addTo := func(selection Subject) {
			for _, i := range r.bySelection[selection] {
				if matchedNone {
					all[i][at.step].requests += c.failed
					all[i][at.step].failed += c.failed
					all[i][at.step].unjudged += c.all - c.failed
				} else {
					c.judge(&all[i][at.step], at.status, r.firstSlow[i])
				}
			}
		}
		addTo(Subject{Group: at.group})
		if r.named[at.endpoint] {
			addTo(Subject{Group: at.group, Method: at.method, Route: at.route})
		}
	}
	return all
}

// judge adds the verdicts of c to some sums. firstSlow is the index of the first slow bucket, or 0 for none.
func (c *cell) judge(to *sums, status, firstSlow int) {
	served := c.all - c.failed - c.rejected - c.abandoned
	to.requests += served + c.failed
	to.failed += c.failed
	to.unjudged += c.rejected + c.abandoned
	if firstSlow == 0 || status == http.StatusSwitchingProtocols {
		return
	}
	served = max(served, 0)
	to.untimed += min(c.all-c.timed, served)
	if c.buckets == nil {
		return
	}
	var beyond float64
	for _, n := range c.buckets[firstSlow:] {
		beyond += n
	}
	// Failures are taken to be the slowest, so that no request counts twice. Rejections are quick.
	slow := min(max(beyond-c.failed, 0), served+c.abandoned)
	to.slow += slow
	to.requests += max(slow-served, 0) // An abandoned request counts only if it is slow.
	to.maybeSlow += min(beyond, served+c.abandoned) - slow
}
