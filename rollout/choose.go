package rollout

import (
	"math"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// candidate is a node that a step may choose.
type candidate struct {
	ID   binnacle.NodeID
	Zone string
}

func idsOf(candidates []candidate) []binnacle.NodeID {
	ids := make([]binnacle.NodeID, len(candidates))
	for i, c := range candidates {
		ids[i] = c.ID
	}
	return ids
}

// zoneLabels are the labels that give a node's zone. The first one that a node has
// applies.
var zoneLabels = []string{"zone", "topology.kubernetes.io/zone", "availability_zone", "region", "rack", "host"}

// zoneOf returns the zone named by labels, or "" if it is unknown.
func zoneOf(labels map[string]string) string {
	for _, name := range zoneLabels {
		if v := labels[name]; v != "" {
			return name + "=" + v
		}
	}
	return ""
}

// partition splits candidates into those that were chosen before and the rest.
func partition(all []candidate, chosen map[binnacle.NodeID]bool) (have, free []candidate) {
	for _, c := range all {
		if chosen[c.ID] {
			have = append(have, c)
		} else {
			free = append(free, c)
		}
	}
	return have, free
}

// choose returns the next n nodes of free, in the order in which they get the revision.
// Each one comes from the zone with the smallest share of chosen nodes, including those
// in have. Ties go to the larger zone, so the first canary runs where most nodes do.
// Within a zone the smallest id wins, so the result is deterministic.
func choose(have, free []candidate, n int) []binnacle.NodeID {
	type zone struct {
		name       string
		free       []binnacle.NodeID
		taken, all int
	}
	zones := map[string]*zone{}
	at := func(name string) *zone {
		z := zones[name]
		if z == nil {
			z = &zone{name: name}
			zones[name] = z
		}
		z.all++
		return z
	}
	for _, c := range have {
		at(c.Zone).taken++
	}
	for _, c := range free {
		z := at(c.Zone)
		z.free = append(z.free, c.ID)
	}
	var order []*zone
	for _, name := range sortedKeys(zones) {
		slices.Sort(zones[name].free)
		order = append(order, zones[name])
	}
	var out []binnacle.NodeID
	for len(out) < n {
		var best *zone
		for _, z := range order {
			if len(z.free) == 0 {
				continue
			}
			// taken/all compared without dividing
			if best == nil || z.taken*best.all < best.taken*z.all ||
				z.taken*best.all == best.taken*z.all && (z.all > best.all || z.all == best.all && strings.Compare(z.name, best.name) < 0) {
				best = z
			}
		}
		if best == nil {
			break
		}
		out = append(out, best.free[0])
		best.free = best.free[1:]
		best.taken++
	}
	return out
}

// stepSize returns how many nodes of a group have the revision after a step: at least
// one, and all after the last step.
func stepSize(s api.NewStep, last bool, group int) int {
	switch {
	case last:
		return group
	case s.Nodes > 0:
		return min(s.Nodes, group)
	}
	// 10 % of 30 is 3, also in floating point.
	return min(max(1, int(math.Ceil(s.Percent*float64(group)/100-1e-9))), group)
}

// maxPending returns how many nodes of a group may be pending at the same time.
func maxPending(maxUnavailable, group int) int {
	if maxUnavailable > 0 {
		return maxUnavailable
	}
	return max(1, (group+3)/4)
}

// defaultBake is the bake of each default step, in seconds. That is 60,000 requests at
// 500 per second.
const defaultBake = 120

// defaultSteps are one canary, then 10 %, half and all.
func defaultSteps() []api.NewStep {
	return []api.NewStep{
		{Nodes: 1, Bake: defaultBake}, {Percent: 10, Bake: defaultBake},
		{Percent: 50, Bake: defaultBake}, {Percent: 100, Bake: defaultBake},
	}
}

// dropEmptySteps drops the steps that would add no node in a group of the given size. The
// last stays.
func dropEmptySteps(steps []api.NewStep, group int) []api.NewStep {
	var out []api.NewStep
	had := 0
	for _, s := range steps[:len(steps)-1] {
		if n := stepSize(s, false, group); n > had && n < group {
			out, had = append(out, s), n
		}
	}
	return append(out, steps[len(steps)-1])
}

// resizedSteps returns the default steps for a group of a new size, if a step is about to begin.
// assigned nodes have the revision. It returns nil if the steps stay.
func resizedSteps(rec rolloutRecord, assigned, group int) []api.RolloutStep {
	current := rec.Steps[rec.Step]
	if !rec.DefaultSteps || group == 0 || current.State != api.StepWaiting || current.PromotedBy != "" {
		return nil
	}
	steps := slices.Clone(rec.Steps[:rec.Step])
	for _, s := range dropEmptySteps(defaultSteps(), group) {
		hasPassed := slices.ContainsFunc(steps, func(done api.RolloutStep) bool { return done.NewStep == s })
		if s.Percent == 100 || !hasPassed && stepSize(s, false, group) > assigned {
			steps = append(steps, api.RolloutStep{NewStep: s, State: api.StepWaiting})
		}
	}
	if slices.EqualFunc(steps, rec.Steps, func(a, b api.RolloutStep) bool { return a.NewStep == b.NewStep }) {
		return nil
	}
	return steps
}

// maxSteps and maxBake bound what can be asked for.
const (
	maxSteps = 20
	maxBake  = 7 * 24 * 3600
)

// checkSteps completes and checks the steps of a new rollout. A step that adds no nodes,
// such as 10 % of five nodes after one node, stays in the list and passes without a
// bake.
func checkSteps(steps []api.NewStep) ([]api.NewStep, error) {
	if len(steps) == 0 {
		return defaultSteps(), nil
	}
	if len(steps) > maxSteps {
		return nil, invalid("too many steps: %d; the limit is %d", len(steps), maxSteps)
	}
	steps = slices.Clone(steps)
	for i, s := range steps {
		switch {
		case (s.Nodes > 0) == (s.Percent > 0):
			return nil, invalid("step %d: set either nodes or percent", i+1)
		case s.Nodes < 0 || s.Percent < 0 || s.Percent > 100 || s.Percent != s.Percent:
			return nil, invalid("step %d: nodes must be at least 1, and percent at most 100", i+1)
		case !(s.Bake >= 0 && s.Bake <= maxBake):
			return nil, invalid("step %d: bake must be between 0 and %d seconds", i+1, maxBake)
		case i > 0 && s.Percent > 0 && steps[i-1].Percent >= s.Percent, i > 0 && s.Nodes > 0 && steps[i-1].Nodes >= s.Nodes:
			return nil, invalid("step %d: it must include more nodes than the previous step", i+1)
		}
	}
	if last := steps[len(steps)-1]; last.Percent != 100 {
		steps = append(steps, api.NewStep{Percent: 100, Bake: last.Bake})
	}
	return steps, nil
}
