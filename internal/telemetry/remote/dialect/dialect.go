// Package dialect rewrites PromQL for the form in which a remote engine holds
// histograms. The embedded store answers for a histogram under its native name
// and under its classic ones; a remote engine has only one of the two. The page,
// gates, alerts and dashboards are written once, and this package makes the other
// form of their queries.
//
// Its functions are pure and do not change the expressions that they are given.
// Only package remote imports it.
package dialect

import (
	"errors"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Dialect describes what an engine holds.
type Dialect struct {
	// Classic says that all histograms are _bucket, _count and _sum series. Otherwise
	// exponential histograms are native, and those with explicit buckets classic.
	Classic bool
	// IsHistogram reports whether a metric name is that of a histogram.
	IsHistogram func(name string) bool
	// Bounds returns the finite le values of an exponential histogram.
	Bounds func(name string) []float64
}

// The suffixes of a classic histogram's series.
const (
	bucket = "_bucket"
	count  = "_count"
	sum    = "_sum"
)

// SumBound is the le value under which a result in parts has a histogram's sum.
const SumBound = "sum"

// Rewrite returns the query to send for e. If inParts is set, e yields histograms
// and the query yields the classic ones as cumulative buckets and sums, told apart by le.
func (d Dialect) Rewrite(e parser.Expr) (query string, inParts bool, err error) {
	if d.cost(e) > maxCost {
		return "", false, errors.New("the query is too large to be rewritten for remote storage: split it up")
	}
	histograms := d.yieldsHistograms(e)
	joinable := e.Type() == parser.ValueTypeVector // no operator joins range vectors
	switch {
	case !d.Classic && (!histograms || !joinable || All(e, isRollup)):
		return d.forNative(e).String(), false, nil
	case !histograms:
		return d.forClassic(e).String(), false, nil
	case !joinable:
		return d.part(e, bucket).String(), false, nil
	}
	parts := binary(d.part(e, bucket), parser.LOR, withLabel(d.part(e, sum), model.BucketLabel, SumBound))
	if d.Classic {
		return parts.String(), true, nil
	}
	return "(" + d.forNative(e).String() + ") or ignoring (le) " + parts.String(), true, nil
}

// maxCost admits every sensible query, and bounds the memory of the others.
const maxCost = 8 << 20

// cost is an upper estimate of the bytes of e once it is rewritten. Rewriting
// repeats operands, so nested functions grow exponentially.
func (d Dialect) cost(e parser.Node) float64 {
	n := 32.0
	for _, child := range parser.Children(e) {
		n += d.cost(child)
	}
	switch e := e.(type) {
	case *parser.StringLiteral:
		n += float64(len(e.Val))
	case *parser.VectorSelector:
		n += float64(len(e.String()))
		if base, suffix := d.split(Name(e)); suffix == bucket {
			n *= 4 * float64(len(d.Bounds(base)))
		}
	case *parser.Call:
		if strings.HasPrefix(e.Func.Name, "histogram_") {
			n += 2 * max(n, float64(e.PosRange.End-e.PosRange.Start))
		}
	}
	return n
}

// Selectors returns the selectors that find the series of matchers in either
// form, for the calls that list labels and exemplars.
func (d Dialect) Selectors(matchers []*labels.Matcher) []string {
	s := &parser.VectorSelector{LabelMatchers: matchers}
	all := []string{s.String()}
	if name := Name(s); d.IsHistogram(name) {
		all = append(all, renamed(s, name+count).String())
	} else if base, _ := d.split(name); base != "" && !d.Classic {
		all = append(all, nativeSelector(s, base).String())
	}
	return all
}

// Name returns the metric name that a selector asks for, or "" if it leaves the
// name open.
func Name(s *parser.VectorSelector) string {
	for _, m := range s.LabelMatchers {
		if m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual {
			return m.Value
		}
	}
	return ""
}

// split returns the histogram and the suffix of a classic name; both are empty
// for any other name.
func (d Dialect) split(name string) (base, suffix string) {
	for _, suffix := range []string{bucket, count, sum} {
		if base, ok := strings.CutSuffix(name, suffix); ok && d.IsHistogram(base) {
			return base, suffix
		}
	}
	return "", ""
}

// isRollup reports whether a name is that of a roll-up histogram, which is always exponential.
func isRollup(name string) bool {
	return strings.Contains(name, ":") && !strings.HasSuffix(name, "_total")
}

// linear reports whether a function over time works on each bucket by itself.
func linear(f *parser.Function) bool {
	return slices.Contains([]string{"rate", "irate", "increase", "delta", "idelta", "last_over_time", "sum_over_time", "avg_over_time"}, f.Name)
}

// yieldsHistograms reports whether the samples of e are native histograms.
func (d Dialect) yieldsHistograms(e parser.Expr) bool {
	switch e := e.(type) {
	case *parser.VectorSelector:
		return d.IsHistogram(Name(e))
	case *parser.MatrixSelector:
		return d.yieldsHistograms(e.VectorSelector)
	case *parser.ParenExpr:
		return d.yieldsHistograms(e.Expr)
	case *parser.SubqueryExpr:
		return d.yieldsHistograms(e.Expr)
	case *parser.AggregateExpr:
		return (e.Op == parser.SUM || e.Op == parser.AVG) && d.yieldsHistograms(e.Expr)
	case *parser.Call:
		return (linear(e.Func) || strings.HasPrefix(e.Func.Name, "label_")) && d.yieldsHistograms(e.Args[0])
	case *parser.BinaryExpr:
		left, right := d.yieldsHistograms(e.LHS), d.yieldsHistograms(e.RHS)
		switch e.Op {
		case parser.LAND, parser.LUNLESS:
			return left
		case parser.LOR, parser.ADD, parser.SUB:
			return left && right
		case parser.MUL:
			return left != right
		case parser.DIV:
			return left && !right
		}
	}
	return false
}
