package traffic

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// estimates are the times over which the store has spread requests of a query. Nobody knows their peaks.
type estimates struct {
	gaps []tally.Gap
	// byGroup says that the keys of the query have groups.
	byGroup bool
}

func estimatesOf(reader tally.Reader, asked *tally.Query, since, until time.Time) estimates {
	isOther := func(g tally.Gap) bool {
		return g.Cause != string(api.GapEstimated) || !concerns(api.UsageGap{Group: g.Group, Node: g.Node}, asked)
	}
	return estimates{slices.DeleteFunc(reader.Gaps(since, until), isOther), asked.By&tally.ByGroup != 0}
}

// cutBy returns those that a step shares with other steps. A step has the right sum of any that lies within it.
func (e estimates) cutBy(since, until time.Time) estimates {
	cut := estimates{byGroup: e.byGroup}
	for _, g := range e.gaps {
		overlaps := g.Since.Before(until) && g.Until.After(since)
		liesWithin := !g.Since.Before(since) && !g.Until.After(until)
		if overlaps && !liesWithin {
			cut.gaps = append(cut.gaps, g)
		}
	}
	return cut
}

// concern reports whether a key can have spread requests.
func (e estimates) concern(k tally.Key) bool {
	return slices.ContainsFunc(e.gaps, func(g tally.Gap) bool {
		isOfOtherNode := k.Node != "" && g.Node != "" && k.Node != g.Node
		isOfOtherGroup := e.byGroup && k.Group != g.Group
		return !isOfOtherNode && !isOfOtherGroup
	})
}
