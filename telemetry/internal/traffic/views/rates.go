package views

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/rowstore"
)

// RateQuery stands for sum by (By) (increase(Matchers[Window])) at several times.
type RateQuery struct {
	// Matchers must name one metric.
	Matchers []*labels.Matcher
	By       []string
	// Start is the end of the first window, and Step the time between those of the others.
	Start, Step, Window int64
	Steps               int
	// Instant says that it is not a part of a range query.
	Instant bool
	// PerSecond asks for rate, Histograms for histograms and not counters, and Buckets for those too.
	PerSecond, Histograms, Buckets bool
	// Series asks for the number of a roll-up's series instead. Window is then the lookback.
	Series bool
}

func (q *RateQuery) end(step int) int64 { return q.Start + int64(step)*q.Step }

// Name returns the metric.
func (q *RateQuery) Name() string {
	return q.Matchers[slices.IndexFunc(q.Matchers, func(m *labels.Matcher) bool { return m.Name == rowstore.NameLabel && m.Type == labels.MatchEqual })].Value
}

// Rate is one series of the result of a RateQuery.
type Rate struct {
	Labels labels.Labels
	layout *rowstore.AttrSet
	steps  []traffic.Accumulator[float64]
}

// At sets h to the value at a step, and reports whether there is one. The value of a counter is h.Count.
func (r *Rate) At(step int, h *histogram.FloatHistogram) bool {
	rowstore.ToHistogram(h, &r.steps[step], r.layout)
	if r.layout.Kind == rowstore.KindCounter {
		h.Count /= r.layout.PerUnit()
	}
	h.CounterResetHint = histogram.GaugeType
	return r.steps[step].IsSet()
}

// Windows from these lengths on are counted. Shorter ones are extrapolated from samples, as PromQL does.
const (
	countedWindow        = 15 * traffic.Minute
	countedInstantWindow = 3 * traffic.Hour
)

// rates is a RateQuery being answered.
type rates struct {
	RateQuery
	snapshot
	covered bool // see Querier.Covers
	groups  map[string]*Rate
	room    int // in bytes
	key     []byte
}

// Rates answers q for the gateways' own series, or for a roll-up. The TSDB has the rest, unless Covers says otherwise.
func (qr *Querier) Rates(ctx context.Context, q RateQuery) (all []*Rate, _ error) {
	q.By = slices.Compact(slices.Sorted(slices.Values(q.By)))
	err := qr.read(ctx, func(r snapshot) (err error) {
		e := rates{RateQuery: q, snapshot: r, covered: qr.Covers(q), groups: map[string]*Rate{}, room: qr.maxBytes}
		switch _, isRollup := rollups[q.Name()]; {
		case isRollup && q.Series:
			err = e.countRollupSeries()
		case isRollup && q.Window < countedWindow:
			err = e.extrapolateRollup()
		case q.Series:
			err = errors.ErrUnsupported
		case isRollup, q.Window >= countedInstantWindow, q.Window >= countedWindow && !q.Instant:
			err = e.count()
		default:
			err = e.extrapolate()
		}
		all = slices.Collect(maps.Values(e.groups))
		return err
	})
	slices.SortFunc(all, func(a, b *Rate) int { return labels.Compare(a.Labels, b.Labels) })
	return all, err
}

// Covers reports whether q is of a roll-up, and Rates counts all of it, even where the TSDB has its series too.
func (qr *Querier) Covers(q RateQuery) bool {
	isCounted := rollups[q.Name()] != nil && !q.Series && q.Window >= countedWindow
	return isCounted && qr.db.Covers(q.Start-q.Window, q.end(q.Steps-1))
}

// group returns the series to which a sender and an attribute set add.
func (e *rates) group(sender, attrSet labels.Labels, layout *rowstore.AttrSet) (*Rate, error) {
	e.key = e.key[:0]
	for _, name := range e.By {
		e.key = append(append(e.key, cmp.Or(sender.Get(name), attrSet.Get(name))...), 0xff)
	}
	g := e.groups[string(e.key)]
	if g == nil {
		const accumulatorBytes = 48
		g = &Rate{join(sender, attrSet).MatchLabels(true, e.By...), layout, make([]traffic.Accumulator[float64], e.Steps)}
		e.groups[string(e.key)] = g
		e.room -= e.Steps * accumulatorBytes
	}
	switch {
	case e.room < 0:
		return nil, rowstore.ErrTooLarge
	case !rowstore.SameLayout(g.layout, layout, e.Buckets) || e.Histograms == (layout.Kind == rowstore.KindCounter):
		return nil, rowstore.ErrMixed
	}
	return g, nil
}

// unit returns what an increase over a window is multiplied by.
func (q *RateQuery) unit() float64 {
	if q.PerSecond {
		return float64(traffic.Second) / float64(q.Window)
	}
	return 1
}
