package rollout

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
)

// candidate is a node that a step may choose.
type candidate struct {
	ID   binnacle.NodeID
	Zone string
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
