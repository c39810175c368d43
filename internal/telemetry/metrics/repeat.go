package metrics

import (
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
// A worker leaves out such points (package sparse). The store of traffic has nearly all such metrics,
// and marks of its own.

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

// export appends one export of a metric, and returns the newest time stored, or 0.
func (w *writer) export(res *resource, fam *family, rm *wire.Resource, m *wire.Metric) int64 {
	var mark sparse.Mark
	marked := false
	if w.origin.Managed && w.repeatable(fam) {
		mark, marked = sparse.Of(rm, m.Name)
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
// a value that never returns to an earlier one, so that a late sample cannot alter what is repeated.
func (w *writer) repeatable(fam *family) bool {
	k := fam.key.kind
	return k == kindCounter || k == kindExponential || k == kindHistogram && w.s.opts.Histograms == Native
}

// mark stores that the export of fam at t repeats what was stored since full.
func (w *writer) mark(fam *family, t, full int64) bool {
	if fam.mark == nil {
		pairs := []string{markLabels[nameLabel], fam.name}
		for _, l := range fam.base {
			if l.value != "" {
				pairs = append(pairs, markLabels[l.name], l.value)
			}
		}
		fam.mark = &Series{lbls: labels.FromStrings(pairs...)}
	}
	app := w.app
	if t, ok := app.(tapped); ok {
		app = t.AppenderV2
	}
	return fam.mark.appendFloat(app, t, float64(full), storage.AppendV2Options{}) == nil
}
