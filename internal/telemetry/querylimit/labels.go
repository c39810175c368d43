package querylimit

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// A growth bounds text that a query builds for a series: some copies of its longest label, and some bytes of the
// query's own. The numbers are floats, so that no product overflows.
type growth struct{ copies, bytes float64 }

var (
	// stored is the growth of a label that the query has not built.
	stored = growth{copies: 1}
	// modest is the growth up to which built labels cost no more than their series does in any case.
	modest = growth{copies: 8, bytes: 512}
)

func (g growth) plus(h growth) growth   { return growth{g.copies + h.copies, g.bytes + h.bytes} }
func (g growth) times(n float64) growth { return growth{g.copies * n, g.bytes * n} }
func (g growth) orMore(h growth) growth {
	return growth{max(g.copies, h.copies), max(g.bytes, h.bytes)}
}
func (g growth) of(longest int) float64 { return g.copies*float64(longest) + g.bytes }

// built has the labels that an expression has built, by name.
type built map[string]growth

// of returns the growth of a label. A function that does not match leaves the stored one.
func (b built) of(name string) growth { return b[name].orMore(stored) }

// labelGrowth returns the most that a statement builds for each series that it reads, or 0 if that is modest.
func labelGrowth(s *parser.EvalStmt, steps float64) growth {
	var most growth
	countsValues := false
	var walk func(parser.Node) built
	walk = func(n parser.Node) built {
		labels := built{}
		for child := range parser.ChildrenIter(n) {
			for name, g := range walk(child) {
				labels[name] = labels[name].orMore(g)
			}
		}
		if name, g, ok := builds(n, labels); ok {
			labels[name] = labels[name].orMore(g)
			var all growth
			for name, g := range labels {
				all = all.plus(g).plus(growth{bytes: float64(len(name))})
			}
			most = most.orMore(all)
		}
		if a, ok := n.(*parser.AggregateExpr); ok && a.Op == parser.COUNT_VALUES {
			countsValues = true
		}
		return labels
	}
	walk(s.Expr)
	switch {
	case most.orMore(modest) == modest:
		return growth{}
	case countsValues: // Each step can make a series of its own.
		return most.times(steps)
	}
	return most
}

// builds returns the label that a node builds from those below it, if it builds one.
func builds(n parser.Node, below built) (name string, g growth, ok bool) {
	if a, ok := n.(*parser.AggregateExpr); ok && a.Op == parser.COUNT_VALUES {
		return textOf(a.Param), growth{}, true
	}
	call, ok := n.(*parser.Call)
	if !ok {
		return "", g, false
	}
	switch args := call.Args; call.Func.Name {
	case "label_join":
		separator := growth{bytes: float64(len(textOf(args[2])))}
		for _, source := range args[3:] {
			g = g.plus(below.of(textOf(source))).plus(separator)
		}
	case "label_replace":
		replacement := textOf(args[2])
		g = below.of(textOf(args[3])).times(float64(strings.Count(replacement, "$")))
		g.bytes += float64(len(replacement))
	default:
		return "", g, false
	}
	return textOf(call.Args[1]), g, true
}

// textOf returns the value of a string literal, which the engine may have wrapped.
func textOf(e parser.Expr) (text string) {
	parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
		if s, ok := n.(*parser.StringLiteral); ok {
			text = s.Val
		}
		return nil
	})
	return text
}

// A labelCounter is a storage.Queryable that fails once the labels which a query would build for its series
// exceed Max.LabelBytes. The engine has no limit on those, and builds them without a pause.
type labelCounter struct {
	storage.Queryable
	growth growth
	bytes  float64
}

// add counts a series. It must not be called concurrently, as the engine does not.
func (c *labelCounter) add(series labels.Labels) error {
	longest := 1
	series.Range(func(l labels.Label) { longest = max(longest, len(l.Value)) })
	c.bytes += c.growth.of(longest)
	if c.bytes <= float64(Max.LabelBytes) {
		return nil
	}
	return fmt.Errorf("the query would build more than %d MiB of labels: join fewer labels, or choose fewer series", Max.LabelBytes>>20)
}

// Querier implements storage.Queryable.
func (c *labelCounter) Querier(from, to int64) (storage.Querier, error) {
	q, err := c.Queryable.Querier(from, to)
	if err != nil || c.growth == (growth{}) {
		return q, err
	}
	return countingQuerier{q, c}, nil
}

type countingQuerier struct {
	storage.Querier
	counter *labelCounter
}

func (q countingQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	return &countedSeries{SeriesSet: q.Querier.Select(ctx, sorted, hints, matchers...), counter: q.counter}
}

type countedSeries struct {
	storage.SeriesSet
	counter *labelCounter
	err     error
}

func (s *countedSeries) Next() bool {
	if s.err != nil || !s.SeriesSet.Next() {
		return false
	}
	s.err = s.counter.add(s.At().Labels())
	return s.err == nil
}

func (s *countedSeries) Err() error { return cmp.Or(s.err, s.SeriesSet.Err()) }
