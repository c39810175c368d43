package detector

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// senderSilence is how long a sender stays without a report: three default intervals of the SDKs.
const senderSilence = 3 * time.Minute

// A sender is a gateway. Its reports cover the group's time in proportion to its part of the traffic.
type sender struct {
	until, heard time.Time
	revision     binnacle.Revision
	rate         pace
	usage        []*usage.Report // waits for its export
	// covered is the end of its last export that has covered any time.
	covered time.Time
	// interval is the time of its last timely export.
	interval time.Duration
	// added is when it has joined senders that were known, until it has replaced one. Otherwise it is zero.
	added      time.Time
	isReplaced bool
}

func (s *sender) weight() float64 {
	// An idle sender keeps some weight, so that the weights of a group never add up to zero.
	const idleWeight = 1e-3
	return s.rate.perSecond() + idleWeight
}

func (g *group) sender(id binnacle.NodeID, now time.Time) *sender {
	s := g.senders[id]
	if s == nil {
		s = &sender{heard: now}
		// All gateways are new to a manager that has just started.
		g.firstHeard = cmp.Or(g.firstHeard, now)
		if now.Sub(g.firstHeard) > time.Minute {
			s.added = now
		}
		g.senders[id] = s
		g.weight += s.weight()
	}
	return s
}

// succeed lets a new sender take the place of one that has missed its report, as in a deploy. Otherwise that would keep
// its part of the group's time, and all rates would seem to have risen.
func (g *group) succeed(s *sender, now time.Time) {
	if now.Sub(s.added) > senderSilence {
		return
	}
	var replaced *sender
	for _, o := range g.senders {
		isOverdue := o.interval > 0 && now.Sub(o.heard) > o.interval+harm.Tick
		if isOverdue && !o.isReplaced && (replaced == nil || o.heard.Before(replaced.heard)) {
			replaced = o
		}
	}
	if replaced != nil {
		g.weight -= replaced.weight()
		replaced.rate, replaced.isReplaced = pace{}, true
		g.weight += replaced.weight()
		s.added = time.Time{}
	}
}

// serving counts the senders that have not been replaced.
func (g *group) serving() (n int) {
	for _, s := range g.senders {
		if !s.isReplaced {
			n++
		}
	}
	return n
}
