package histsum

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/views"
)

// This file recognizes the subexpressions that the fast path evaluates.

// What a part computes, if that is not one of PromQL's functions of a histogram.
const (
	sumOfCounters   = "sum of counters"
	sumOfHistograms = "sum of histograms"
	countOfSeries   = "count of series"
)

// part is a subexpression that the fast path evaluates.
type part struct {
	name     string // of its result
	text     string // the expression
	function string // a function of PromQL, or one of the constants above
	quantile float64
	by       []string
	rate     bool // else increase
	matchers []*labels.Matcher
	// window is the lookback for countOfSeries.
	window, offset time.Duration
	// call is "rate", "increase" or "count", for the select hints.
	call string

	// inTraffic says that the store of traffic has its metric.
	inTraffic bool

	// at is the time of its @ modifier, or nil. subqueries are those around it, from the outside in.
	at         *int64
	subqueries []*parser.SubqueryExpr

	// classic is set for x_count, x_sum and x_bucket. matchers and by are then those of x.
	classic *classicPart
}

// classicPart has what only a part of classic series needs.
type classicPart struct {
	kind    views.Classic
	byBound bool              // the sum is by le
	bounds  []*labels.Matcher // of le
	text    string            // the sum of these series, by le too
}

func (p part) needsBuckets() bool {
	if p.classic != nil {
		return p.classic.kind == views.ClassicBuckets
	}
	return p.function == "histogram_quantile" || p.function == sumOfHistograms
}

// partOf returns e as a part, if the fast path supports it.
func (x *extractor) partOf(e parser.Expr) (p part, ok bool) {
	e = unparen(e)
	inner := e
	if call, ok := e.(*parser.Call); ok && call.Func.Name != "rate" && call.Func.Name != "increase" {
		if inner, ok = p.readFunction(call); !ok {
			return p, false
		}
	}
	sum, isAggregated := unparen(inner).(*parser.AggregateExpr)
	if !isAggregated { // Each series is then a group of its own.
		sum = &parser.AggregateExpr{Op: parser.SUM, Expr: inner, Without: true}
	}
	v := p.readAggregation(sum)
	if v == nil || v.OriginalOffsetExpr != nil || v.Anchored || v.Smoothed || slices.Contains(sum.Grouping, model.MetricNameLabel) {
		return p, false
	}
	// Require one metric name. The engine reports an error for series that differ
	// only in their name.
	i := slices.IndexFunc(v.LabelMatchers, func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual })
	if i < 0 {
		return p, false
	}
	p.text, p.matchers, p.offset, p.at = e.String(), v.LabelMatchers, v.OriginalOffset, v.Timestamp
	name := v.LabelMatchers[i].Value
	base, kind := splitClassic(name)
	p.inTraffic = x.traffic != nil && x.traffic.HasTraffic(base)

	// A counted window of a roll-up must have one answer in every spelling. Shorter windows have that anyway.
	isCounted := p.inTraffic && views.RollupLabels(base) != nil && p.window.Milliseconds() >= views.CountedWindow
	p.by = sum.Grouping
	switch {
	case !isCounted && (sum.Without || len(x.subqueries) > 0):
		return p, false
	case sum.Without:
		p.by = views.RollupLabels(base)
		if kind == views.ClassicBuckets {
			p.by = append(p.by, labels.BucketLabel)
		}
		p.by = slices.DeleteFunc(p.by, func(name string) bool { return slices.Contains(sum.Grouping, name) })
	}
	if kind != views.NotClassic {
		isDerived := p.inTraffic && !x.traffic.HasTraffic(name)
		return p, isDerived && p.readClassic(base, kind, sum.Expr)
	}
	return p, !slices.Contains(p.by, labels.BucketLabel) && p.readMetric(name)
}

