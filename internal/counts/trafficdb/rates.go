package trafficdb

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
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
	return q.Matchers[slices.IndexFunc(q.Matchers, func(m *labels.Matcher) bool { return m.Name == nameLabel && m.Type == labels.MatchEqual })].Value
}

// Rate is one series of the result of a RateQuery.
type Rate struct {
	Labels labels.Labels
	layout *Shape
	steps  []cell[float64]
}

// At sets h to the value at a step, and reports whether there is one. That of a counter is h.Count.
func (r *Rate) At(step int, h *histogram.FloatHistogram) bool {
	r.steps[step].histogram(h, r.layout)
	if r.layout.Kind == Counter {
		h.Count /= r.layout.perUnit()
	}
	h.CounterResetHint = histogram.GaugeType
	return r.steps[step].used
}

// ErrMixed says that series of different types or bounds would have to be added.
var ErrMixed = errors.New("the series have different layouts")

func sameLayout(a, b *Shape, buckets bool) bool {
	return a.Micro == b.Micro && (a.Kind == Counter) == (b.Kind == Counter) && (!buckets || a.Kind == b.Kind && slices.Equal(a.Bounds, b.Bounds))
}

// Windows from these lengths on are counted. Shorter ones are extrapolated from samples, as PromQL does.
const (
	countedWindow        = 15 * minute
	countedInstantWindow = 3 * hour
)

// rates is a RateQuery being answered.
type rates struct {
	RateQuery
	*reader
	groups map[string]*Rate
	room   int // in bytes
	key    []byte
}

