// Package querylimit refuses a PromQL query that is too large, before it is evaluated, and accounts for the memory of the others.
//
// Prometheus's engine bounds the samples of a query and its time. But it allocates memory for each step of a
// subquery before it has read a sample, and its parser needs time that grows with the square of the nesting.
package querylimit

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/binnacle-project/binnacle/internal/report/words"
)

// DefaultStep is that of a subquery without a step. It is six times the usual export interval of nodes:
// fine enough for minutes, and cheap enough for days.
const DefaultStep = time.Minute

// Limits bound the size of a query.
type Limits struct {
	// Steps bounds the sum of its own steps and those of all its subqueries. Each takes 16 bytes.
	Steps int
	// Nesting bounds the depth of its parentheses. Operators bounds their number, because a chain of them nests too.
	Nesting, Operators int
	// PatternParts bounds what counted repetitions and classes add to the length of all its patterns.
	PatternParts int
	// LabelBytes bounds the labels that it builds with functions such as label_join, over all series.
	LabelBytes int
}

// Max has the limits of all queries.
var Max = Limits{Steps: 1_000_000, Nesting: 100, Operators: 500, PatternParts: 100_000, LabelBytes: 4 << 20}

// Check returns an error if a query is invalid, or exceeds l at one moment. defaultStep is as DefaultStep.
func (l Limits) Check(text string, defaultStep time.Duration) error {
	expr, err := limitedParser{parser.NewParser(parser.Options{}), l}.ParseExpr(text)
	if err != nil {
		return err
	}
	var at time.Time
	if expr, err = promql.PreprocessExpr(expr, at, at, 0); err != nil {
		return err
	}
	return l.checkSteps(&parser.EvalStmt{Expr: expr}, defaultStep)
}

// NewParser returns a parser that refuses a query beyond the nesting or the operators of Max.
func NewParser() parser.Parser { return limitedParser{parser.NewParser(parser.Options{}), Max} }

type limitedParser struct {
	parser.Parser
	limits Limits
}

func (p limitedParser) ParseExpr(text string) (parser.Expr, error) {
	if err := p.limits.checkText(text); err != nil {
		return nil, err
	}
	expr, err := p.Parser.ParseExpr(text)
	return expr, Explain(err)
}

func (p limitedParser) ParseMetricSelectors(texts []string) ([][]*labels.Matcher, error) {
	if err := p.limits.checkText(strings.Join(texts, " ")); err != nil {
		return nil, err
	}
	return p.Parser.ParseMetricSelectors(texts)
}

// checkText reads a query as far as it is well formed. The parser reads no further.
func (l Limits) checkText(text string) error {
	var depth, operators, parts int
	var item parser.Item
	inMatchers := false
	for lexer := parser.Lex(text); item.Typ != parser.EOF && item.Typ != parser.ERROR; {
		lexer.NextItem(&item)
		switch {
		case item.Typ == parser.LEFT_PAREN:
			depth++
		case item.Typ == parser.RIGHT_PAREN:
			depth--
		case item.Typ == parser.LEFT_BRACE, item.Typ == parser.RIGHT_BRACE:
			inMatchers = item.Typ == parser.LEFT_BRACE
		case item.Typ.IsOperator() && !inMatchers, item.Typ == parser.COLON: // A colon makes a subquery.
			operators++
		case item.Typ == parser.STRING && strings.ContainsAny(item.Val, `{\`): // Functions take patterns too.
			pattern, _ := strutil.Unquote(item.Val) // The parser reports the fault.
			parts += max(patternParts(pattern, l.PatternParts+len(pattern))-len(pattern), 0)
		}
		if parts > l.PatternParts {
			return fmt.Errorf("the patterns of the query have more than %s parts with their repetitions written out: use * or + in place of a count", words.Exact(l.PatternParts))
		}
		if depth > l.Nesting {
			return fmt.Errorf("the query nests parentheses more than %d deep: simplify it", l.Nesting)
		}
		if operators > l.Operators {
			return fmt.Errorf("the query has more than %d operators: divide it, or select its series with one pattern", l.Operators)
		}
	}
	return nil
}

// checkSteps counts the steps of a statement whose durations are resolved.
func (l Limits) checkSteps(s *parser.EvalStmt, defaultStep time.Duration) error {
	steps, finest := stepsOf(s, defaultStep)
	if steps <= float64(l.Steps) {
		return nil
	}
	which := "the query"
	if finest != nil {
		which = fmt.Sprintf("the query with the subquery [%s:%s]", model.Duration(finest.Range), model.Duration(cmp.Or(finest.Step, defaultStep)))
	}
	return fmt.Errorf("%s has more than %s steps: choose a longer step or a shorter range", which, words.Exact(l.Steps))
}

// stepsOf returns the steps of a statement and all its subqueries, and the subquery with the most, if it has one.
func stepsOf(s *parser.EvalStmt, defaultStep time.Duration) (steps float64, finest *parser.SubqueryExpr) {
	// Lengths are in seconds, so that no sum overflows.
	length := s.End.Sub(s.Start).Seconds()
	steps = 1
	if s.Interval > 0 {
		steps += length / s.Interval.Seconds()
	}
	var most float64
	parser.Inspect(s.Expr, func(n parser.Node, above []parser.Node) error {
		sub, ok := n.(*parser.SubqueryExpr)
		if !ok {
			return nil
		}
		// A subquery runs once, over its own range and those of all around it.
		covered := length + sub.Range.Seconds()
		for _, outer := range above {
			if outer, ok := outer.(*parser.SubqueryExpr); ok {
				covered += outer.Range.Seconds()
			}
		}
		own := covered / max(cmp.Or(sub.Step, defaultStep), time.Millisecond).Seconds()
		steps += own
		if own > most {
			finest, most = sub, own
		}
		return nil
	})
	return steps, finest
}

// An Engine refuses a query beyond the steps or the labels of Max, and leaves the others to an engine that has a parser of NewParser.
type Engine struct {
	Next promql.QueryEngine
	// DefaultStep is what Next takes for a subquery without a step.
	DefaultStep time.Duration
}

// NewInstantQuery implements promql.QueryEngine.
func (e Engine) NewInstantQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, at time.Time) (promql.Query, error) {
	counter := &labelCounter{Queryable: from}
	q, err := e.Next.NewInstantQuery(ctx, counter, opts, text, at)
	return e.admit(q, counter, err)
}

// NewRangeQuery implements promql.QueryEngine.
func (e Engine) NewRangeQuery(ctx context.Context, from storage.Queryable, opts promql.QueryOpts, text string, start, end time.Time, step time.Duration) (promql.Query, error) {
	counter := &labelCounter{Queryable: from}
	q, err := e.Next.NewRangeQuery(ctx, counter, opts, text, start, end, step)
	return e.admit(q, counter, err)
}

func (e Engine) admit(q promql.Query, counter *labelCounter, err error) (promql.Query, error) {
	if err != nil {
		return nil, err
	}
	s := q.Statement().(*parser.EvalStmt)
	steps, _ := stepsOf(s, e.DefaultStep)
	counter.growth = labelGrowth(s, steps)
	// A function such as vector makes a series without reading one.
	if err := cmp.Or(Max.checkSteps(s, e.DefaultStep), counter.add(labels.EmptyLabels())); err != nil {
		q.Close()
		return nil, err
	}
	return q, nil
}
