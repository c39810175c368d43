package activity

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file reads the products that have histograms of their own. Both those and the
// conventions' are always followed, and the sender's role decides which of them count.
// A declaration therefore counts from the next export on, and nothing from before it.

// assignRole updates the role and the group of s, and gives that group to the export.
func (in *ingest) assignRole(s *sender, service string) {
	role, group := in.o.Declared.RoleOf(in.origin, service, in.dialect)
	// A gateway that was recognized stays one, because not every export shows its product.
	gateway := role == dialect.Gateway || s.info.Gateway && s.group == ""
	if s.group != group || s.info.Gateway != gateway || s.shared == nil {
		s.group, s.info.Gateway = group, gateway
		s.forgetTargets()
	}
	in.origin.Group = group
}

// ofProduct reports whether m is one of the dialect's own histograms.
func (in *ingest) ofProduct(m *wire.Metric) bool {
	return slices.ContainsFunc(in.dialect.Histograms, func(h dialect.Histogram) bool { return h.Name == m.Name })
}

// productHistograms processes the dialect's own histograms, in the order of its table.
func (in *ingest) productHistograms(rm *wire.Resource) {
	for i := range in.dialect.Histograms {
		h := &in.dialect.Histograms[i]
		how, ok := meaning.OfHistogram(h, rm)
		if !ok {
			continue
		}
		for _, m := range rm.Metrics {
			if m.Name != h.Name {
				continue
			}
			if h.Unless != "" { // another row may read the same points, and has their streams and cells
				m.Name, m.Points = m.Name+" for "+h.Unless, slices.Clone(m.Points)
				for j := range m.Points {
					m.Points[j].Cell = nil
				}
			}
			in.metric(how, &m)
		}
	}
}

// counted reports whether the sender's role counts the streams at p.
func (in *ingest) counted(p *place) bool {
	return (p.histogram != nil) == (len(in.dialect.Histograms) > 0 && in.sender.isGateway())
}

// response is what a histogram of all requests has in common with those by route.
type response struct {
	method string
	status int
}

// uncounted returns the part of an increase that no other histogram has counted, or nil.
// A request can reach the two histograms in different exports, so the balance is carried over.
func (in *ingest) uncounted(p *place, inc *increase) *increase {
	if !in.counted(p) {
		return nil
	}
	if p.histogram == nil || p.signal == tally.Calls {
		return inc
	}
	s, r := in.sender, response{p.method, p.status}
	if s.routed == nil {
		s.routed = map[response]uint64{}
	}
	if p.histogram.Counts == dialect.Requests {
		s.routed[r] += inc.count
		return inc
	}
	rest := cumulativeOf(inc)
	if s.routed[r] -= rest.take(s.routed[r]); rest.count == 0 {
		return nil
	}
	return new(rest.since(&cumulative{}))
}

// ofAnotherProcess reports whether in.cur, a cumulative point, is not from the process that st follows.
// Unmanaged replicas can share an identity, but the known products report exact start times.
func (in *ingest) ofAnotherProcess(st *stream, m *wire.Metric) bool {
	return st != nil && st.start != in.cur.start && !in.sender.managed && m.Temporality != wire.Delta && dialect.OfScope(m.Scope) != dialect.Conventions
}

// withStart adds the start time to a stream's hash if another process has or had the plain one.
func (in *ingest) withStart(plain uint64, m *wire.Metric) uint64 {
	hash, streams := mix(plain+uint64(in.cur.start)), in.sender.streams
	if streams[hash] != nil || in.ofAnotherProcess(streams[plain], m) {
		return hash
	}
	return plain
}

// freeRestarted frees the streams that restarts of an unmanaged gateway have left behind. It waits
// until streams are scarce, because they may be those of a replica that is cut off.
func (t *tables) freeRestarted(s *sender, crowded bool) {
	if s.info.Gateway && (crowded || len(s.streams) > t.o.MaxStreamsPerSender/2) {
		newest := s.newest().last
		t.freeStreams(s, func(st *stream) bool { return newest-st.t > maxLimit })
	}
}
