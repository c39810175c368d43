package dialect

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// mapChildren returns a copy of e with f applied to each operand. For the
// selector within a range selector, f must return a selector.
func mapChildren(e parser.Expr, f func(parser.Expr) parser.Expr) parser.Expr {
	switch e := e.(type) {
	case *parser.MatrixSelector:
		c := *e
		c.VectorSelector = f(e.VectorSelector)
		return &c
	case *parser.ParenExpr:
		return &parser.ParenExpr{Expr: f(e.Expr)}
	case *parser.UnaryExpr:
		return &parser.UnaryExpr{Op: e.Op, Expr: f(e.Expr)}
	case *parser.SubqueryExpr:
		c := *e
		c.Expr = f(e.Expr)
		return &c
	case *parser.AggregateExpr:
		c := *e
		c.Expr = f(e.Expr)
		if e.Param != nil {
			c.Param = f(e.Param)
		}
		return &c
	case *parser.BinaryExpr:
		c := *e
		c.LHS, c.RHS = f(e.LHS), f(e.RHS)
		return &c
	case *parser.Call:
		c := &parser.Call{Func: e.Func}
		for _, arg := range e.Args {
			c.Args = append(c.Args, f(arg))
		}
		return c
	}
	return e
}

// mapSelectors returns a copy of e with f applied to each selector.
func mapSelectors(e parser.Expr, f func(*parser.VectorSelector) *parser.VectorSelector) parser.Expr {
	if s, ok := e.(*parser.VectorSelector); ok {
		return f(s)
	}
	return mapChildren(e, func(c parser.Expr) parser.Expr { return mapSelectors(c, f) })
}

// All reports whether the metric name of each selector in e satisfies f.
func All(e parser.Expr, f func(name string) bool) bool {
	all := true
	parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
		if s, ok := n.(*parser.VectorSelector); ok && !f(Name(s)) {
			all = false
		}
		return nil
	})
	return all
}

func unparen(e parser.Expr) parser.Expr {
	if p, ok := e.(*parser.ParenExpr); ok {
		return unparen(p.Expr)
	}
	return e
}

func renamed(s *parser.VectorSelector, name string) *parser.VectorSelector {
	c := *s
	c.Name = ""
	if model.LegacyValidation.IsValidMetricName(name) {
		c.Name = name
	}
	c.LabelMatchers = append(without(s.LabelMatchers, model.MetricNameLabel), labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, name))
	return &c
}

func without(matchers []*labels.Matcher, label string) []*labels.Matcher {
	return slices.DeleteFunc(slices.Clone(matchers), func(m *labels.Matcher) bool { return m.Name == label })
}

func call(name string, args ...parser.Expr) parser.Expr {
	return &parser.Call{Func: parser.Functions[name], Args: args}
}

func number(v float64) parser.Expr { return &parser.NumberLiteral{Val: v} }

// binary adds all parentheses that may be needed, since the printer adds none.
func binary(left parser.Expr, op parser.ItemType, right parser.Expr) parser.Expr {
	operand := func(e parser.Expr) parser.Expr {
		if _, ok := e.(*parser.BinaryExpr); ok {
			return &parser.ParenExpr{Expr: e}
		}
		return e
	}
	return &parser.ParenExpr{Expr: &parser.BinaryExpr{LHS: operand(left), Op: op, RHS: operand(right)}}
}

func withLabel(e parser.Expr, name, value string) parser.Expr {
	text := func(s string) parser.Expr { return &parser.StringLiteral{Val: s} }
	return call("label_replace", e, text(name), text(value), text(""), text(""))
}
