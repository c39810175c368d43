package views

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/telemetry/internal/traffic/rowstore"
)

// This file answers a RateQuery with long windows from counted rows, which is exact and needs no samples.

// windows returns the ranges that are counted for the steps. Their edges move to those of the
// coarsest tier that the step allows, and they end where all gateways have reported.
func (e *rates) windows() (all [][2]int64) {
	grain := traffic.Step
	for _, length := range rowstore.Lengths {
		if !e.Instant && length <= min(e.Step, e.Window) {
			grain = length
		}
	}
	now := time.Now().UnixMilli()
	_, shown := e.db.Reported(nil)
	for i := range e.Steps {
		end := e.end(i)
		round := func(t int64) (rounded, unit int64) {
			unit = max(grain, e.Resolution(t))
			return traffic.Floor(t+unit/2, unit), unit
		}
		from, unit := round(end - e.Window)
		to, _ := round(end)
		if end <= now+traffic.Minute {
			to = min(to, shown.UnixMilli())
		}
		all = append(all, [2]int64{min(from, traffic.Floor(to-1, unit)), to})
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
	by.Buckets = e.Buckets
	c := rowstore.NewCounter(e.Reader, edges[0], edges[len(edges)-1], by)
	exporting := make([][]int32, e.Steps)
	rateOf := map[*rowstore.CounterGroup]*Rate{}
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
		if err := c.Count(edges[i], to); err != nil {
			return err
		}
		for _, g := range c.Filled {
			rate := rateOf[g]
			if rate == nil {
				layout := g.Layout
				if !by.Raw {
					layout = rollups[e.Name()].layout()
				}
				var err error
				if rate, err = e.group(labelsOf[c.Key(g.Sender)], labelsOf[c.Key(g.AttrSet)], layout); err != nil {
					return err
				}
				rateOf[g] = rate
			}
			for _, step := range steps {
				sum := &rate.steps[step]
				had := len(sum.Buckets)
				sum.Merge(&g.Accumulator, e.weight(windows[step]))
				e.room -= bucketBytes * (len(sum.Buckets) - had)
			}
		}
		if e.room < 0 {
			return rowstore.ErrTooLarge
		}
		for _, step := range steps {
			all := slices.AppendSeq(exporting[step], maps.Keys(c.Exporting))
			slices.Sort(all)
			exporting[step] = slices.Compact(all)
		}
	}
	// A group is zero while its senders export.
	for g, rate := range rateOf {
		for step, senders := range exporting {
			if _, found := slices.BinarySearch(senders, g.Sender); found {
				rate.steps[step].Coarsen(traffic.CountScale)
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
	if _, isRollup := rollups[e.Name()]; isRollup && !e.covered {
		for _, s := range e.Cutovers() {
			if s.Serial > 0 {
				all = append(all, span{traffic.Floor(s.First, traffic.Step), s.At()})
			}
		}
	}
	return all
}

// weight returns what the count of a range is multiplied by. An increase stays a whole number
// unless its window was moved by much.
func (e *rates) weight(counted [2]int64) float64 {
	if e.Instant && !e.PerSecond && e.Resolution(counted[0]) == traffic.Step {
		return 1
	}
	return e.unit() * float64(e.Window) / float64(counted[1]-counted[0])
}

// addIdle adds zeros for the series that exist at the end of the only window.
func (e *rates) addIdle() error {
	if _, isRollup := rollups[e.Name()]; isRollup {
		return e.eachSampler(viewQuery{mint: e.Start - e.Window + 1, maxt: e.Start, grain: traffic.Day}, func(_ *sampler, g *Rate) { g.steps[0].Coarsen(traffic.CountScale) })
	}
	var c rowstore.Cursor
	const lookback = 5 * traffic.Minute // of PromQL
	mint, maxt := e.Sampled(e.Start-lookback, e.Start)
	return e.eachMatching(mint, maxt, LabelsOnly, e.Matchers, &e.room, func(sender *rowstore.Sender, t *rowstore.Track) error {
		c.Open(t, mint)
		if !c.Next() {
			return nil
		}
		g, err := e.group(sender.Labels, t.AttrSet.Labels, t.AttrSet)
		if err == nil {
			g.steps[0].Coarsen(traffic.CountScale)
		}
		return err
	})
}

// seriesGrouping returns how to count the matching series of a metric by some labels, and the labels of its keys.
func (r snapshot) seriesGrouping(name string, matchers []*labels.Matcher, by []string) (rowstore.Grouping[string], map[string]labels.Labels) {
	by = slices.Sorted(slices.Values(by))
	roll, isRollup := rollups[name]
	_, matchers = splitMatchers(matchers, rowstore.NameLabel)
	ofSender, ofAttrSet := splitMatchers(matchers, rowstore.SenderLabels...)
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
	g := rowstore.Grouping[string]{
		Names: []string{name}, Nodes: uses(rowstore.NodeLabels), Endpoints: uses(rowstore.EndpointLabels), Raw: !isRollup,
		Sender:     func(s *rowstore.Sender) bool { return matches(ofSender, s.Labels) },
		SenderKey:  func(s *rowstore.Sender, _ binnacle.Revision) (string, bool) { return keyOf(s.Labels, nil) },
		AttrSetKey: func(s *rowstore.AttrSet) (string, bool) { return keyOf(s.Labels, ofAttrSet) },
	}
	if isRollup {
		ofRevision, ofAttrSet := splitMatchers(ofAttrSet, binnacle.LabelRevision)
		g.Names = slices.Sorted(maps.Keys(r.Metrics()))
		g.Sender = func(s *rowstore.Sender) bool { return matches(ofSender, roll.senderLabels(s, 0)) }
		g.SenderKey = func(s *rowstore.Sender, r binnacle.Revision) (string, bool) {
			return keyOf(roll.senderLabels(s, r), ofRevision)
		}
		g.AttrSetKey = func(s *rowstore.AttrSet) (string, bool) {
			if !roll.Counts(&s.Meaning) {
				return "", false
			}
			return keyOf(roll.attrLabels(roll.AttrKey(&s.Key)), ofAttrSet)
		}
	}
	return g, labelsOf
}
