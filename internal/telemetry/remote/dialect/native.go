package dialect

import (
	"math"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// forNative rewrites an expression for an engine with native histograms. Senders
// choose the form of their histograms, so all but roll-ups are asked for in both.
func (d Dialect) forNative(e parser.Expr) parser.Expr {
	switch e := e.(type) {
	case *parser.MatrixSelector:
		return e
	case *parser.VectorSelector:
		return d.fromNative(e, e, true)
	case *parser.Call:
		if linear(e.Func) {
			if m, ok := unparen(e.Args[0]).(*parser.MatrixSelector); ok {
				return d.fromNative(e, m.VectorSelector.(*parser.VectorSelector), e.Func.Name == "last_over_time")
			}
		}
		if e.Func.Name == "resets" { // a count is reset with its histogram
			if m, ok := unparen(e.Args[0]).(*parser.MatrixSelector); ok {
				if base, suffix := d.split(Name(m.VectorSelector.(*parser.VectorSelector))); suffix == "_count" {
					return either(mapSelectors(e, func(s *parser.VectorSelector) *parser.VectorSelector { return nativeSelector(s, base) }), e)
				}
			}
		}
		if classic := d.classicCall(e); classic != nil {
			return either(mapChildren(e, d.forNative), classic)
		}
		if e.Func.Name == "histogram_quantile" {
			if h := mapSelectors(e.Args[1], d.wholeHistogram); d.yieldsHistograms(h) {
				return either(call(e.Func.Name, e.Args[0], h), e)
			}
		}
	}
	return mapChildren(e, d.forNative)
}

func either(native, classic parser.Expr) parser.Expr {
	if All(classic, isRollup) {
		return native
	}
	return binary(native, parser.LOR, classic)
}

// wholeHistogram turns a selector of all buckets into that of the native histogram.
func (d Dialect) wholeHistogram(s *parser.VectorSelector) *parser.VectorSelector {
	if base, suffix := d.split(Name(s)); suffix == bucket && len(without(s.LabelMatchers, model.BucketLabel)) == len(s.LabelMatchers) {
		return renamed(s, base)
	}
	return s
}

func nativeSelector(s *parser.VectorSelector, base string) *parser.VectorSelector {
	s = renamed(s, base)
	s.LabelMatchers = without(s.LabelMatchers, model.BucketLabel)
	return s
}

// fromNative computes e from native histograms if its one selector s has a
// classic name. named says that the result of e keeps the metric name.
func (d Dialect) fromNative(e parser.Expr, s *parser.VectorSelector, named bool) parser.Expr {
	base, suffix := d.split(Name(s))
	if base == "" {
		return e
	}
	h := mapSelectors(e, func(s *parser.VectorSelector) *parser.VectorSelector { return nativeSelector(s, base) })
	var native parser.Expr
	if suffix != bucket {
		native = call("histogram"+suffix, h)
	} else if native = buckets(h, d.Bounds(base), s.LabelMatchers); native == nil {
		return e
	}
	if named {
		native = withLabel(native, model.MetricNameLabel, Name(s))
	}
	return either(native, e)
}

// buckets returns the classic buckets of h that the matchers allow, or nil if they
// allow none. PromQL has no function for that, so each bucket is a term.
func buckets(h parser.Expr, bounds []float64, matchers []*labels.Matcher) (all parser.Expr) {
	total := call("histogram_count", h)
	for _, bound := range append(slices.Clip(bounds), math.Inf(1)) {
		le := strconv.FormatFloat(bound, 'f', -1, 64)
		if slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == model.BucketLabel && !m.Matches(le) }) {
			continue
		}
		below := binary(call("histogram_fraction", number(math.Inf(-1)), number(bound), h), parser.MUL, total)
		// The fraction of an empty histogram is NaN; its count is the 0 that is wanted.
		term := withLabel(binary(binary(below, parser.GTE, number(0)), parser.LOR, total), model.BucketLabel, le)
		if all != nil {
			term = binary(all, parser.LOR, term)
		}
		all = term
	}
	return all
}
