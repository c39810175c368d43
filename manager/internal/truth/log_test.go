package truth

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// A gateway is a node or the stock gateway, with the log of its clients and backends.
type gateway struct {
	id   binnacle.NodeID
	link *link
	log  []entry
}

// An entry is a request of a client, or a call if its key has a backend.
type entry struct {
	tally.Key
	ended time.Time
	took  time.Duration
}

// logRequest adds a request and its calls, which are made in parallel.
func (g *gateway) logRequest(begin time.Time, r *fleet.Request) {
	add := func(backend binnacle.BackendID, end fleet.Outcome, took time.Duration) {
		key := tally.Key{
			Group: g.link.origin.Group, Node: g.id, Method: r.Key().Method, Route: r.Key().Route, Backend: backend,
			Status: end.Status, Reason: end.Reason, Outcome: binnacle.OutcomeOf(end.Status, ""),
		}
		if g.link.origin.Managed {
			key.Revision = 1
		} else if backend != "" { // A stock KrakenD does not tell the port.
			address, _ := backend.Split()
			key.Backend = binnacle.MakeBackendID(address, 0)
		}
		g.log = append(g.log, entry{key, begin.Add(r.At + took), took})
	}
	var longest time.Duration
	if r.Refusal == (fleet.Outcome{}) {
		for i, call := range r.Calls {
			add(binnacle.BackendID(r.Endpoint.Backends[i].Host), fleet.Outcome{Status: call.Status, Reason: call.Failure()}, call.Latency)
			longest = max(longest, call.Latency)
		}
	}
	add("", r.Outcome(), longest)
}

// logRevision gives a revision to the entries that begin after a swap. A request begins with its calls.
func (g *gateway) logRevision(swapped time.Time, revision binnacle.Revision) {
	for i := range g.log {
		if g.log[i].ended.Add(-g.log[i].took).After(swapped) {
			g.log[i].Revision = revision
		}
	}
}

// A period is the time (since, until].
type period struct{ since, until time.Time }

func (p period) String() string {
	return fmt.Sprintf("(%s, %s]", p.since.UTC().Format(time.TimeOnly), p.until.UTC().Format(time.TimeOnly))
}

// shareIn returns the part of p that lies within another period, from 0 to 1.
func (p period) shareIn(other period) float64 {
	whole := p.until.Sub(p.since)
	outside := max(other.since.Sub(p.since), 0) + max(p.until.Sub(other.until), 0)
	return float64(max(whole-outside, 0)) / float64(whole)
}

// A batch counts the entries of one key that ended between two exports. That is all that OTLP tells
// of their times.
type batch struct {
	tally.Key
	period
	n float64
	// first and last are the period in Unix seconds, which are quicker to compare.
	first, last int64
	// estimate is the gap in which the manager says that it has spread the batch, or zero.
	estimate period
}

// batches returns the log of all gateways.
func (w *world) batches() (all []batch) {
	counts := map[batch]float64{}
	for _, g := range w.gateways {
		exports := slices.SortedFunc(slices.Values(g.link.exports), time.Time.Compare)
		for _, e := range g.log {
			next, _ := slices.BinarySearchFunc(exports, e.ended, time.Time.Compare)
			counts[batch{Key: e.Key, period: period{exports[next-1], exports[next]}}]++
		}
	}
	gaps := w.manager.pipeline.Metrics.Traffic().Gaps(w.begin, time.Now())
	for b, n := range counts {
		b.n = n
		b.first, b.last = b.since.Unix(), b.until.Unix()
		for _, g := range gaps {
			isEstimate := g.Cause == string(api.GapEstimated) && g.Node == b.Node && ofNodes(b.Key)
			if isEstimate && b.shareIn(period{g.Since, g.Until}) > 0 {
				b.estimate = period{g.Since, g.Until}
				b.first, b.last = g.Since.Unix(), g.Until.Unix()
			}
		}
		all = append(all, b)
	}
	return all
}

// A question selects entries of the log, and groups them into series.
type question struct {
	// by lists the dimensions as /v1/traffic does. It may also have outcome.
	by    string
	calls bool
	// only may be nil.
	only func(tally.Key) bool
	// atExport counts a batch at its end, as the samples of a gateway's own series do.
	atExport bool
}

// seriesOf returns the fields of k that tell the series of q apart.
func (q question) seriesOf(k tally.Key) (series tally.Key) {
	for dimension := range strings.SplitSeq(q.by, ",") {
		switch dimension {
		case "group":
			series.Group = k.Group
		case "node":
			series.Node = k.Node
		case "revision":
			series.Group, series.Revision = k.Group, k.Revision
		case "endpoint":
			series.Group = k.Group
			series.Method, series.Route = k.Method, k.Route
		case "backend":
			series.Backend = k.Backend
		case "status":
			series.Status = k.Status
		case "reason":
			series.Reason = k.Reason
		case "outcome":
			series.Outcome = k.Outcome
		}
	}
	return series
}

func (q question) selects(k tally.Key) bool {
	isCall := k.Backend != ""
	return isCall == q.calls && (q.only == nil || q.only(k))
}

// precision is that of stored times.
const precision = time.Millisecond

// bounds are the lowest and the highest count that is right.
type bounds struct{ least, most float64 }

// answer returns the right counts of a period by series.
//
// Nodes export at the end of each step, so their bounds are equal. If an edge of the period lies
// within an export interval, a reader has to estimate. It must then divide each batch in proportion
// to the time, and may only round either way.
func (q question) answer(log []batch, p period) map[tally.Key]bounds {
	all := map[tally.Key]bounds{}
	first, last := p.since.Unix(), p.until.Unix()
	for i := range log {
		b := &log[i]
		if b.last < first || b.first > last {
			continue
		}
		if b.estimate != (period{}) && !q.atExport && q.selects(b.Key) {
			// It may count anywhere within the gap.
			series, share := q.seriesOf(b.Key), b.estimate.shareIn(p)
			all[series] = bounds{all[series].least + b.n*math.Floor(share), all[series].most + b.n*math.Ceil(share)}
			continue
		}
		when := b.period
		if q.atExport {
			when.since = when.until.Add(-time.Nanosecond)
		}
		if !when.until.After(p.since) || !when.since.Before(p.until) || !q.selects(b.Key) {
			continue
		}
		n := b.n * when.shareIn(p)
		var imprecision float64
		if n < b.n {
			imprecision = b.n * float64(2*precision) / float64(b.until.Sub(b.since))
		}
		series := q.seriesOf(b.Key)
		all[series] = bounds{all[series].least + math.Floor(max(n-imprecision, 0)), all[series].most + math.Ceil(n+imprecision)}
	}
	return all
}