// readFunction returns the histogram that a supported function is applied to.
func (p *part) readFunction(call *parser.Call) (arg parser.Expr, ok bool) {
	switch p.function = call.Func.Name; p.function {
	case "histogram_count", "histogram_sum", "histogram_avg":
		return call.Args[0], true
	case "histogram_quantile":
		if q, ok := unparen(call.Args[0]).(*parser.NumberLiteral); ok && q.Val >= 0 && q.Val <= 1 { // else the engine warns
			p.quantile = q.Val
			return call.Args[1], true
		}
	}
	return nil, false
}

// readAggregation returns the selector within a sum of rates or a count, or nil.
func (p *part) readAggregation(sum *parser.AggregateExpr) *parser.VectorSelector {
	if v, ok := unparen(sum.Expr).(*parser.VectorSelector); ok && sum.Op == parser.COUNT && p.function == "" && v.OriginalOffset > 0 {
		p.function, p.call = countOfSeries, "count"
		return v
	}
	rate, ok := unparen(sum.Expr).(*parser.Call)
	if !ok || sum.Op != parser.SUM || rate.Func.Name != "rate" && rate.Func.Name != "increase" {
		return nil
	}
	m, ok := unparen(rate.Args[0]).(*parser.MatrixSelector)
	if !ok || m.RangeExpr != nil || m.Range <= 0 {
		return nil
	}
	p.rate, p.call, p.window = rate.Func.Name == "rate", rate.Func.Name, m.Range
	v, _ := m.VectorSelector.(*parser.VectorSelector)
	return v
}

// readMetric reports whether the part suits a metric. Where the expression does not tell the type of
// the metric, its name must: only roll-ups have a colon, and a rate of a bare unit is one of histograms.
func (p *part) readMetric(name string) bool {
	counter, rollup := strings.HasSuffix(name, "_total"), strings.Contains(name, ":")
	switch {
	case p.function == countOfSeries:
		return rollup && !counter
	case p.function == "" && counter:
		p.function = sumOfCounters
	case p.function == "":
		p.function = sumOfHistograms
		return rollup || (len(p.by) == 0 && (strings.HasSuffix(name, "_seconds") || strings.HasSuffix(name, "_bytes")))
	}
	return true
}

// readClassic makes p a part of the classic series of the histogram base, and reports whether it can be one.
// rate is the expression that p adds up.
func (p *part) readClassic(base string, kind views.Classic, rate parser.Expr) bool {
	isBuckets := kind == views.ClassicBuckets
	c := &classicPart{kind: kind, byBound: isBuckets && slices.Contains(p.by, labels.BucketLabel)}
	matchers := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, base)}
	names := 0
	for _, m := range p.matchers {
		switch m.Name {
		case model.MetricNameLabel:
			names++
		case labels.BucketLabel:
			c.bounds = append(c.bounds, m)
		default:
			matchers = append(matchers, m)
		}
	}
	suitsFunction := p.function == "" || (p.function == "histogram_quantile" && c.byBound)
	if !suitsFunction || names > 1 || (!isBuckets && len(c.bounds) > 0) {
		return false
	}
	p.classic, p.matchers = c, matchers
	p.by = slices.DeleteFunc(slices.Clone(p.by), func(name string) bool { return name == labels.BucketLabel })
	sum := &parser.AggregateExpr{Op: parser.SUM, Expr: rate, Grouping: p.by}
	if isBuckets {
		sum.Grouping = append(slices.Clone(p.by), labels.BucketLabel)
	}
	c.text = sum.String()
	return true
}

// splitClassic returns the histogram from which the store may derive a classic series on read. Such a
// series has no chunks. For any other name, it returns that name.
func splitClassic(name string) (base string, kind views.Classic) {
	for kind, suffix := range [...]string{views.ClassicCount: "_count", views.ClassicSum: "_sum", views.ClassicBuckets: "_bucket"} {
		if base, ok := strings.CutSuffix(name, suffix); ok && suffix != "" {
			return base, views.Classic(kind)
		}
	}
	return name, views.NotClassic
}

func unparen(e parser.Expr) parser.Expr {
	for {
		p, ok := e.(*parser.ParenExpr)
		if !ok {
			return e
		}
		e = p.Expr
	}
}
