package activity

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// counter processes the points of a counter, as histograms of requests that took no time.
func (in *ingest) counter(how meaning.Metric, m *wire.Metric) {
	in.process.sent = in.process.sent.With(how.Signal)
	in.self.points.Add(len(m.Points))
	for i := range m.Points {
		dp := &m.Points[i]
		if dp.NoValue || m.Type != wire.Sum || !(dp.Value >= 0 && dp.Value <= maxCount) {
			in.self.points.Dec()
			continue
		}
		in.cur = point{zero: uint64(dp.Value), exp: scale}
		in.times(dp.Start, dp.Time)
		st := in.known(dp)
		if st != nil && st.gap == nil && m.Temporality != wire.Delta && st.zero == in.cur.zero && st.start == in.cur.start {
			st.t = max(st.t, in.cur.t)
			continue
		}
		in.point(how, m, dp, st)
	}
}

func (p *place) key() tally.Key {
	k := tally.Key{Method: p.method, Route: p.route, Outcome: p.outcome, Status: p.status, ErrorType: p.errorType, Reason: p.reason}
	if p.signal.OfCalls() {
		k.Route, k.Backend = p.endpoint, p.backend
	}
	return k
}

// report collects an increase that may have a reason, or show one.
func (in *ingest) report(p *place, n uint64, as timing) {
	if !in.sender.isGateway() || p.regular() {
		return
	}
	in.reported.Add(p.signal, tally.Count{Key: p.key(), N: float64(n)})
	if t := &in.reportTiming; t.at == 0 {
		*t = as
	} else {
		t.from, t.at = min(t.from, as.from), max(t.at, as.at)
		t.late, t.spread, t.fresh = t.late || as.late, t.spread || as.spread, t.fresh && as.fresh
	}
}

// explain gives the failures of an export their reasons, and counts them.
func (in *ingest) explain() {
	as := in.reportTiming
	if as.at == 0 {
		return
	}
	in.reportTiming = timing{}
	in.reported.Explain(in.process.sent, in.endpoints.has)
	in.observed.Irregular, in.observed.FailedCalls = in.reported.Irregular, in.reported.Suspects()
	for i := range in.reported.Irregular {
		c := &in.reported.Irregular[i]
		in.countIn(rollupEndpointIrregular, c, as)
		in.countIn(rollupNodeIrregular, c, as)
		if c.Reason != "" {
			in.countIn(rollupFailedRequests, c, as)
		}
	}
	for i := range in.reported.FailedCalls {
		in.countIn(rollupFailedCalls, &in.reported.FailedCalls[i], as)
	}
	for i := range in.reported.ErrorStatuses {
		in.countIn(rollupErrorStatuses, &in.reported.ErrorStatuses[i], as)
	}
}

// countIn adds c to the counter of a kind.
func (in *ingest) countIn(kd rollupKind, c *tally.Count, as timing) {
	id := in.baseID(binnacle.OK)
	id.kind, id.node, id.status, id.reason, id.derived, id.empty = kd, in.sender.id, int32(c.Status), c.Reason, c.Derived, c.Empty
	if kd == rollupEndpointIrregular || kd == rollupFailedRequests {
		id.method, id.route = c.Method, c.Route
	}
	switch kd {
	case rollupEndpointIrregular:
		id.node = ""
	case rollupFailedCalls:
		id.status = 0
	case rollupErrorStatuses:
		id.reason, id.derived = "", false
	}
	if kd.wide() {
		id.managed, id.revision = false, 0
		if c.Backend != "" {
			id.address, id.port = c.Backend.Split()
		}
	}
	inc := increase{count: uint64(c.N), zero: uint64(c.N)}
	if r := in.rollups.rollupOf(id); r != nil {
		r.fed, r.life = max(r.fed, in.wall), keepAlive*1e6
		in.addTo(r, &inc, as)
	}
	if id.incomplete() {
		for _, kid := range id.keys() {
			if k := in.keyOf(kid); k != nil {
				k.record(incomplete, &inc, as.at, in.wall/second, &in.space)
				k.touched++
			}
		}
	}
}

// incomplete reports whether a counter is of failures that the outcome takes for successes.
func (id rollupID) incomplete() bool {
	return !id.kind.wide() && id.reason != "" && id.status >= 200 && id.status < 400
}
