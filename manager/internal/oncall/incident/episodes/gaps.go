package episodes

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file says where the store has the requests of an episode at other times, or not at all.

func movesRequests(cause api.GapCause) bool {
	return cause == api.GapEstimated || cause == api.GapClock
}

// losesRequests is false for a full disk, because what that has lost has a further gap.
func losesRequests(cause api.GapCause) bool { return !movesRequests(cause) && cause != api.GapUnstored }

// gapsIn returns the gaps of an episode's gateways that overlap a period, and whose cause fits.
func (e *episode) gapsIn(c *Counted, p failures.Period, fits func(api.GapCause) bool) []tally.Gap {
	return slices.DeleteFunc(slices.Clone(c.Gaps), func(g tally.Gap) bool {
		isOfAll := g.Group == "" && g.Node == "" && losesRequests(api.GapCause(g.Cause))
		isOfGateway := g.Group == c.Group && (len(e.Nodes) == 0 || slices.Contains(e.Nodes, g.Node))
		return !fits(api.GapCause(g.Cause)) || !(isOfAll || isOfGateway) || !p.Overlaps(failures.Period{Since: g.Since, Until: g.Until})
	})
}

// hasInexactEdge reports whether the first or the last step of an episode has requests of other times.
func (e *episode) hasInexactEdge(c *Counted, during failures.Period) bool {
	first := failures.Period{Since: during.Since.Truncate(tally.Step), Until: during.Since.Truncate(tally.Step).Add(tally.Step)}
	last := failures.Period{Since: during.Until.Add(-tally.Step), Until: during.Until}
	return len(e.gapsIn(c, first, movesRequests)) > 0 || (!e.lasts() && len(e.gapsIn(c, last, movesRequests)) > 0)
}

// hasEndedUnseen reports whether an episode of stock gateways has ended before the manager started again. They have no
// spool, so one export has made up for those that were lost, and its requests are spread over that time.
func (e *episode) hasEndedUnseen() bool {
	isDerived := slices.ContainsFunc(e.Scopes, func(s history.Scope) bool { return s.Symptom.Derived })
	return isDerived && !e.lasts() && e.reached.Before(e.resumed)
}
