package dialect

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// forClassic rewrites an expression that yields numbers for an engine without
// native histograms.
func (d Dialect) forClassic(e parser.Expr) parser.Expr {
	if d.yieldsHistograms(e) { // only its presence matters, as in count(x)
		return d.part(e, count)
	}
	if c, ok := e.(*parser.Call); ok {
		if classic := d.classicCall(c); classic != nil {
			return classic
		}
		// MetricsQL takes timestamp(expression) for a subquery, with a step of its own.
		if c.Func.Name == "timestamp" {
			if _, plain := unparen(c.Args[0]).(*parser.VectorSelector); !plain {
				return binary(binary(d.forClassic(c.Args[0]), parser.MUL, number(0)), parser.ADD, call("time"))
			}
		}
	}
	return mapChildren(e, d.forClassic)
}

// classicCall returns the classic form of a function of native histograms, or
// nil if c is none.
func (d Dialect) classicCall(c *parser.Call) parser.Expr {
	last := len(c.Args) - 1
	if last < 0 || !d.yieldsHistograms(c.Args[last]) {
		return nil
	}
	h := c.Args[last]
	switch c.Func.Name {
	case "histogram_count":
		return binary(d.part(h, count), parser.MUL, number(1)) // drops the metric name
	case "histogram_sum":
		return binary(d.part(h, sum), parser.MUL, number(1))
	case "histogram_avg":
		return binary(d.part(h, sum), parser.DIV, d.part(h, count))
	case "histogram_quantile", "histogram_fraction", "histogram_stddev", "histogram_stdvar":
		return mapChildren(c, d.operand(bucket))
	}
	return nil
}

// operand returns the rewriting for the operands of an expression over one part.
func (d Dialect) operand(suffix string) func(parser.Expr) parser.Expr {
	return func(e parser.Expr) parser.Expr {
		if d.yieldsHistograms(e) {
			return d.part(e, suffix)
		}
		return d.forClassic(e)
	}
}

// part turns an expression that yields histograms into one that yields their
// buckets, counts or sums.
func (d Dialect) part(e parser.Expr, suffix string) parser.Expr {
	if s, ok := e.(*parser.VectorSelector); ok {
		return renamed(s, Name(s)+suffix)
	}
	out := mapChildren(e, d.operand(suffix))
	switch out := out.(type) {
	case *parser.Call:
		// MetricsQL's rate is the slope of the samples that there are, so a revision
		// that ends and the next that begins would both count in full.
		if m, ok := out.Args[0].(*parser.MatrixSelector); ok && out.Func.Name == "rate" && All(m, isRollup) {
			return binary(call("increase", m), parser.DIV, number(m.Range.Seconds()))
		}
	case *parser.AggregateExpr:
		if suffix == bucket && !out.Without {
			out.Grouping = withLe(out.Grouping)
		}
	case *parser.BinaryExpr:
		if suffix == bucket && out.VectorMatching != nil {
			out.VectorMatching = d.matchBuckets(e.(*parser.BinaryExpr))
		}
	}
	return out
}

// matchBuckets returns how the sides of e match once its histograms are buckets.
func (d Dialect) matchBuckets(e *parser.BinaryExpr) *parser.VectorMatching {
	m := *e.VectorMatching
	left, right := d.yieldsHistograms(e.LHS), d.yieldsHistograms(e.RHS)
	// Buckets match buckets on le, and numbers ignoring le.
	if m.On == (left && right) {
		m.MatchingLabels = withLe(m.MatchingLabels)
	}
	if m.Card == parser.CardOneToOne && left != right {
		m.Card = parser.CardOneToMany
		if left {
			m.Card = parser.CardManyToOne
		}
	}
	return &m
}

func withLe(names []string) []string {
	if slices.Contains(names, model.BucketLabel) {
		return names
	}
	return append(slices.Clip(names), model.BucketLabel)
}
