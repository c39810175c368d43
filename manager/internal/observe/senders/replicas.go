package senders

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
)

// missedFor is how long a replica that nothing has replaced is shown as down, while others of its group report.
const missedFor = time.Hour

// WithoutReplaced leaves out the silent gateways that nobody misses: those that a later one has replaced, those
// of a service that has been renamed, and those of an environment that may vanish. s may be nil.
func (s *Service) WithoutReplaced(all []activity.Sender) []activity.Sender {
	if s == nil {
		return all
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	gone := s.replacedLocked(all)
	return slices.DeleteFunc(all, func(g activity.Sender) bool { return gone[g.ID] })
}

// successors is what the gateways of a group show that have outlived another.
type successors struct {
	// started is the first export of the youngest, and heard the latest export of all.
	started, heard time.Time
	// release is the version of the youngest.
	release string
}

// replacedLocked returns the gateways that nobody misses. It judges each by those that have outlived it, whether
// they still report or not, so an outage brings none of them back.
func (s *Service) replacedLocked(all []activity.Sender) map[binnacle.NodeID]bool {
	byGroup := map[binnacle.Group][]activity.Sender{}
	for _, g := range all {
		if g.Gateway {
			byGroup[g.Group] = append(byGroup[g.Group], g)
		}
	}
	gone := map[binnacle.NodeID]bool{}
	for _, list := range byGroup {
		slices.SortFunc(list, func(a, b activity.Sender) int { return b.LastSeen.Compare(a.LastSeen) })
		var next successors
		counted := 0 // The gateways before this index are in next.
		for _, g := range list {
			lateAfter := s.lateAfter(g.ID)
			for ; list[counted].LastSeen.Sub(g.LastSeen) > lateAfter/2; counted++ {
				next.add(list[counted], s.others[senderID{list[counted].ID, list[counted].Service}])
			}
			gone[g.ID] = time.Since(g.LastSeen) > lateAfter && s.isReplacedLocked(g, next)
		}
	}
	return gone
}

func (n *successors) add(g activity.Sender, one *sender) {
	if one != nil && one.first.After(n.started) {
		n.started = one.first
		n.release = one.release
	}
	if g.LastSeen.After(n.heard) {
		n.heard = g.LastSeen
	}
}

// replace reports whether the youngest has taken the place of a gateway whose last export is of time last.
// Replicas of one deploy share their version, so another version needs no time between the starts.
func (n successors) replace(one *sender, last time.Time) bool {
	isNextVersion := n.release != one.release && n.started.After(one.first) && last.Sub(n.started) < tally.RolloutOverlap
	return isNextVersion || tally.Replaces(n.started, one.first, last)
}

// isReplacedLocked judges a gateway that is late. One with a successor is gone at once, and any other only when it is silent.
func (s *Service) isReplacedLocked(g activity.Sender, next successors) bool {
	isOutlived := !next.heard.IsZero()
	isSilent := time.Since(g.LastSeen) > s.SilentAfter(g.ID)
	one := s.others[senderID{g.ID, g.Service}]
	if one == nil || one.sourceKey == "" { // It has not reported since the manager started.
		return isSilent && isOutlived && (next.started.After(g.LastSeen) || !s.isExpectedLocked(g.ID))
	}
	isUnexpected := s.sources[one.sourceKey] == nil || s.o.Grouping.isEphemeral(one.environment)
	isForgotten := next.heard.Sub(g.LastSeen) > missedFor
	return next.replace(one, g.LastSeen) || isSilent && (isUnexpected || isForgotten)
}

func (s *Service) lateAfter(id binnacle.NodeID) time.Duration {
	return tally.LateAfter(s.o.Interval(id), false)
}

// noteReleaseLocked notes the version of an export of metrics. A name that returns after its gateway was replaced
// is a new gateway, which can replace others in turn. A restart in place replaces nobody.
func (s *Service) noteReleaseLocked(id senderID, one *sender, release string) {
	last := one.signals[metrics]
	isNewProcess := release != one.release || time.Since(last) > s.lateAfter(id.instance)
	if isNewProcess && !last.IsZero() && s.hasSuccessorLocked(id, one) {
		one.first = time.Now()
	}
	one.release = release
}

// hasSuccessorLocked reports whether another gateway of its deployment has taken the place of a sender.
func (s *Service) hasSuccessorLocked(id senderID, one *sender) bool {
	last := one.signals[metrics]
	for otherID, other := range s.others {
		isPeer := otherID.service == id.service && other.environment == one.environment && other.sourceKey != ""
		next := successors{started: other.first, release: other.release}
		if isPeer && other.signals[metrics].After(last) && next.replace(one, last) {
			return true
		}
	}
	return false
}

// withoutReplaced is WithoutReplaced for the list of senders.
func (s *Service) withoutReplaced(list []api.Sender) []api.Sender {
	gateways := s.Complete(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	gone := s.replacedLocked(gateways)
	return slices.DeleteFunc(list, func(one api.Sender) bool { return one.Counted && gone[one.ID] })
}

// isExpectedLocked reports whether a gateway is among those that reported last for their source.
func (s *Service) isExpectedLocked(id binnacle.NodeID) bool {
	for _, src := range s.sources {
		if _, found := src.Gateways[id]; found {
			return true
		}
	}
	return false
}
