package thresholds

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const (
	// triedOn is how far back a threshold is tried.
	triedOn = 30 * day
	// maxPeriods and maxPoints bound the lists of a trial.
	maxPeriods, maxPoints = 100, 240
)

// try runs a watch, whose filters are resolved, over the past.
func (s *Service) try(ctx context.Context, w *watch) (t api.ThresholdTrial, err error) {
	store, err := s.o.Traffic.History()
	if err != nil {
		return t, err
	}
	until := lastMinute(store, w.Group, time.Now())
	t = api.ThresholdTrial{Since: until.UTC(), Until: until.UTC(), Fired: []api.ThresholdPeriod{}, Points: []api.ThresholdPoint{}}
	since := until.Add(-triedOn).Truncate(time.Hour)
	lacks, err := s.o.unseenOf(ctx, store, w.Group, since, until)
	if err != nil {
		return t, err
	}
	if !lacks.first.IsZero() && lacks.first.Before(until) {
		// The first windows of a young service reach back before it.
		since = timerange.Later(since, lacks.first.Add(-w.Condition.Length()).Truncate(time.Minute))
		if t.IsCut, err = w.meter.extend(ctx, &w.series, since, until); err != nil {
			return t, err
		}
		if len(w.series.edges) > 0 {
			t.Since = timerange.Later(w.series.edges[0], lacks.first.Truncate(time.Minute)).UTC()
		}
		r := recorder{trial: &t, watch: w, pointLength: until.Sub(t.Since)/(maxPoints-1) + 1}
		w.judgeSince(lacks.first, lacks, r.note)
	}
	t.FiredCount = len(t.Fired)
	t.Fired = t.Fired[max(len(t.Fired)-maxPeriods, 0):]
	t.Summary = summarize(&t, w.Condition)
	return t, nil
}

// A recorder writes the course of a watch into a trial.
type recorder struct {
	trial       *api.ThresholdTrial
	watch       *watch
	pointLength time.Duration
	before      course
}

func (r *recorder) note() {
	t, now := r.trial, r.watch.course
	if !r.before.at.IsZero() {
		seconds := now.at.Sub(r.before.at).Seconds()
		switch r.before.state() {
		case api.ThresholdFiring:
			t.Firing += seconds
		case api.ThresholdSuspended:
			t.Suspended += seconds
		case api.ThresholdThin:
			t.Thin += seconds
		default:
		}
	}
	switch {
	case now.fires() && !r.before.fires():
		t.Fired = append(t.Fired, api.ThresholdPeriod{Since: now.at.UTC()})
	case !now.fires() && r.before.fires():
		t.Fired[len(t.Fired)-1].Until = now.at.UTC()
	}
	r.before = now
	r.plot()
}

// plot keeps the worst value of each point, among the windows that have a verdict.
func (r *recorder) plot() {
	t, w := r.trial, r.watch
	if n := len(t.Points); n == 0 || w.course.at.Sub(t.Points[n-1].Time) >= r.pointLength {
		t.Points = append(t.Points, api.ThresholdPoint{Time: w.course.at.UTC()})
	}
	if v := w.course.last; w.value == nil || v != breached && v != near && v != far {
		return
	}
	point := &t.Points[len(t.Points)-1]
	if point.Value == nil || (*w.value > *point.Value) == (w.Condition.Comparison == api.Above) {
		point.Value = w.value
	}
}

func summarize(t *api.ThresholdTrial, c api.ThresholdCondition) string {
	if len(t.Points) == 0 || t.FiredCount == 0 && t.Until.Sub(t.Since) < c.Length() {
		return "It cannot be tried yet, because the counts of the service do not fill one window."
	}
	within := " in the last " + lengthText(t.Until.Sub(t.Since).Seconds())
	text := "It would not have fired" + within + "."
	if t.FiredCount > 0 {
		times := words.Agree(t.FiredCount, "once", words.Plural(t.FiredCount, "time"))
		text = "It would have fired " + times + within + ", for " + lengthText(max(t.Firing, time.Minute.Seconds())) + " in all."
		if t.Fired[len(t.Fired)-1].Until.IsZero() {
			text += " It would fire now."
		}
	}
	if t.IsCut {
		text += " Older counts are too coarse for a window of " + c.WindowText() + "."
	}
	if t.Thin > 0 {
		text += " For " + lengthText(t.Thin) + " the window had fewer than " + words.Exact(int(fewestFor(c))) + " requests, which is too few."
	}
	if t.Suspended > 0 {
		text += " For " + lengthText(t.Suspended) + " counts were missing."
	}
	return text
}

// lengthText writes a time in its largest unit of which it has two.
func lengthText(seconds float64) string {
	d := time.Duration(seconds) * time.Second
	switch {
	case d >= 2*day:
		return words.Plural(int(d.Round(day)/day), "day")
	case d >= 2*time.Hour:
		return words.Plural(int(d.Round(time.Hour)/time.Hour), "hour")
	}
	return words.Plural(int(d/time.Minute), "minute")
}
