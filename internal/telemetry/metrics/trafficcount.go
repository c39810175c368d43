package metrics

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file gives the store of traffic what it only counts: the requests of
// other services, and those of gateways whose samples are discarded or cannot be stored.

// counts reports whether m is counted. A service may be declared as a gateway, and then counts from
// its last points, which usually the TSDB has.
func (w *writer) counts(m *wire.Metric, role dialect.Role, d *dialect.Dialect) bool {
	if role != dialect.Service || w.s.views == nil {
		return meaning.Has(m, d) || krakend.IsStage(m.Name)
	}
	how, ok := meaning.Of(m.Name, m.Unit)
	return ok && how.Signal == tally.Responses
}

// count counts the metrics of w.taken, and leaves them to the TSDB. That tells the sender of any
// fault, and the follower of the store counts the points that were left out.
func (w *writer) count(x rowstore.Export, res *resource, rm *wire.Resource, d *dialect.Dialect) {
	hits, misses := w.hits, w.misses
	x.Budget, x.Unstored = nil, w.full
	var last map[*wire.Point]rowstore.Inherited
	if w.lastPoints != nil {
		x.Continues, last = w.lastPoints(w.origin, rm)
	}
	err := w.s.traffic.Write(x, func(to *rowstore.Writer) {
		for _, i := range w.taken {
			m := &rm.Metrics[i]
			k, _ := kindOf(m)
			fam, err := w.family(res, familyKey{m.Name, m.Unit, m.Scope, m.ScopeVersion, k}, m.Description)
			if err != nil {
				continue
			}
			var room [2]*attrSetTable
			sets := w.setsOf(room[:0], to, fam, len(res.base), rm, d)
			form, _ := w.formOf(rm, m, k)
			form.Hidden = true
			for j := range m.Points {
				to.Last = last[&m.Points[j]]
				_, _ = w.trafficPoint(to, fam, sets, form, &m.Points[j])
			}
		}
	})
	if err != nil {
		w.s.log.Debug("could not count the requests of an export", "sender", x.Node, "err", err)
	}
	w.taken, w.prevFamily, w.hits, w.misses = w.taken[:0], nil, hits, misses
}

// A lastPointsFunc returns up to when a resource was counted elsewhere, or 0, and the points that its own continue.
type lastPointsFunc = func(binnacle.Origin, *wire.Resource) (int64, map[*wire.Point]rowstore.Inherited)

// ContinueCounts makes new streams count from the points that last returns, or stops that if last is
// nil. It reports whether it applies, which is only with Options.Discard, because otherwise the TSDB
// has those points. It is for package activity, which finds them in the checkpoint of an older version.
func (s *Store) ContinueCounts(last lastPointsFunc) bool {
	if s.opts.Discard {
		s.continued.Store(last)
	}
	return s.opts.Discard
}

// countOnly counts the requests of a batch while the disk is full, and stores no sample.
func (s *Store) countOnly(o binnacle.Origin, md *wire.Metrics) {
	w := writers.Get().(*writer)
	defer w.release()
	w.begin(s, o, time.Now())
	w.full = true
	for i := range md.Resources {
		rm := &md.Resources[i]
		w.unlockResource()
		_, _ = w.traffic(w.enter(rm), rm) // Only storing fails.
	}
}
