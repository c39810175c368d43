package rollout

import (
	"fmt"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
)

// inTwoZones returns nodes of which the first quarter is in one zone.
func inTwoZones(n int) []candidate {
	nodes := make([]candidate, n)
	for i := range nodes {
		nodes[i] = candidate{ID: binnacle.NodeID(fmt.Sprintf("n%04d", i)), Zone: "b"}
		if i < n/4 {
			nodes[i].Zone = "a"
		}
	}
	return nodes
}

func countWatched(grp *groupState, nodes []candidate) (n int) {
	for _, c := range nodes {
		if grp.isWatched(c.ID, false) {
			n++
		}
	}
	return n
}

func TestASmallGroupIsWatchedWhole(t *testing.T) {
	nodes := inTwoZones(maxWatched)
	var grp groupState
	grp.desired.beginWatching(nodes, watchedPerCohort)
	if got := countWatched(&grp, nodes); got != len(nodes) || grp.watchedOf(idsOf(nodes)) != nil {
		t.Errorf("%d nodes are watched; want all, and no sample", got)
	}
}

func TestTheControlStaysWatchedUntilTheLastStep(t *testing.T) {
	nodes := inTwoZones(1000)
	var grp groupState
	grp.desired.beginWatching(nodes, watchedPerCohort)
	if got := countWatched(&grp, nodes[:250]); got < 11 || got > 14 {
		t.Errorf("%d watched nodes are in the small zone; want a quarter of %d", got, watchedPerCohort)
	}
	inOrder := choose(nil, nodes, len(nodes))
	for _, ahead := range []int{1, 100, 500, 990, 1000} {
		grp.setSteps(stepsRecord{Nodes: inOrder[:ahead]}, 1)
		canary := grp.watchedOf(inOrder[:ahead])
		control := grp.watchedOf(inOrder[ahead:])
		if len(canary) != min(ahead, watchedPerCohort) || len(control) != min(1000-ahead, watchedPerCohort) {
			t.Errorf("%d nodes ahead: %d of them are watched, and %d others", ahead, len(canary), len(control))
		}
	}
}

func TestACohortThatHasLostItsSampleIsReadWhole(t *testing.T) {
	nodes := inTwoZones(1000)
	var grp groupState
	grp.desired.beginWatching(nodes, watchedPerCohort)
	gone := grp.desired.Sample.Nodes[:watchedPerCohort*3/4]
	left := slices.DeleteFunc(idsOf(nodes), func(id binnacle.NodeID) bool { return slices.Contains(gone, id) })
	if got := grp.watchedOf(left); got != nil {
		t.Errorf("got a sample of %d nodes; want none", len(got))
	}
}

func TestARestartWatchesTheNodeThatDrains(t *testing.T) {
	nodes := inTwoZones(1000)
	var grp groupState
	grp.desired.beginWatching(nodes, 0)
	if got := countWatched(&grp, nodes); got != 0 || !grp.isWatched(nodes[0].ID, true) {
		t.Errorf("%d nodes are watched; want only one that drains", got)
	}
	grp.desired.endWatching()
	if grp.isWatched(nodes[0].ID, true) {
		t.Error("a drained node is still watched after the restart")
	}
}
