package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// A ledger has the requests and calls that stock gateways have sent, to settle what servers disagree on. Each count
// is there from its gateway's start, so no first failure is missing. It is safe for concurrent use.
type ledger struct {
	mu sync.Mutex
	// exports has each gateway's start, and the times of its exports so far.
	exports map[*stockGateway][]int64
	counts  map[pointID]*promql.Series
}

// A pointID names a point of a gateway, which keeps its place in all exports.
type pointID struct {
	gateway *stockGateway
	metric  string
	place   int
}

func newLedger() *ledger {
	return &ledger{exports: map[*stockGateway][]int64{}, counts: map[pointID]*promql.Series{}}
}

// note adds the export that a gateway has just made.
func (l *ledger) note(g *stockGateway, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.exports[g] == nil {
		l.exports[g] = []int64{g.start.AsTime().UnixMilli()}
	}
	for m := range metricsOf(g.metrics) {
		if !slices.Contains(countingMetrics, m.Name()) {
			continue
		}
		for place, p := range m.Histogram().DataPoints().All() {
			id := pointID{g, m.Name(), place}
			if l.counts[id] == nil {
				l.counts[id] = &promql.Series{Metric: labelsOfCount(g, m, p.Attributes())}
				for _, earlier := range l.exports[g] {
					l.counts[id].Floats = append(l.counts[id].Floats, promql.FPoint{T: earlier})
				}
			}
			l.counts[id].Floats = append(l.counts[id].Floats, promql.FPoint{T: at.UnixMilli(), F: float64(p.Count())})
		}
	}
	l.exports[g] = append(l.exports[g], at.UnixMilli())
}

func labelsOfCount(g *stockGateway, m pmetric.Metric, attrs pcommon.Map) labels.Labels {
	underscored := strings.NewReplacer(".", "_").Replace
	all := map[string]string{model.MetricNameLabel: underscored(m.Name()) + "_count", "job": g.service, "instance": g.instance}
	for name, value := range attrs.All() {
		all[underscored(name)] = value.AsString()
	}
	return labels.FromMap(all)
}

// answer has Prometheus's engine evaluate a request over the ledger.
func (l *ledger) answer(ctx context.Context, r panelRequest) (chart, error) {
	engine := promql.NewEngine(promql.EngineOpts{
		Parser: parser.NewParser(parser.Options{}), MaxSamples: 50_000_000, Timeout: time.Minute, EnableAtModifier: true,
	})
	seconds := func(name string) int64 {
		n, _ := strconv.ParseFloat(r.form.Get(name), 64) // A missing one is 0.
		return int64(n)
	}
	start, end := seconds("start")+seconds("time"), seconds("end")+seconds("time")
	step := time.Duration(max(seconds("step"), 1)) * time.Second
	source := storage.QueryableFunc(func(int64, int64) (storage.Querier, error) { return ledgerQuerier{storage.NoopQuerier(), l}, nil })
	q, err := engine.NewRangeQuery(ctx, source, nil, r.form.Get("query"), time.Unix(start, 0), time.Unix(end, 0), step)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	lines, err := q.Exec(ctx).Matrix()
	c := chart{}
	for _, line := range lines {
		metric := model.Metric{}
		line.Metric.Range(func(l labels.Label) { metric[model.LabelName(l.Name)] = model.LabelValue(l.Value) })
		for _, p := range line.Floats {
			c.add(metric.String(), model.Time(p.T), p.F)
		}
	}
	return c, err
}

// judge says how far each of two answers is from the ledger's.
func (l *ledger) judge(ctx context.Context, r panelRequest, ours, theirs chart) string {
	sent, err := l.answer(ctx, r)
	if err != nil || len(sent) == 0 {
		return fmt.Sprintf("What was sent gives no answer (%v).", err)
	}
	describe := func(c chart) string {
		_, byRank := sent.deviations(c)
		return fmt.Sprintf("%.1f %%", 100*byRank.apart/byRank.ours)
	}
	return fmt.Sprintf("From what was sent, the first server differs by %s, and this one by %s.", describe(ours), describe(theirs))
}

type ledgerQuerier struct {
	storage.Querier
	l *ledger
}

func (q ledgerQuerier) Select(_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	q.l.mu.Lock()
	defer q.l.mu.Unlock()
	set := &seriesList{at: -1}
	for _, s := range q.l.counts {
		misses := func(m *labels.Matcher) bool { return !m.Matches(s.Metric.Get(m.Name)) }
		if !slices.ContainsFunc(matchers, misses) {
			set.all = append(set.all, *s)
		}
	}
	return set
}

type seriesList struct {
	all []promql.Series
	at  int
}

func (s *seriesList) Next() bool {
	s.at++
	return s.at < len(s.all)
}

func (s *seriesList) At() storage.Series                { return promql.NewStorageSeries(s.all[s.at]) }
func (s *seriesList) Err() error                        { return nil }
func (s *seriesList) Warnings() annotations.Annotations { return nil }
