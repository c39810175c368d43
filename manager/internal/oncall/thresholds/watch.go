package thresholds

import (
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

// A watch follows one threshold through time. A trial has one of its own.
type watch struct {
	record
	// hours is nil if it holds at all times.
	hours  *silences.Schedule
	meter  meter
	filter filter.Filter
	// resolved is when the names in its filters were last looked up.
	resolved time.Time
	series   series
	// read is where the last round has ended. Its verdict can be older, if only hours are kept of the window's start.
	read   time.Time
	course course
	// seen is the count of the last window, and value its measure.
	seen  count
	value *float64
	// breach words the last window that was beyond the threshold.
	breach string
}

// newWatch takes a record that has passed its check.
func newWatch(r record) *watch {
	w := &watch{record: r}
	if r.Hours != nil {
		w.hours, _ = silences.NewSchedule(*r.Hours)
	}
	return w
}

// resolve finds what the filters stand for at present, such as the hosts of a backend.
func (w *watch) resolve(ctx context.Context, o *Options) (notices []api.QueryNotice) {
	w.resolved = time.Now()
	resolved, notices := o.Resolve(ctx, w.Filters, w.Group, w.resolved.Add(-day))
	resolved += "&" + services.Encode(filter.OfGroup(w.Group))
	if resolved != w.meter.filters {
		w.series = series{}
	}
	w.meter = meter{traffic: o.Traffic, condition: w.Condition, filters: resolved}
	w.meter.isStock = w.Condition.Quantile() > 0 && isBound(w.Condition.Value) && o.Traffic.HasStock(w.Group)
	params, _ := url.ParseQuery(string(resolved)) // The catalog has written them.
	w.filter, _ = filter.Parse(params)
	return notices
}

// lastMinute returns the end of the last window of a group that can be judged.
func lastMinute(store tally.History, g binnacle.Group, now time.Time) time.Time {
	reported, _ := store.Reported(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
	// The store needs a moment for the step that has just ended.
	return timerange.Earlier(reported, now.Add(-lookEvery)).Truncate(time.Minute)
}

// unseen is what the counts of a group lack.
type unseen struct {
	gaps []api.UsageGap
	// first is the end of the first step that it has exported, or zero.
	first time.Time
}

func (o *Options) unseenOf(ctx context.Context, store tally.History, g binnacle.Group, since, until time.Time) (u unseen, err error) {
	u.first = store.FirstExport(func(own binnacle.Group, _ binnacle.NodeID) bool { return own == g })
	u.gaps, err = o.Traffic.Unseen(ctx, g, since, until)
	// The first export also has the time since its gateway started.
	u.gaps = slices.DeleteFunc(u.gaps, func(gap api.UsageGap) bool {
		return gap.Cause == api.GapMissing && gap.Node == "" && !u.first.IsZero() && gap.Until.Sub(u.first) <= tally.FirstExportSlack
	})
	// A stop that reaches the present is no deploy yet. Its gateway may be cut off, or suspended.
	for i, gap := range u.gaps {
		if gap.Cause == api.GapStopped && !gap.Until.Before(until) {
			u.gaps[i].Cause = api.GapLate
		}
	}
	return u, err
}

// judgeSince judges each whole window of the series that ends after a time. each may be nil.
func (w *watch) judgeSince(after time.Time, unseen unseen, each func()) {
	d, window := doubtsOf(unseen.gaps, unseen.first, &w.filter), w.Condition.Length()
	first, _ := w.series.index(after.Add(time.Nanosecond))
	for _, at := range w.series.edges[first:] {
		if _, isWhole := w.series.index(at.Add(-window)); !isWhole {
			continue
		}
		v := offHours
		if w.hours == nil || w.hours.Has(at) {
			v = judge(w.Condition, &w.series, d, at)
		}
		w.course.advance(at, v, window)
		w.seen = w.series.within(at.Add(-window), at)
		w.value = valueOf(w.Condition, w.seen)
		if v == unknown && w.seen.requests == 0 { // Zero would claim that there were none.
			w.value = nil
		}
		if v == breached && each == nil {
			w.breach = w.finding()
		}
		if each != nil {
			each()
		}
	}
}
