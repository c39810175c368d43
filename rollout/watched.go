package rollout

import (
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// During a rollout, the *watched* nodes export at fineInterval. In a small group these are all. In a large one that
// would overload the manager, so they are:
//
//   - a sample of the nodes that get the revision last, which are the control until then;
//   - in a rollout in steps, the nodes that have got the revision most recently;
//   - each node that drains, because a restart waits until its counts stand still.
//
// All three follow from the records of a node's plan, so the plan's serial rises whenever its interval changes.

const (
	// maxWatched is the size up to which a whole group is watched.
	maxWatched = 100
	// watchedPerCohort is the size of the samples of a gate's canary and control.
	watchedPerCohort = maxWatched / 2
)

// A sampleRecord limits the watched nodes of a large group.
type sampleRecord struct {
	// Nodes are sorted.
	Nodes []binnacle.NodeID `json:"nodes"`
}

// beginWatching makes nodes export at fineInterval. In a large group, the sample gets the given size.
func (d *desiredRecord) beginWatching(alive []candidate, size int) {
	d.Fine = true
	d.Sample = nil
	if len(alive) > maxWatched {
		inOrder := choose(nil, alive, len(alive))
		d.Sample = &sampleRecord{Nodes: slices.Sorted(slices.Values(inOrder[len(inOrder)-size:]))}
	}
}

func (d *desiredRecord) endWatching() {
	d.Fine = false
	d.Sample = nil
}

// isWatched reports whether a node exports at fineInterval.
func (grp *groupState) isWatched(id binnacle.NodeID, isDraining bool) bool {
	sample := grp.desired.Sample
	switch {
	case !grp.desired.Fine:
		return false
	case sample == nil || isDraining:
		return true
	case grp.ahead[id]:
		return slices.Contains(grp.steps.newest(), id)
	}
	_, isInSample := slices.BinarySearch(sample.Nodes, id)
	return isInSample
}

// newest returns the nodes ahead that are watched in a large group.
func (r stepsRecord) newest() []binnacle.NodeID {
	return r.Nodes[max(len(r.Nodes)-watchedPerCohort, 0):]
}

// watchedOf returns the watched ones among the nodes of a cohort, for measure.Cohort.Watched. It returns nil if the
// group is small, or if so many of them are gone that the whole cohort is the better evidence.
func (grp *groupState) watchedOf(cohort []binnacle.NodeID) []binnacle.NodeID {
	if grp.desired.Sample == nil {
		return nil
	}
	var watched []binnacle.NodeID
	for _, id := range cohort {
		if grp.isWatched(id, false) {
			watched = append(watched, id)
		}
	}
	if 2*len(watched) < min(len(cohort), watchedPerCohort) {
		return nil
	}
	return measure.Sample(watched)
}
