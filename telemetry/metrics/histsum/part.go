package histsum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// resultName is the prefix of the metric names under which the engine reads results.
const resultName = "__binnacle_histsum_"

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
}

func (p part) needsBuckets() bool {
	return p.function == "histogram_quantile" || p.function == sumOfHistograms
}

// extractParts replaces each supported subexpression with a selector for its result.
func extractParts(e parser.Expr, lookback time.Duration) (parser.Expr, []part) {
	x := extractor{lookback: lookback}
	e = x.replace(e)
	return e, x.parts
}

type extractor struct {
	lookback time.Duration
	parts    []part
}

func (x *extractor) replace(e parser.Expr) parser.Expr {
	if p, ok := partOf(e); ok {
		i := slices.IndexFunc(x.parts, func(other part) bool { return other.text == p.text })
		if i < 0 {
			p.name, p.window = fmt.Sprint(resultName, len(x.parts)), cmp.Or(p.window, x.lookback)
			i, x.parts = len(x.parts), append(x.parts, p)
		}
		name := x.parts[i].name
		return &parser.VectorSelector{Name: name, LabelMatchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, name)}}
	}
	// Skip subqueries, which have their own steps.
	switch n := e.(type) {
	case *parser.ParenExpr:
		n.Expr = x.replace(n.Expr)
	case *parser.UnaryExpr:
		n.Expr = x.replace(n.Expr)
	case *parser.BinaryExpr:
		if m := n.VectorMatching; n.Op == parser.LAND && m.On && len(m.MatchingLabels) == 0 && never(n.RHS) {
			return n.RHS
		}
		n.LHS, n.RHS = x.replace(n.LHS), x.replace(n.RHS)
	case *parser.AggregateExpr:
		n.Expr = x.replace(n.Expr)
	case *parser.Call:
		for i := range n.Args {
			n.Args[i] = x.replace(n.Args[i])
		}
	}
	return e
}

// never reports whether e is vector(a) < b, with numbers for which that is false.
func never(e parser.Expr) bool {
	less, ok := unparen(e).(*parser.BinaryExpr)
	if !ok || less.Op != parser.LSS || less.ReturnBool {
		return false
	}
	call, ok := less.LHS.(*parser.Call)
	if !ok || call.Func.Name != "vector" {
		return false
	}
	a, _ := call.Args[0].(*parser.NumberLiteral)
	b, _ := less.RHS.(*parser.NumberLiteral)
	return a != nil && b != nil && a.Val >= b.Val
}

// partOf returns e as a part, if the fast path supports it.
func partOf(e parser.Expr) (p part, ok bool) {
	e = unparen(e)
	inner := e
	if call, ok := e.(*parser.Call); ok {
		if inner, ok = p.readFunction(call); !ok {
			return p, false
		}
	}
	sum, ok := unparen(inner).(*parser.AggregateExpr)
	if !ok || sum.Without || slices.Contains(sum.Grouping, model.MetricNameLabel) || slices.Contains(sum.Grouping, labels.BucketLabel) {
		return p, false
	}
	p.by = sum.Grouping
	v := p.readAggregation(sum)
	if v == nil || v.OriginalOffsetExpr != nil || v.Timestamp != nil || v.StartOrEnd != 0 || v.Anchored || v.Smoothed {
		return p, false
	}
	// Require one metric name. The engine reports an error for series that differ
	// only in their name.
	i := slices.IndexFunc(v.LabelMatchers, func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual })
	if i < 0 {
		return p, false
	}
	p.text, p.matchers, p.offset = e.String(), v.LabelMatchers, v.OriginalOffset
	return p, p.readMetric(v.LabelMatchers[i].Value)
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
	if v, ok := m.VectorSelector.(*parser.VectorSelector); ok && v.OriginalOffset >= 0 {
		return v
	}
	return nil
}

// readMetric reports whether the part suits a metric. Where the expression does not tell the type of
// the metric, its name must: only roll-ups have a colon, and a rate of a bare unit is one of histograms.
func (p *part) readMetric(name string) bool {
	counter, rollup := strings.HasSuffix(name, "_total"), strings.Contains(name, ":")
	switch {
	case virtual(name):
		return false
	case p.function == countOfSeries:
		return rollup && !counter
	case p.function == "" && counter:
		p.function = sumOfCounters
	case p.function == "":
		p.function = sumOfHistograms
		return len(p.by) == 0 && (rollup || strings.HasSuffix(name, "_seconds") || strings.HasSuffix(name, "_bytes"))
	}
	return true
}

// virtual reports whether a name may be a classic series that the store derives on
// read. Such a series has no chunks.
func virtual(name string) bool {
	for _, suffix := range []string{"_count", "_sum", "_bucket"} {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	return false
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
