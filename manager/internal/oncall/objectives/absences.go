package objectives

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

// No gateway can report while no manager stores counts. This file tells that time from the silence of gateways.

// A silence divides the time without exports of a group.
type silence struct {
	// unreported is the part in which a manager would have stored them.
	unreported time.Duration
	// absent is the part in which none would, and for which no later export has made up.
	absent time.Duration
	// spread is the part in which none would, and over which later exports are spread.
	spread time.Duration
}

// silenceOf returns the silence of a group from one time to another. The last patience of it is not overdue.
func (r storedRange) silenceOf(g binnacle.Group, reported []consumers.Span, since, until time.Time, patience time.Duration) silence {
	var absences, exports []timerange.Span
	for _, a := range r.store.Absences(since, until) {
		absences = append(absences, timerange.Span{Since: a[0], Until: a[1]})
	}
	if len(absences) == 0 {
		return silence{unreported: unreported(reported, since, until, patience).Round(time.Second)}
	}
	for _, s := range reported {
		exports = append(exports, timerange.Span{Since: s.From, Until: s.To})
	}

	// A gateway takes a while to find the manager again. Its next export makes up for that time too.
	estimated, lacking := r.gapTimes(g, since, until)
	madeUp := estimated.Without(lacking...)
	var explained []consumers.Span
	for _, s := range timerange.Union(slices.Concat(exports, absences, madeUp)...) {
		// An absence begins and ends between two exports.
		if last := len(explained) - 1; last >= 0 && s.Since.Sub(explained[last].To) <= consumers.Silence {
			explained[last].To = s.Until
		} else {
			explained = append(explained, consumers.Span{From: s.Since, To: s.Until})
		}
	}
	unheard := timerange.Union(absences...).Without(exports...)
	absent := unheard.Without(madeUp...).Length()
	return silence{
		unreported: unreported(explained, since, until, patience).Round(time.Second),
		absent:     absent.Round(time.Second),
		spread:     (unheard.Length() - absent).Round(time.Second),
	}
}

// gapTimes returns when the requests of a group are spread, and when some are lost.
func (r storedRange) gapTimes(g binnacle.Group, since, until time.Time) (estimated, lacking timerange.Spans) {
	for _, gap := range r.store.Gaps(since, until) {
		span := timerange.Span{Since: gap.Since, Until: gap.Until}
		switch {
		case r.store.heirs.Of(gap.Group) != g:
		case gap.Cause == string(api.GapEstimated):
			estimated = append(estimated, span)
		case gap.Cause == string(api.GapMissing):
			lacking = append(lacking, span)
		}
	}
	return timerange.Union(estimated...), timerange.Union(lacking...)
}