// Rates answers q for the gateways' own series, or for a roll-up. The TSDB has the rest, unless Covers says otherwise.
func (db *DB) Rates(ctx context.Context, q RateQuery) (all []*Rate, _ error) {
	q.By = slices.Compact(slices.Sorted(slices.Values(q.By)))
	err := db.read(ctx, func(r *reader) (err error) {
		e := rates{RateQuery: q, reader: r, groups: map[string]*Rate{}, room: 16 * db.o.MaxSamples}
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

// group returns the series to which a sender and a shape add.
func (e *rates) group(sender, shape labels.Labels, layout *Shape) (*Rate, error) {
	e.key = e.key[:0]
	for _, name := range e.By {
		e.key = append(append(e.key, cmp.Or(sender.Get(name), shape.Get(name))...), 0xff)
	}
	g := e.groups[string(e.key)]
	if g == nil {
		const cellBytes = 48
		g = &Rate{join(sender, shape).MatchLabels(true, e.By...), layout, make([]cell[float64], e.Steps)}
		e.groups[string(e.key)], e.room = g, e.room-e.Steps*cellBytes
	}
	switch {
	case e.room < 0:
		return nil, errTooLarge
	case !sameLayout(g.layout, layout, e.Buckets) || e.Histograms == (layout.Kind == Counter):
		return nil, ErrMixed
	}
	return g, nil
}

// unit returns what an increase over a window is multiplied by.
func (q *RateQuery) unit() float64 {
	if q.PerSecond {
		return float64(second) / float64(q.Window)
	}
	return 1
}

// windows returns the ranges that are counted for the steps. Their edges move to those of the
// coarsest tier that the step allows, and they end where all gateways have reported.
func (e *rates) windows() (all [][2]int64) {
	grain := step
	for _, length := range lengths {
		if !e.Instant && length <= min(e.Step, e.Window) {
			grain = length
		}
	}
	now, reported := time.Now().UnixMilli(), e.db.Reported(nil).UnixMilli()
	for i := range e.Steps {
		end := e.end(i)
		round := func(t int64) (rounded, unit int64) {
			unit = max(grain, e.meta.resolution(t))
			return floor(t+unit/2, unit), unit
		}
		from, unit := round(end - e.Window)
		to, _ := round(end)
		if end <= now+minute {
			to = min(to, reported)
		}
		all = append(all, [2]int64{min(from, floor(to-1, unit)), to})
	}
	return all
}

// count answers the query from counted rows.
func (e *rates) count() error {
	windows := e.windows()
	var edges []int64
	for _, w := range windows {
		edges = append(edges, w[:]...)
	}
	written := e.written()
	for _, s := range written {
		edges = append(edges, s.from, s.to)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	by, labelsOf := e.seriesGrouping(e.Name(), e.Matchers, e.By)
	by.buckets = e.Buckets
	c := newCounter(e.reader, edges[0], edges[len(edges)-1], by)
	exporting := make([][]int32, e.Steps)
	for i, to := range edges[1:] {
		var steps []int
		for step, w := range windows {
			if w[0] <= edges[i] && to <= w[1] {
				steps = append(steps, step)
			}
		}
		if len(steps) == 0 || slices.ContainsFunc(written, func(s span) bool { return s.from < to && to <= s.to }) {
			continue
		}
		if err := c.count(edges[i], to); err != nil {
			return err
		}
		for _, g := range c.filled {
			if g.rate == nil {
				layout := g.layout
				if !by.raw {
					layout = rollups[e.Name()].layout()
				}
				var err error
				if g.rate, err = e.group(labelsOf[c.keys[g.sender]], labelsOf[c.keys[g.shape]], layout); err != nil {
					return err
				}
			}
			for _, step := range steps {
				sum := &g.rate.steps[step]
				had := len(sum.Buckets)
				sum.merge(&g.cell, e.weight(windows[step]))
				e.room -= 8 * (len(sum.Buckets) - had)
			}
		}
		if e.room < 0 {
			return errTooLarge
		}
		for _, step := range steps {
			all := slices.AppendSeq(exporting[step], maps.Keys(c.exporting))
			slices.Sort(all)
			exporting[step] = slices.Compact(all)
		}
	}
	// A group is zero while its senders export.
	for _, g := range c.groups {
		for step, senders := range exporting {
			if _, found := slices.BinarySearch(senders, g.sender); found {
				g.rate.steps[step].coarsen(countScale)
			}
		}
	}
	if e.Instant {
		return e.addIdle()
	}
	return nil
}

// written returns the times of which the TSDB adds the same requests to a roll-up as the rows would.
func (e *rates) written() (all []span) {
	if _, isRollup := rollups[e.Name()]; isRollup && !e.db.Covers(e.RateQuery) {
		for _, s := range e.seams {
			if s.serial > 0 {
				all = append(all, span{floor(s.first, step), s.at()})
			}
		}
	}
	return all
}

// weight returns what the count of a range is multiplied by. An increase stays a whole number
// unless its window was moved by much.
func (e *rates) weight(counted [2]int64) float64 {
	if e.Instant && !e.PerSecond && e.meta.resolution(counted[0]) == step {
		return 1
	}
	return e.unit() * float64(e.Window) / float64(counted[1]-counted[0])
}

// addIdle adds zeros for the series that exist at the end of the only window.
func (e *rates) addIdle() error {
	if _, isRollup := rollups[e.Name()]; isRollup {
		return e.eachCourse(viewQuery{mint: e.Start - e.Window + 1, maxt: e.Start, grain: day}, func(_ *course, g *Rate) { g.steps[0].coarsen(countScale) })
	}
	var c cursor
	mint, maxt := e.sampled(e.Start-5*minute, e.Start)
	return e.eachTrack(mint, maxt, LabelsOnly, e.Matchers, &e.room, func(sender *Sender, t *track) error {
		c.open(t, mint)
		if !c.next() {
			return nil
		}
		g, err := e.group(sender.Labels, t.shape.Labels, t.shape)
		if err == nil {
			g.steps[0].coarsen(countScale)
		}
		return err
	})
}

// seriesGrouping returns how to count the matching series of a metric by some labels, and the labels of its keys.
func (r *reader) seriesGrouping(name string, matchers []*labels.Matcher, by []string) (grouping[string], map[string]labels.Labels) {
	by = slices.Sorted(slices.Values(by))
	roll, isRollup := rollups[name]
	_, matchers = splitMatchers(matchers, nameLabel)
	ofSender, ofShape := splitMatchers(matchers, senderLabels...)
	uses := func(names []string) bool {
		named, _ := splitMatchers(matchers, names...)
		return len(named) > 0 || slices.ContainsFunc(by, func(name string) bool { return slices.Contains(names, name) })
	}
	labelsOf := map[string]labels.Labels{}
	keyOf := func(ls labels.Labels, matchers []*labels.Matcher) (string, bool) {
		if !matches(matchers, ls) {
			return "", false
		}
		key := string(ls.BytesWithLabels(nil, by...))
		labelsOf[key] = ls
		return key, true
	}
	g := grouping[string]{
		names: []string{name}, nodes: uses(nodeLabels), endpoints: uses(endpointLabels), raw: !isRollup,
		sender:    func(s *Sender) bool { return matches(ofSender, s.Labels) },
		senderKey: func(s *Sender, _ binnacle.Revision) (string, bool) { return keyOf(s.Labels, nil) },
		shapeKey:  func(s *Shape) (string, bool) { return keyOf(s.Labels, ofShape) },
	}
	if isRollup {
		ofRevision, ofShape := splitMatchers(ofShape, binnacle.LabelRevision)
		g.names = slices.Sorted(maps.Keys(r.names))
		g.sender = func(s *Sender) bool { return matches(ofSender, roll.senderLabels(s, 0)) }
		g.senderKey = func(s *Sender, r binnacle.Revision) (string, bool) { return keyOf(roll.senderLabels(s, r), ofRevision) }
		g.shapeKey = func(s *Shape) (string, bool) {
			if !roll.counts(s) {
				return "", false
			}
			return keyOf(roll.shapeLabels(s), ofShape)
		}
	}
	return g, labelsOf
}
