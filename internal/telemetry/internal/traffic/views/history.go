package views

import (
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// This file deals with the time whose samples have expired, and of which only counts by hour or day are left.

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }

// SamplesWarning returns a warning if samples from mint on have expired, and otherwise nil.
func (qr *Querier) SamplesWarning(mint int64) error {
	expired, _ := qr.db.Expired()
	if mint >= expired {
		return nil
	}
	return fmt.Errorf("the samples of traffic before %s have expired, so the result lacks that time: use rate or increase of a roll-up over an hour or more", formatTime(expired))
}

// Warning returns a warning if the store no longer has all that q asks for, and otherwise nil.
func (qr *Querier) Warning(q RateQuery) error {
	from := q.Start - q.Window
	if !q.IsCounted() {
		return qr.SamplesWarning(from)
	}
	if _, expired := qr.db.Expired(); from < expired {
		return fmt.Errorf("the counts of traffic before %s have expired, so the result lacks that time", formatTime(expired))
	}
	if unit := qr.db.Resolution(time.UnixMilli(from)); q.Window < unit.Milliseconds() {
		return fmt.Errorf("old traffic is kept in steps of %.0fh, so shorter windows show the average of such a step", unit.Hours())
	}
	return nil
}

// eachExpiredSeries calls f with the labels of the matching series of roll-ups that had requests from
// mint to maxt, as far as the samples of that time have expired. It is exact to the hour or day that is kept.
// It lowers room by their size. If room is nil, f gets only enough series to show each sender and attribute set.
func (r snapshot) eachExpiredSeries(mint, maxt int64, matchers []*labels.Matcher, room *int, f func(labels.Labels, *Rollup)) error {
	ofLate, matchers := splitMatchers(matchers, tally.LabelLate)
	from, to := max(mint, r.db.Oldest()-traffic.Step), min(maxt, r.DetailSince())
	if from >= r.DetailSince() || from > to || !matches(ofLate, labels.EmptyLabels()) {
		return nil
	}
	from, to = traffic.Floor(from, r.Resolution(from)), traffic.Ceil(max(to, from+1), r.Resolution(to-1))
	for _, name := range matchingNames(rollups, matchers) {
		roll := rollups[name]
		by, labelsOf := r.seriesGrouping(name, matchers, roll.labelNames())
		counter := rowstore.NewCounter(r.Reader, from, to, by)
		seen := map[[2]int32]bool{}
		err := counter.EachRow(from, to, func(sender int32, row *rowstore.Row) {
			attrSet := counter.AttrSetNumber(row)
			switch {
			case row.IsHeartbeat(), seen[[2]int32{sender, attrSet}]:
				return
			case room == nil && seen[[2]int32{sender, 0}] && seen[[2]int32{0, attrSet}]:
				return
			case room == nil:
				seen[[2]int32{sender, 0}], seen[[2]int32{0, attrSet}] = true, true
			case *room < 0:
				return
			default:
				seen[[2]int32{sender, attrSet}] = true
				*room -= rowstore.TrackBytes
			}
			f(join(labelsOf[counter.Key(sender)], labelsOf[counter.Key(attrSet)], labels.FromStrings(rowstore.NameLabel, name)), roll)
		})
		if err != nil {
			return err
		}
		if room != nil && *room < 0 {
			return rowstore.ErrTooLarge
		}
	}
	return nil
}

// RollupLabels returns the labels that tell the series of a roll-up apart, in order, or nil if there is no such roll-up.
func RollupLabels(name string) []string {
	if rollups[name] == nil {
		return nil
	}
	return slices.Sorted(slices.Values(rollups[name].labelNames()))
}
