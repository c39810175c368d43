package evaluator

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/rules"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/telemetry/querylimit"
)

// ownMetrics keeps the manager's own metrics in memory: only the series that rules
// select, and only as far back as those rules look. It is not safe for concurrent use.
type ownMetrics struct {
	storage.LabelQuerier // PromQL asks for no label names or values

	write     func(io.Writer)
	labels    labels.Labels
	selectors []selector
	series    map[string]*promql.Series
	query     rules.QueryFunc
}

// selector is what a rule reads.
type selector struct {
	matchers labels.Selector
	reach    int64 // how far back, in ms
}

func newOwnMetrics(f *ruleFile, o Options) (*ownMetrics, error) {
	m := &ownMetrics{LabelQuerier: storage.NoopQuerier(), write: o.WriteOwn, labels: o.OwnLabels, series: map[string]*promql.Series{}}
	for _, g := range f.groups.Groups {
		if g.Name != alerting.ManagerGroup {
			continue
		}
		// Each evaluation follows a scrape. With a lookback of one interval a series
		// ends as soon as a scrape lacks it, and needs no stale marker.
		interval := cmp.Or(time.Duration(g.Interval), o.Interval)
		engine := promql.NewEngine(promql.EngineOpts{
			Parser: querylimit.NewParser(), LookbackDelta: interval, MaxSamples: 1_000_000, Timeout: time.Minute,
			NoStepSubqueryIntervalFn: func(int64) int64 { return interval.Milliseconds() },
		})
		m.query = rules.EngineQueryFunc(querylimit.Engine{Next: engine, DefaultStep: interval}, m)
		at := time.UnixMilli(0)
		if g.QueryOffset != nil {
			at = at.Add(-time.Duration(*g.QueryOffset))
		}
		for _, r := range g.Rules {
			expr, err := f.Parse(r.Expr)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", f.name, r.Alert, err)
			}
			oldest, _ := promql.FindMinMaxTime(&parser.EvalStmt{Expr: expr, Start: at, End: at, LookbackDelta: interval})
			for _, matchers := range parser.ExtractSelectors(expr) {
				m.selectors = append(m.selectors, selector{matchers, -oldest})
			}
		}
	}
	return m, nil
}

// reach returns how far back rules read a series, in ms; 0 if none selects it.
func (m *ownMetrics) reach(l labels.Labels) (ms int64) {
	for _, s := range m.selectors {
		if s.matchers.Matches(l) {
			ms = max(ms, s.reach)
		}
	}
	return ms
}

// maySelect reports whether a rule may read the series of a line, by its name. Rules read few of them, and
// this costs far less than parsing.
func (m *ownMetrics) maySelect(line []byte) bool {
	name := line[:max(bytes.IndexAny(line, "{ "), 0)]
	isOtherName := func(matcher *labels.Matcher) bool {
		return matcher.Name == model.MetricNameLabel && matcher.Type == labels.MatchEqual && matcher.Value != string(name)
	}
	return slices.ContainsFunc(m.selectors, func(s selector) bool { return !slices.ContainsFunc(s.matchers, isOtherName) })
}

// scrape adds the current values and drops the samples that no rule reads any more.
func (m *ownMetrics) scrape(at time.Time) {
	var text bytes.Buffer
	m.write(&text)
	now := at.UnixMilli()
	for line := range bytes.Lines(text.Bytes()) {
		if !m.maySelect(line) {
			continue
		}
		l, v, ok := m.parse(line)
		if !ok || m.reach(l) == 0 {
			continue
		}
		key := l.String()
		s := m.series[key]
		if s == nil {
			s = &promql.Series{Metric: l}
			m.series[key] = s
		}
		s.Floats = append(s.Floats, promql.FPoint{T: now, F: v})
	}
	for key, s := range m.series {
		oldest := now - m.reach(s.Metric)
		// Samples of the future are left over from a clock that was set back.
		s.Floats = slices.DeleteFunc(s.Floats, func(p promql.FPoint) bool { return p.T < oldest || p.T > now })
		if len(s.Floats) == 0 {
			delete(m.series, key)
		}
	}
}

// parse reads one sample. Each line is parsed alone, so that a bad one cannot hide
// the others.
func (m *ownMetrics) parse(line []byte) (l labels.Labels, v float64, ok bool) {
	p := textparse.NewPromParser(slices.Clip(line), labels.NewSymbolTable(), false)
	if entry, err := p.Next(); err != nil || entry != textparse.EntrySeries {
		return l, 0, false
	}
	_, _, v = p.Series()
	p.Labels(&l)
	b := labels.NewBuilder(m.labels)
	l.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels(), v, true
}

func (m *ownMetrics) Querier(_, _ int64) (storage.Querier, error) { return m, nil }

func (m *ownMetrics) Select(_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	set := &seriesSet{}
	for _, s := range m.series {
		if labels.Selector(matchers).Matches(s.Metric) {
			set.series = append(set.series, s)
		}
	}
	slices.SortFunc(set.series, func(a, b *promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	return set
}

type seriesSet struct {
	series []*promql.Series
	read   int
}

func (s *seriesSet) Next() bool                        { s.read++; return s.read <= len(s.series) }
func (s *seriesSet) At() storage.Series                { return promql.NewStorageSeries(*s.series[s.read-1]) }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }
