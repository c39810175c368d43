package traffic

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// qualify gives each row of a list the certainty of its counts, and a rate that divides by the time that was seen.
// first is the end of the first step that its gateways have counted, or zero.
func qualify(list *api.TrafficList, gaps []api.UsageGap, first time.Time) {
	// The counts of consumers say only from when on they are incomplete.
	explains := func(g api.UsageGap) bool { return g.Since.Equal(list.IncompleteSince) }
	if !list.IncompleteSince.IsZero() && !slices.ContainsFunc(gaps, explains) {
		gaps = append(slices.Clip(gaps), api.UsageGap{Since: list.IncompleteSince, Until: list.Until, Cause: api.GapLate})
	}
	list.Partial = !list.DataSince.IsZero() || !list.IncompleteSince.IsZero()
	hasGroups := namesGroups(list.By)
	for i := range list.Rows {
		qualifyRow(&list.Rows[i], list, gaps, first, hasGroups && !list.Rows[i].Rest)
	}
	if list.Total != nil {
		qualifyRow(list.Total, list, gaps, first, false)
	}
}

func qualifyRow(row *api.TrafficRow, list *api.TrafficList, gaps []api.UsageGap, first time.Time, hasGroup bool) {
	// The wait for the next export is much of so short a time.
	const youngFor = 10 * time.Minute

	since, until := list.Since, list.Until
	if !row.Time.IsZero() {
		since = row.Time
		until = timerange.Earlier(until, since.Add(time.Duration(list.Step*float64(time.Second))))
	} else if begun := first.Add(-step); begun.After(since) && begun.Before(until) {
		covered := until
		if list.ReportedUntil.After(begun) && list.ReportedUntil.Sub(begun) < youngFor {
			covered = list.ReportedUntil
		}
		row.RequestsPerSecond = float64(row.Requests) / covered.Sub(begun).Seconds()
	}

	concernsRow := func(g api.UsageGap) bool {
		overlaps := g.Since.Before(until) && (g.Until.After(since) || g.Since.Equal(since))
		ofOtherNode := row.Node != "" && g.Node != "" && g.Node != row.Node
		ofOtherGroup := hasGroup && !g.Concerns(row.Group)
		return overlaps && !ofOtherNode && !ofOtherGroup
	}
	for _, g := range gaps {
		if concernsRow(g) {
			row.Certainty = withGap(row.Certainty, g.Cause)
		}
	}
}

// withGap returns the certainty of a count that has one more gap.
func withGap(c api.Certainty, cause api.GapCause) api.Certainty {
	switch cause {
	case api.GapEstimated, api.GapClock: // They move requests from one time to another.
		return api.About
	case api.GapUnstored: // Its lost requests have a further gap.
		return c
	}
	if c == api.About {
		return c
	}
	return api.AtLeast
}
