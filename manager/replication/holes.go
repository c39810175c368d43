package replication

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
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
type holes [numSignals]ranges

// ranges are ordered and do not touch. Methods return new slices.
type ranges []api.TimeRange

// maxRanges bounds ranges; beyond it the oldest two become one.
const maxRanges = 64

func (rs ranges) with(from, to time.Time) ranges {
	if !from.Before(to) {
		return rs
	}
	all := append(slices.Clone(rs), api.TimeRange{From: from.UTC(), To: to.UTC()})
	slices.SortFunc(all, func(a, b api.TimeRange) int { return a.From.Compare(b.From) })
	out := all[:1]
	for _, r := range all[1:] {
		if last := &out[len(out)-1]; r.From.After(last.To) {
			out = append(out, r)
		} else if r.To.After(last.To) {
			last.To = r.To
		}
	}
	if len(out) > maxRanges {
		out[1].From = out[0].From
		out = out[1:]
	}
	return out
}

// within returns the parts between from and to.
func (rs ranges) within(from, to time.Time) (out ranges) {
	for _, r := range rs {
		if r.From.Before(from) {
			r.From = from.UTC()
		}
		if r.To.After(to) {
			r.To = to.UTC()
		}
		if r.From.Before(r.To) {
			out = append(out, r)
		}
	}
	return out
}

func (rs ranges) total() (d time.Duration) {
	for _, r := range rs {
		d += r.To.Sub(r.From)
	}
	return d
}

// addHole notes that telemetry of a peer is missing for good.
func (r *Replicator) addHole(from, to time.Time, of peering.Peer, why error, signals ...Signal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if from.Before(to) && len(r.progress.Holes[signals[0]].within(from, to)) == 0 {
		r.log.Warn("this manager is missing telemetry from another manager; queries for that time are forwarded to a peer", "peer", of.Name, "from", from.UTC(), "to", to.UTC(), "err", why)
	}
	for _, s := range signals {
		r.progress.Holes[s] = r.progress.Holes[s].with(from, to)
	}
}

// retained leaves out the holes that are older than all spans, and than a retention of the metrics.
func (r *Replicator) retained(h holes, ofMetrics time.Duration) holes {
	now := time.Now()
	if r.o.Aged != nil {
		now = r.o.Aged()
	}
	for s, retention := range [numSignals]time.Duration{ofMetrics, r.o.TracesRetention} {
		h[s] = slices.DeleteFunc(slices.Clone(h[s]), func(hole api.TimeRange) bool { return now.Sub(hole.To) > retention })
	}
	return h
}

// countsRetention returns for how long a hole of the metrics lacks counts.
func (r *Replicator) countsRetention() time.Duration {
	return max(r.o.MetricsRetention, r.o.CountsRetention)
}
