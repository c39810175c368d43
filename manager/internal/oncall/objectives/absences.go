package objectives

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

// No gateway can report while no manager stores counts. This file tells that time from the silence of gateways.

// A silence divides the time without exports of a group.
type silence struct {
	// unreported is the part in which a manager would have stored them.
	unreported time.Duration
	// absent is the part in which none ran, and for which no later export has made up. unstored is the same for a
	// manager that ran with a full disk.
	absent, unstored time.Duration
	// spread is the part in which none would have stored them, and over which later exports are spread.
	spread time.Duration
	// erased is the part whose counts a restore or damage has lost, while a manager ran.
	erased time.Duration
}

// silenceOf returns the silence of a group from one time to another. The last patience of it is not overdue.
func (r storedRange) silenceOf(g binnacle.Group, reported []consumers.Span, since, until time.Time, patience time.Duration) silence {
	var absences, exports []timerange.Span
	for _, a := range r.store.Absences(since, until) {
		absences = append(absences, timerange.Span{Since: a[0], Until: a[1]})
	}
	var erased []timerange.Span
	for _, gap := range r.store.Gaps(since, until) {
		if api.GapCause(gap.Cause).ErasesHistory() {
			erased = append(erased, timerange.Span{Since: timerange.Later(gap.Since, since), Until: timerange.Earlier(gap.Until, until)})
		}
	}
	if len(absences)+len(erased) == 0 {
		return silence{unreported: unreported(reported, since, until, patience).Round(time.Second)}
	}
	for _, s := range reported {
		exports = append(exports, timerange.Span{Since: s.From, Until: s.To})
	}

	// A gateway takes a while to find the manager again. Its next export makes up for that time too.
	gaps := r.gapTimes(g, since, until)
	madeUp := timerange.Union(slices.Concat(gaps[api.GapEstimated], bridged(exports, absences))...).Without(gaps[api.GapMissing]...)
	var explained []consumers.Span
	for _, s := range timerange.Union(slices.Concat(exports, absences, madeUp, erased)...) {
		// An absence begins and ends between two exports.
		if last := len(explained) - 1; last >= 0 && s.Since.Sub(explained[last].To) <= consumers.Silence {
			explained[last].To = s.Until
		} else {
			explained = append(explained, consumers.Span{From: s.Since, To: s.Until})
		}
	}
	unheard := timerange.Union(absences...).Without(exports...)
	lost := unheard.Without(madeUp...)
	absent := lost.Without(gaps[api.GapUnstored]...).Length()
	return silence{
		unreported: unreported(explained, since, until, patience).Round(time.Second),
		absent:     absent.Round(time.Second),
		unstored:   (lost.Length() - absent).Round(time.Second),
		erased:     timerange.Union(erased...).Without(exports...).Without(absences...).Length().Round(time.Second),
		spread:     (unheard.Length() - lost.Length()).Round(time.Second),
	}
}

// bridged returns the short times between two exports that began with an absence. The store spreads the later export
// over such a time, and notes no gap.
func bridged(exports, absences []timerange.Span) (spans []timerange.Span) {
	for i := 1; i < len(exports); i++ {
		between := timerange.Span{Since: exports[i-1].Until, Until: exports[i].Since}
		explains := func(a timerange.Span) bool {
			return a.Until.After(between.Since) && a.Since.Sub(between.Since) <= consumers.Silence
		}
		if between.Until.Sub(between.Since) <= tally.LongAbsence && slices.ContainsFunc(absences, explains) {
			spans = append(spans, between)
		}
	}
	return spans
}

// gapTimes returns the times of a group's gaps by their cause.
func (r storedRange) gapTimes(g binnacle.Group, since, until time.Time) map[api.GapCause][]timerange.Span {
	times := map[api.GapCause][]timerange.Span{}
	for _, gap := range r.store.Gaps(since, until) {
		cause := api.GapCause(gap.Cause)
		if r.store.heirs.Of(gap.Group) == g || cause == api.GapUnstored {
			times[cause] = append(times[cause], timerange.Span{Since: gap.Since, Until: gap.Until})
		}
	}
	for cause, spans := range times {
		times[cause] = timerange.Union(spans...)
	}
	return times
}
