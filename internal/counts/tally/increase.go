package tally

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/binnacle-project/binnacle"
)

const (
	// lookback is how far before a range its series' last values are sought.
	lookback = 5 * time.Minute
	// longestPause is the time after which a roll-up has left memory, and returns at zero.
	longestPause = 70 * time.Minute
	// maxSteps bounds the steps of a subquery or range query, and maxPoints its result.
	maxSteps, maxPoints = 2000, 2_000_000
	// gatewayPrefix begins the metrics of our own gateway.
	gatewayPrefix = "binnacle_gateway_"
	// EveryExport is a metric that is part of each export of our gateway.
	EveryExport = gatewayPrefix + "attribute_sets"
)

// Increase is how much one series rose within a range. See metrics.Increase.
type Increase struct {
	Labels    labels.Labels
	By, First float64
}

// byLabels holds increases by their labels without the metric name, which PromQL's functions
// may drop.
type byLabels map[string]*Increase

func idOf(l labels.Labels) string { return string(l.BytesWithoutLabels(nil, "__name__")) }

// increases returns the exact increase of each selected series that has a sample in the range.
// Callers must not change the result.
//
// PromQL's increase() extrapolates, and misses a series' first value. So this subtracts from
// the last value the one before the range. A series that has none, because it is new or has
// paused, counts from its first sample: the store begins a new series with a zero, and a roll-up
// repeats its old value after a pause.
func (r *reading) increases(ctx context.Context, selector string) ([]Increase, error) {
	return shared(ctx, r, selector, func() (all []Increase, err error) {
		if local, ok := r.Metrics.(Local); ok {
			all, err = local.Increases(ctx, selector, r.Since, r.Until)
		} else {
			all, err = r.queryIncreases(ctx, selector)
		}
		if err == nil && strings.HasPrefix(selector, gatewayPrefix) {
			err = r.countFirstValues(ctx, selector, all)
		}
		return all, err
	})
}

// queryIncreases is metrics.Store.Increases in PromQL.
func (r *reading) queryIncreases(ctx context.Context, selector string) ([]Increase, error) {
	inRange := selector + "[" + promDuration(r.length()) + "]"
	ends, err := r.instant(ctx, "last_over_time("+inRange+")", r.Until)
	if err != nil || len(ends) == 0 {
		return nil, err
	}
	list, all := make([]Increase, len(ends)), byLabels{}
	open := map[string]float64{} // the last values of those whose first is not known yet
	for i, s := range ends {
		id := idOf(s.Metric)
		list[i].Labels, all[id], open[id] = s.Metric, &list[i], s.F
	}
	for i, first := range []struct {
		expr string
		at   time.Time
	}{
		{"last_over_time(" + selector + "[" + promDuration(lookback) + "])", r.Since},
		{"min_over_time(" + inRange + ")", r.Until},
		// Remote engines have no minimum over the counts of a native histogram. The subquery can
		// step over a series' first sample if the range is long.
		{fmt.Sprintf("min_over_time(%s[%s:%s])", selector, promDuration(r.length()), promDuration(r.resolution(maxSteps))), r.Until},
	} {
		if i == 2 && len(open) > 0 {
			if err := r.countNewRollups(ctx, selector, all, open); err != nil {
				return nil, err
			}
		}
		if len(open) == 0 {
			break
		}
		firsts, err := r.instant(ctx, first.expr, first.at)
		if err != nil {
			return nil, err
		}
		for _, s := range firsts {
			id := idOf(s.Metric)
			if last, ok := open[id]; ok {
				all[id].By = growth(s.F, last)
				delete(open, id)
				if i > 0 {
					all[id].First = s.F
				}
			}
		}
	}
	return list, r.countResets(ctx, selector, all)
}

