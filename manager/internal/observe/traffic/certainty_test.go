package traffic

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestAGapCastsDoubtOnlyOnWhatItNames(t *testing.T) {
	noon := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	minute := func(n int) time.Time { return noon.Add(time.Duration(n) * time.Minute) }
	gap := func(cause api.GapCause, g binnacle.Group, node binnacle.NodeID) api.UsageGap {
		return api.UsageGap{Since: minute(3), Until: minute(4), Cause: cause, Group: g, Node: node}
	}
	byGroup := []api.TrafficRow{{Group: ""}, {Group: "staging"}}
	const exact, atLeast, about = api.Certainty(""), api.AtLeast, api.About

	f := func(list api.TrafficList, want ...api.Certainty) {
		t.Helper()
		list.Since, list.Until, list.Rows = noon, minute(6), slices.Clone(list.Rows)
		qualify(&list, list.Gaps, time.Time{})
		var got []api.Certainty
		for _, row := range list.Rows {
			got = append(got, row.Certainty)
		}
		if !slices.Equal(got, want) {
			t.Errorf("by %s with %+v: got %q; want %q", list.By, list.Gaps, got, want)
		}
	}
	withGaps := func(by api.ActivityBy, rows []api.TrafficRow, gaps ...api.UsageGap) api.TrafficList {
		return api.TrafficList{By: by, Rows: rows, Gaps: gaps}
	}
	f(withGaps(api.ByGroup, byGroup), exact, exact)
	f(withGaps(api.ByGroup, byGroup, gap(api.GapStopped, "staging", "b")), exact, atLeast)
	f(withGaps(api.ByGroup, byGroup, gap(api.GapStopped, "", "a")), atLeast, exact)
	f(withGaps(api.ByGroup, byGroup, gap(api.GapRestored, "", "")), atLeast, atLeast)
	f(withGaps(api.ByGroup, byGroup, gap(api.GapUnstored, "", "")), exact, exact)
	f(withGaps(api.ByGroup, byGroup, gap(api.GapEstimated, "", "a"), gap(api.GapMissing, "", "")), about, atLeast)
	f(withGaps("status", []api.TrafficRow{{Status: 200}}, gap(api.GapStopped, "staging", "b")), atLeast)
	f(withGaps(api.ByNode, []api.TrafficRow{{Node: "a"}, {Node: "b"}}, gap(api.GapStopped, "staging", "b")), exact, atLeast)

	steps := withGaps(api.ByCluster, []api.TrafficRow{{Time: noon}, {Time: minute(2)}, {Time: minute(4)}}, gap(api.GapStopped, "", "a"))
	steps.Step = 120
	f(steps, exact, atLeast, exact)

	// The counts of consumers have no list of gaps.
	f(api.TrafficList{By: api.ByGroup, Rows: byGroup, IncompleteSince: minute(5)}, atLeast, atLeast)
}

func TestARateDividesByTheTimeThatWasSeen(t *testing.T) {
	noon := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	list := api.TrafficList{
		By: api.ByCluster, Since: noon.Add(-time.Hour), Until: noon.Add(90 * time.Second), DataSince: noon,
		Rows: []api.TrafficRow{{Requests: 500}},
	}
	qualify(&list, nil, noon)
	if got := list.Rows[0].RequestsPerSecond; got != 5 || !list.Partial {
		t.Errorf("got %v requests a second, and partial is %t; want 5 in a partial range", got, list.Partial)
	}
}
