package traffic

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// qualify gives each row of a list the certainty of its counts, and a rate that divides by the time that was seen.
func qualify(list *api.TrafficList) {
	list.Partial = !list.DataSince.IsZero() || !list.IncompleteSince.IsZero()
	hasGroups := namesGroups(list.By)
	for i := range list.Rows {
		qualifyRow(&list.Rows[i], list, hasGroups && !list.Rows[i].Rest)
	}
	if list.Total != nil {
		qualifyRow(list.Total, list, false)
	}
}

func qualifyRow(row *api.TrafficRow, list *api.TrafficList, hasGroup bool) {
	since, until := list.Since, list.Until
	if !row.Time.IsZero() {
		since = row.Time
		until = timerange.Earlier(until, since.Add(time.Duration(list.Step*float64(time.Second))))
	} else if begun := list.DataSince.Add(-step); begun.After(since) && begun.Before(until) {
		// The first export has the requests of the step before it.
		row.RequestsPerSecond = float64(row.Requests) / until.Sub(begun).Seconds()
	}

	concernsRow := func(g api.UsageGap) bool {
		overlaps := g.Since.Before(until) && (g.Until.After(since) || g.Since.Equal(since))
		ofOtherNode := row.Node != "" && g.Node != "" && g.Node != row.Node
		ofOtherGroup := hasGroup && !g.Concerns(row.Group)
		return overlaps && !ofOtherNode && !ofOtherGroup
	}
	for _, g := range gapsOf(list) {
		if concernsRow(g) {
			row.Certainty = withGap(row.Certainty, g.Cause)
		}
	}
}

// gapsOf returns the gaps of a list, and one of all gateways for those that it does not list.
func gapsOf(list *api.TrafficList) []api.UsageGap {
	rest := api.UsageGap{Since: list.IncompleteSince, Until: list.Until, Cause: api.GapMissing}
	if list.MoreGaps > 0 {
		rest.Since = list.Gaps[len(list.Gaps)-1].Since
	} else if rest.Since.IsZero() || slices.ContainsFunc(list.Gaps, func(g api.UsageGap) bool { return g.Since.Equal(rest.Since) }) {
		return list.Gaps
	}
	return append(slices.Clip(list.Gaps), rest)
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