// countNewRollups counts from zero the open series that had no sample for longestPause before the
// range, and closes them. Roll-ups from before the count by reason can pause for longer, so a
// series must have no sample up to the beginning of that count either.
func (r *reading) countNewRollups(ctx context.Context, selector string, all byLabels, open map[string]float64) error {
	if name, _, _ := strings.Cut(selector, "{"); !strings.Contains(name, ":") {
		return nil
	}
	at := r.Since
	if p, ok := r.Metrics.(Progress); ok && at.Before(p.CountedSince()) {
		if at = p.CountedSince(); !at.Before(r.Until) {
			return nil
		}
	}
	paused, err := r.instant(ctx, "last_over_time("+selector+"["+promDuration(longestPause+at.Sub(r.Since))+"])", at)
	known := map[string]bool{}
	for _, s := range paused {
		known[idOf(s.Metric)] = true
	}
	for id, last := range open {
		if !known[id] {
			all[id].By = last
			delete(open, id)
		}
	}
	return err
}

// countFirstValues counts from zero the series that appeared after an earlier export of their
// process. The store gives no zero to the first series of a metric if its start time is missing
// or more than an hour old.
func (r *reading) countFirstValues(ctx context.Context, selector string, all []Increase) error {
	begun := byLabels{}
	for i, c := range all {
		if c.First > 0 {
			begun[idOf(c.Labels)] = &all[i]
		}
	}
	if len(begun) == 0 {
		return nil
	}
	later, err := r.instant(ctx, fmt.Sprintf("count_over_time(%s[%s]) < on (%s) group_left () max by (%[3]s) (count_over_time(%s{%s}[%s]))",
		selector, promDuration(r.length()), binnacle.LabelInstance+","+binnacle.LabelProcess,
		EveryExport, ofSenders(slices.Collect(maps.Values(begun))), promDuration(r.length()+lookback)), r.Until)
	for _, s := range later {
		if c := begun[idOf(s.Metric)]; c != nil {
			c.By += c.First
		}
	}
	return err
}

// countResets recounts the series that fell within the range, by walking through it in steps.
// Each worker of a node has its own series, but a stock KrakenD continues in the same series
// after a restart. Requests in the last step before a reset can be missed.
func (r *reading) countResets(ctx context.Context, selector string, all byLabels) error {
	fallen, err := r.instant(ctx, "resets("+selector+"["+promDuration(r.length()+lookback)+"]) > 0", r.Until)
	var reset []*Increase
	for _, s := range fallen {
		if c := all[idOf(s.Metric)]; c != nil {
			reset = append(reset, c)
		}
	}
	if err != nil || len(reset) == 0 {
		return err
	}
	steps := min(max(maxPoints/len(all), 1), maxSteps)
	every := r.resolution(steps)
	// The steps end at Until, and begin before the range to find each series' last value there.
	start := r.Until.Add(-(r.length() + lookback + every).Truncate(every))
	narrowed := strings.TrimSuffix(selector, "}")
	if !strings.HasSuffix(narrowed, "{") {
		narrowed += ","
	}
	walk, err := r.Metrics.QueryRange(ctx, fmt.Sprintf("last_over_time(%s%s}[%s])", narrowed, ofSenders(reset), promDuration(every)), start, r.Until, every)
	byID := map[string][]promql.FPoint{}
	for _, s := range walk {
		byID[idOf(s.Metric)] = s.Floats
	}
	for _, c := range reset {
		points := byID[idOf(c.Labels)]
		c.By = 0
		for i := 1; i < len(points); i++ {
			if points[i].T > r.Since.UnixMilli() {
				c.By += growth(points[i-1].F, points[i].F)
			}
		}
	}
	return err
}

// growth is the increase between two values of a counter. A decrease is a reset to zero.
func growth(before, after float64) float64 {
	if after < before {
		return after
	}
	return after - before
}

// ofSenders returns a matcher for the senders of some series.
func ofSenders(series []*Increase) string {
	ids := make([]string, len(series))
	for i, c := range series {
		ids[i] = c.Labels.Get(binnacle.LabelInstance)
	}
	return oneOf(binnacle.LabelInstance, ids)
}

func (r *reading) length() time.Duration { return r.Until.Sub(r.Since) }

// resolution returns the whole seconds that divide the range into at most so many steps.
func (r *reading) resolution(steps int) time.Duration {
	return (r.length() / time.Duration(steps)).Truncate(time.Second) + time.Second
}

func promDuration(d time.Duration) string { return fmt.Sprintf("%dms", d.Milliseconds()) }
