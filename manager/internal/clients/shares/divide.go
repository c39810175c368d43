package shares

import "github.com/binnacle-project/binnacle"

// reserve is the part of a limit that is divided equally whatever the demand, so that no
// share is zero. It goes unused if one node has all the traffic.
const reserve = 0.02

// division divides one limit among the nodes of a group. The fractions add up to 1.
type division struct {
	nodes  int
	demand map[binnacle.NodeID]float64 // per second; it lacks the nodes without telemetry
	total  float64
}

func newDivision(nodes int, demand map[binnacle.NodeID]float64) division {
	d := division{nodes: nodes, demand: demand}
	for _, rate := range demand {
		d.total += rate
	}
	return d
}

// fraction returns a node's part of a limit of rate requests per second.
//
// A node of unknown demand gets an equal part. The others divide the rest. If they want more
// than that, they get it in proportion to their demand, so that all refuse the same part of
// their requests. Otherwise each gets its demand. Half of what is left is then divided in
// proportion, as room for bursts, and half equally, for traffic that may arrive anywhere.
func (d division) fraction(node binnacle.NodeID, rate float64) float64 {
	equal := 1 / float64(d.nodes)
	demand, known := d.demand[node]
	if !known || d.total == 0 {
		return equal
	}
	rest := equal * float64(len(d.demand))
	spare := 1 - d.total/(rest*rate)
	equally := max(reserve, spare/2)
	return equally*equal + (1-equally)*rest*demand/d.total
}
