package traffic

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// maxGaps bounds the gaps that an answer lists.
const maxGaps = 20

// addGaps says what the range of list lacks. list.IncompleteSince has the exports that are still due.
// It returns all gaps, of which the list has only the first, with its stops joined.
func (r Reader) addGaps(list *api.TrafficList, reader tally.Reader, asked *tally.Query) (all []api.UsageGap) {
	if !r.forCaller {
		return nil
	}
	if first := reader.FirstExport(asked.Selects); first.Sub(list.Since) > tally.FirstExportSlack {
		list.DataSince = first.UTC()
	}
	if !list.IncompleteSince.IsZero() {
		all = append(all, api.UsageGap{Since: list.IncompleteSince, Until: list.Until, Cause: api.GapLate, Group: asked.Group.Single()})
	}
	if r.Unreplicated != nil {
		for _, hole := range r.Unreplicated(list.Since, list.Until) {
			all = append(all, api.UsageGap{Since: hole.From, Until: hole.To, Cause: api.GapUnreplicated})
		}
	}
	for _, stored := range reader.Gaps(list.Since, list.Until) {
		g := api.UsageGap{Since: stored.Since, Until: stored.Until, Cause: api.GapCause(stored.Cause), Group: stored.Group, Node: stored.Node}
		// A range without steps has the right sum of all estimates that lie within it.
		isSummed := g.Cause == api.GapEstimated && list.Step == 0 && !g.Since.Before(list.Since) && !g.Until.After(list.Until)
		if concerns(g, asked) && !isSummed {
			all = append(all, g)
		}
	}

	for i := range all {
		g := &all[i]
		g.Since = timerange.Later(g.Since, list.Since).UTC()
		g.Until = timerange.Earlier(g.Until, list.Until).UTC()
		if r.NodeName != nil {
			g.NodeName = r.NodeName(g.Node)
		}
		if g.Cause != api.GapEstimated && g.Cause != api.GapStopped && g.Cause != api.GapUnstored {
			list.IncompleteSince = timerange.Earlier(cmp.Or(list.IncompleteSince, g.Since), g.Since)
		}
	}
	joined := joinStops(all)
	slices.SortFunc(joined, func(a, b api.UsageGap) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Cause, b.Cause))
	})
	list.Gaps = joined[:min(len(joined), maxGaps)]
	list.MoreGaps = len(joined) - len(list.Gaps)
	return all
}

// GapsOf says what the counts of one group lack in a range, as GET /v1/traffic does.
// lateSince is the time from which its exports are due, or zero. Final says only that no gap rules that out.
func (r Reader) GapsOf(g binnacle.Group, since, until, lateSince time.Time) api.Period {
	list := api.TrafficList{Since: since, Until: until}
	if lateSince.Before(until) {
		list.IncompleteSince = lateSince
	}
	var asked tally.Query
	asked.Group = filter.OfGroup(g)
	r.forCaller = true
	var certainty api.Certainty
	var isEstimate bool
	for _, gap := range r.addGaps(&list, tally.Reader{Metrics: r.Metrics}, &asked) {
		certainty = withGap(certainty, gap.Cause)
		isEstimate = isEstimate || gap.Cause == api.GapEstimated
	}
	return api.Period{
		Since: since.UTC(), Until: until.UTC(), IncompleteSince: list.IncompleteSince.UTC(), Certainty: certainty,
		Finality: api.Finality{Final: !isEstimate && list.IncompleteSince.IsZero(), Gaps: list.Gaps, MoreGaps: list.MoreGaps},
	}
}

// joinStops makes one gap of the stops of gateways, so that a month of deploys is one notice.
func joinStops(all []api.UsageGap) (joined []api.UsageGap) {
	var stops []api.UsageGap
	for _, g := range all {
		if g.Cause == api.GapStopped {
			stops = append(stops, g)
		} else {
			joined = append(joined, g)
		}
	}
	if len(stops) < 2 {
		return all
	}
	one := api.UsageGap{Since: stops[0].Since, Cause: api.GapStopped, Stops: len(stops)}
	var groups []binnacle.Group
	for _, g := range stops {
		one.Since = timerange.Earlier(one.Since, g.Since)
		one.Until = timerange.Later(one.Until, g.Until)
		groups = append(groups, g.Group)
	}
	slices.Sort(groups)
	one.Groups = new(slices.Compact(groups))
	return append(joined, one)
}

// concerns reports whether a gap can lack requests that a query counts.
func concerns(g api.UsageGap, asked *tally.Query) bool {
	if g.Node != "" {
		return asked.Selects(g.Group, g.Node)
	}
	return g.Group == "" || asked.Group.Has(g.Group)
}
