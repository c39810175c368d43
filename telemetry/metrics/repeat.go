package metrics

import (
	"hash/maphash"
	"math"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	binnacle "github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Most series of a wide gateway do not change between two exports. Such a point is not stored.
// Instead the export gets one sample in its metric's mark series, whose value is the time of
// the last export that was stored in full. It means: every series of this metric and process
// that has a sample since then has the same value now. repeatquery.go reads it so.
//
// A worker leaves out such points itself (package sparse). Those of other gateways are
// left out here.

// markLabels maps the labels that identify a metric of one process to those of its mark
// series. No sender can write these names, and no selector of ordinary labels finds them.
var markLabels = map[string]string{
	nameLabel:              markPrefix + "name__",
	binnacle.LabelJob:      markPrefix + "job__",
	binnacle.LabelInstance: markPrefix + "instance__",
	binnacle.LabelGroup:    markPrefix + "group__",
	binnacle.LabelProcess:  markPrefix + "process__",
}

const markPrefix = "__repeat_"

// repeats is what a family keeps to leave out unchanged points.
type repeats struct {
	mark Series
	// full is the time of the last export that was stored in full, in Unix ms. It is 0 if
	// the next one must be.
	full    int64
	serial  uint16 // of the newest export; wraps around
	members int    // points of the newest export
}

// A point's digest has the serial number of its newest export in the lowest bits, and a hash
// of its value above.
const serialMask = 1<<16 - 1

type unchangedPoint struct {
	p  *point
	dp *wire.Point
}

// export appends one export of a metric, and returns the newest time stored, or 0.
func (w *writer) export(res *resource, fam *family, rm *wire.Resource, m *wire.Metric) int64 {
	repeatable := w.repeatable(res, fam)
	var mark sparse.Mark
	marked := false
	if repeatable && w.origin.Managed {
		mark, marked = sparse.Of(rm, m.Name)
	}
	_, dense := w.app.(tapped) // a remote engine needs every sample
	if t := millis(m.Points[0].Time); repeatable && !marked && !dense && !w.s.opts.Discard && len(m.Points) > sparse.MinOmitted && t > fam.at {
		w.changed(res, fam, m, t)
		return fam.at
	}
	if fam.repeats != nil {
		fam.repeats.full = 0
	}
	at, before := fam.at, fam.before
	w.all(res, fam, m)
	newest := fam.at
	if marked && mark.Sparse() && newest >= mark.Time {
		w.mark(fam, mark.Time, mark.Full)
		if mark.Previous != at {
			// An export is missing, so a series that is unknown now need not be new. See zeroAt.
			fam.at, fam.before = at, before
		}
	}
	return newest
}

// repeatable reports whether the points of fam can be left out when they do not change. It takes
// a gateway, which reports each metric from one scope, and a value that never returns to an
// earlier one, so that a late sample cannot alter what is repeated.
func (w *writer) repeatable(res *resource, fam *family) bool {
	k := fam.key.kind
	return (k == kindCounter || k == kindExponential || k == kindHistogram && w.s.opts.Histograms == Native) &&
		(res.owner.managed || strings.HasPrefix(fam.key.scope, krakendScope))
}

// changed appends the changed points of an export at t that has all points. It appends the
// others too if they are few, if a point is gone, or if the last full export is too old.
func (w *writer) changed(res *resource, fam *family, m *wire.Metric, t int64) {
	r := fam.ensureRepeats()
	before := uint64(r.serial)
	r.serial = max(r.serial+1, 1) // 0 is that of new points
	young, even := t-r.full < sparse.MaxAge.Milliseconds(), true
	known, members := 0, 0
	for i := range m.Points {
		dp := &m.Points[i]
		p := w.find(res, fam, dp)
		if p == nil {
			continue
		}
		even = even && millis(dp.Time) == t
		old, value := p.digest, w.s.cache.digest(dp)
		if young && old == value|before && (p.shape != nil || len(dp.Exemplars) == 0) {
			w.unchanged = append(w.unchanged, unchangedPoint{p, dp})
		} else if !w.store(res, fam, p, dp) {
			continue
		}
		p.digest = value | uint64(r.serial)
		members++
		if old&serialMask == before {
			known++
		}
	}
	if len(w.unchanged) < sparse.MinOmitted || known != r.members || !even || !w.mark(fam, t, r.full) {
		r.full = t
		for _, u := range w.unchanged {
			even = w.store(res, fam, u.p, u.dp) && even
		}
		if !even {
			r.full = 0
		}
	} else {
		fam.stamp(t)
	}
	r.members = members
	clear(w.unchanged)
	w.unchanged = w.unchanged[:0]
}

// digest returns a hash of the value of a cumulative point, with room for a serial number.
func (c *cache) digest(dp *wire.Point) uint64 {
	if dp.NoValue {
		return 0
	}
	return maphash.Comparable(c.seed, [4]uint64{dp.Start, dp.Count, math.Float64bits(dp.Sum), math.Float64bits(dp.Value)}) &^ serialMask
}

func (f *family) ensureRepeats() *repeats {
	if f.repeats == nil {
		f.repeats = new(repeats)
	}
	return f.repeats
}

// mark stores that the export of fam at t repeats what was stored since full.
func (w *writer) mark(fam *family, t, full int64) bool {
	s := &fam.ensureRepeats().mark
	if s.lbls.IsEmpty() {
		pairs := []string{markLabels[nameLabel], fam.name}
		for _, l := range fam.base {
			if l.value != "" {
				pairs = append(pairs, markLabels[l.name], l.value)
			}
		}
		s.lbls = labels.FromStrings(pairs...)
	}
	app := w.app
	if t, ok := app.(tapped); ok {
		app = t.AppenderV2
	}
	return s.appendFloat(app, t, float64(full), storage.AppendV2Options{}) == nil
}
