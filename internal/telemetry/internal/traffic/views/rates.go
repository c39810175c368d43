package views

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// RateQuery stands for sum by (By) (increase(Matchers[Window])) at several times.
type RateQuery struct {
	// Matchers must name one metric.
	Matchers []*labels.Matcher
	By       []string
	// Start is the end of the first window, and Step the time between those of the others.
	Start, Step, Window int64
	Steps               int
	// Instant says that it is a part of an instant query, and has no @ modifier. A window that is
	// pinned to a time has one answer in both kinds of query.
	Instant bool
	// PerSecond asks for rate, Histograms for histograms and not counters, and Buckets for those too.
	PerSecond, Histograms, Buckets bool
	// Series asks for the number of a roll-up's series instead. Window is then the lookback.
	Series bool
	// Classic asks for the rates of classic series, as Rate.Columns. ExponentialBounds are those of the buckets
	// of an exponential histogram. They are powers of the square root of 2, in rising order.
	Classic           Classic
	ExponentialBounds []float64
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

	// Bounds are the finite bounds of classic buckets. Several series can have the same labels and different bounds.
	Bounds  []float64
	columns []float64 // of one step after the other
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
	CountedWindow        = 15 * traffic.Minute
	countedInstantWindow = 3 * traffic.Hour
)

// IsCounted reports whether q is answered from counted rows, which outlast the samples.
func (q *RateQuery) IsCounted() bool {
	if q.Instant && rollups[q.Name()] == nil {
		return !q.Series && q.Window >= countedInstantWindow
	}
	return !q.Series && q.Window >= CountedWindow
}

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
		case q.Series:
			err = errors.ErrUnsupported
		case q.IsCounted():
			err = e.count()
		case isRollup:
			err = e.extrapolateRollup()
		default:
			err = e.extrapolate()
		}
		hasColumns := q.Classic.extrapolatesColumns() && !q.IsCounted()
		if err == nil && q.Classic != NotClassic && !hasColumns {
			err = e.fillColumns()
		}
		all = slices.Collect(maps.Values(e.groups))
		return err
	})
	slices.SortFunc(all, func(a, b *Rate) int {
		return cmp.Or(labels.Compare(a.Labels, b.Labels), slices.Compare(a.Bounds, b.Bounds))
	})
	return all, err
}

// Covers reports whether q is of a roll-up, and Rates counts all of it, even where the TSDB has its series too.
func (qr *Querier) Covers(q RateQuery) bool {
	return rollups[q.Name()] != nil && q.IsCounted() && qr.db.Covers(q.Start-q.Window, q.end(q.Steps-1))
}

// group returns the series to which a sender and an attribute set add.
func (e *rates) group(sender, attrSet labels.Labels, layout *rowstore.AttrSet) (*Rate, error) {
	e.key = e.key[:0]
	for _, name := range e.By {
		e.key = append(append(e.key, cmp.Or(sender.Get(name), attrSet.Get(name))...), 0xff)
	}
	if e.Classic == ClassicBuckets {
		e.key = appendLayout(e.key, layout)
	}
	g := e.groups[string(e.key)]
	if g == nil {
		const accumulatorBytes = 48
		g = &Rate{Labels: join(sender, attrSet).MatchLabels(true, e.By...), layout: layout, steps: make([]traffic.Accumulator[float64], e.Steps)}
		e.groups[string(e.key)] = g
		e.room -= e.Steps * accumulatorBytes
		if e.Classic != NotClassic {
			e.addColumns(g)
		}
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
