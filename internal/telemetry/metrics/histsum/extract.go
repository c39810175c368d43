package histsum

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// This file takes the parts out of an expression, and finds the times at which each is needed.

// resultName is the prefix of the metric names under which the engine reads results.
const resultName = "__binnacle_histsum_"

// subqueryStep is the step of a subquery that names none, as package metrics sets it for the engine.
const subqueryStep = time.Minute

// An extractor replaces each supported subexpression with a selector for its result.
type extractor struct {
	lookback time.Duration
	traffic  trafficSource // may be nil
	parts    []part
	// subqueries are those around the expression that is being replaced.
	subqueries []*parser.SubqueryExpr
}

// pinToTimes replaces @ start() and @ end() by their times, because they would mean something else in a slice.
func pinToTimes(e parser.Expr, start, end time.Time) {
	pin := func(which *parser.ItemType, at **int64) {
		switch *which {
		case parser.START:
			*at = new(start.UnixMilli())
		case parser.END:
			*at = new(end.UnixMilli())
		}
		*which = 0
	}
	parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.VectorSelector:
			pin(&n.StartOrEnd, &n.Timestamp)
		case *parser.SubqueryExpr:
			pin(&n.StartOrEnd, &n.Timestamp)
		}
		return nil
	})
}

func (x *extractor) replace(e parser.Expr) parser.Expr {
	if p, ok := x.partOf(e); ok {
		return x.selectorOf(p)
	}
	switch n := e.(type) {
	case *parser.ParenExpr:
		n.Expr = x.replace(n.Expr)
	case *parser.UnaryExpr:
		n.Expr = x.replace(n.Expr)
	case *parser.BinaryExpr:
		isOn, isSwitch := asSwitch(n)
		switch {
		case isSwitch && isOn:
			return &parser.ParenExpr{Expr: x.replace(n.LHS)}
		case isSwitch:
			return n.RHS
		}
		n.LHS, n.RHS = x.replace(n.LHS), x.replace(n.RHS)
	case *parser.AggregateExpr:
		n.Expr = x.replace(n.Expr)
		if n.Param != nil {
			n.Param = x.replace(n.Param)
		}
	case *parser.Call:
		for i := range n.Args {
			n.Args[i] = x.replace(n.Args[i])
		}
	case *parser.SubqueryExpr:
		if n.RangeExpr != nil || n.StepExpr != nil || n.OriginalOffsetExpr != nil {
			break
		}
		around := x.subqueries
		x.subqueries = append(slices.Clip(around), n)
		n.Expr = x.replace(n.Expr)
		x.subqueries = around
	}
	return e
}

// selectorOf adds p, unless there is an equal part, and returns the selector for its result.
func (x *extractor) selectorOf(p part) *parser.VectorSelector {
	p.subqueries = x.subqueries
	i := slices.IndexFunc(x.parts, func(other part) bool { return other.text == p.text && slices.Equal(other.subqueries, p.subqueries) })
	if i < 0 {
		i = len(x.parts)
		p.name = fmt.Sprint(resultName, i)
		p.window = cmp.Or(p.window, x.lookback)
		x.parts = append(x.parts, p)
	}
	name := x.parts[i].name
	return &parser.VectorSelector{Name: name, Timestamp: p.at, LabelMatchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, name)}}
}

// at returns an evaluator for the steps at which the engine reads the result of p.
func (ev *evaluator) at(p part) *evaluator {
	own := *ev
	for _, sub := range p.subqueries {
		if sub.Timestamp != nil {
			own.start, own.end = *sub.Timestamp, *sub.Timestamp
		}
		// The steps of a subquery are the multiples of its step within its range.
		own.step = cmp.Or(sub.Step, subqueryStep).Milliseconds()
		own.start = traffic.Floor(own.start-(sub.OriginalOffset+sub.Range).Milliseconds(), own.step) + own.step
		own.end = max(own.end-sub.OriginalOffset.Milliseconds(), own.start)
		own.instant = false
	}
	if p.at != nil {
		own.start, own.end, own.step = *p.at, *p.at, p.window.Milliseconds()
		own.batch = ev.e.batch
	}
	return &own
}

// asSwitch reports whether e is "x and on () vector(a) < b" with two numbers, and whether that lets x through.
func asSwitch(e *parser.BinaryExpr) (isOn, ok bool) {
	if m := e.VectorMatching; e.Op != parser.LAND || !m.On || len(m.MatchingLabels) > 0 {
		return false, false
	}
	less, ok := unparen(e.RHS).(*parser.BinaryExpr)
	if !ok || less.Op != parser.LSS || less.ReturnBool {
		return false, false
	}
	call, ok := less.LHS.(*parser.Call)
	if !ok || call.Func.Name != "vector" {
		return false, false
	}
	a, _ := call.Args[0].(*parser.NumberLiteral)
	b, _ := less.RHS.(*parser.NumberLiteral)
	if a == nil || b == nil {
		return false, false
	}
	return a.Val < b.Val, true
}
