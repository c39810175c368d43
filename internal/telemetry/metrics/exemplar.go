package metrics

import (
	"cmp"
	"encoding/hex"
	"slices"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	traceIDLabel = "trace_id"
	spanIDLabel  = "span_id"
)

// exemplars converts those exemplars of a point that are newer than the newest
// one seen before, sorted by time: SDKs send the same ones with each export,
// and the TSDB drops what is out of order. The result is valid until the next
// call.
func (w *writer) exemplars(src []wire.Exemplar, seen *uint64, at int64) []exemplar.Exemplar {
	w.exs = w.exs[:0]
	if len(src) == 0 {
		return nil
	}
	newest := *seen
	for i := range src {
		ex := &src[i]
		if ex.Time <= *seen && ex.Time != 0 {
			continue
		}
		newest = max(newest, ex.Time)
		if !ex.HasValue {
			continue
		}
		e := exemplar.Exemplar{Ts: millis(ex.Time), HasTs: true, Value: ex.Value, Labels: w.exemplarLabels(ex)}
		if ex.Time == 0 {
			e.Ts = at
		}
		w.exs = append(w.exs, e)
	}
	*seen = newest
	slices.SortStableFunc(w.exs, func(a, b exemplar.Exemplar) int {
		// By value within a millisecond: the TSDB takes only that order.
		return cmp.Or(cmp.Compare(a.Ts, b.Ts), cmp.Compare(a.Value, b.Value))
	})
	w.exemplarCount += len(w.exs)
	return w.exs
}

// exemplarLabels returns an exemplar's IDs, plus its filtered attributes if they all
// fit.
func (w *writer) exemplarLabels(ex *wire.Exemplar) labels.Labels {
	b := &w.labels.scratch
	b.Reset()
	ids := 0 // The IDs and their names are ASCII.
	addID := func(k, v string) {
		ids += len(k) + len(v)
		b.Add(k, v)
	}
	// Both IDs take one allocation.
	text := string(hex.AppendEncode(hex.AppendEncode(make([]byte, 0, 48), ex.SpanID), ex.TraceID))
	if hasBits(ex.SpanID) {
		addID(spanIDLabel, text[:2*len(ex.SpanID)])
	}
	if hasBits(ex.TraceID) {
		addID(traceIDLabel, text[2*len(ex.SpanID):])
	}
	runes := ids
	for a := range ex.Attrs.All() {
		runes += utf8.RuneCountInString(a.Key) + utf8.RuneCountInString(a.Value.View())
	}
	if runes == ids { // The IDs are in order.
		return b.Labels()
	}
	if runes <= exemplar.ExemplarMaxLabelSetLength {
		for a := range ex.Attrs.All() {
			v := a.Value.View()
			if name, err := labelName(a.Key, plainNames); err == nil && name != "" && v != "" && name != traceIDLabel && name != spanIDLabel {
				b.Add(name, w.labels.clean(v))
			}
		}
	}
	b.Sort()
	return b.Labels()
}

// hasBits reports whether an ID is set. OTLP treats all zeros as missing.
func hasBits(id []byte) bool {
	return slices.ContainsFunc(id, func(b byte) bool { return b != 0 })
}

// millis turns Unix nanoseconds into milliseconds.
func millis(ts uint64) int64 { return int64(ts / 1e6) }
