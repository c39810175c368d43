package replication

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/peering"
)

// Signal is Metrics or Traces.
type Signal int

// The signals. Their numbers are stored.
const (
	Metrics Signal = iota
	Traces
	numSignals
)

func (s Signal) String() string { return [numSignals]string{"metrics", "traces"}[s] }

// holes are the times of which a manager lacks telemetry that a peer may have.
type holes [numSignals]timerange.Spans

// maxHoles bounds the holes of a signal; beyond it the oldest two become one.
const maxHoles = 64

// withHole returns a copy of some holes that has a further one.
func withHole(known timerange.Spans, since, until time.Time) timerange.Spans {
	all := timerange.Union(append(slices.Clone(known), inUTC(since, until))...)
	if len(all) > maxHoles {
		all[1].Since = all[0].Since
		all = all[1:]
	}
	return all
}

func inUTC(since, until time.Time) timerange.Span {
	return timerange.Span{Since: since.UTC(), Until: until.UTC()}
}

func asRanges(spans timerange.Spans) (ranges []api.TimeRange) {
	for _, s := range spans {
		ranges = append(ranges, api.TimeRange{From: s.Since, To: s.Until})
	}
	return ranges
}

// addHole notes that telemetry of a peer is missing for good.
func (r *Replicator) addHole(from, to time.Time, of peering.Peer, why error, signals ...Signal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if from.Before(to) && len(r.progress.Holes[signals[0]].Within(inUTC(from, to))) == 0 {
		r.log.Warn("this manager is missing telemetry from another manager; queries for that time are forwarded to a peer", "peer", of.Name, "from", from.UTC(), "to", to.UTC(), "err", why)
	}
	for _, s := range signals {
		r.progress.Holes[s] = withHole(r.progress.Holes[s], from, to)
	}
}

// retained leaves out the holes that are older than all spans, and than a retention of the metrics.
func (r *Replicator) retained(h holes, ofMetrics time.Duration) holes {
	now := time.Now()
	if r.o.Aged != nil {
		now = r.o.Aged()
	}
	for s, retention := range [numSignals]time.Duration{ofMetrics, r.o.TracesRetention} {
		h[s] = slices.DeleteFunc(slices.Clone(h[s]), func(hole timerange.Span) bool { return now.Sub(hole.Until) > retention })
	}
	return h
}

// countsRetention returns for how long a hole of the metrics lacks counts.
func (r *Replicator) countsRetention() time.Duration {
	return max(r.o.MetricsRetention, r.o.CountsRetention)
}
