package senders

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/telemetry/activity"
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
	isSilent := func(g activity.Sender) bool { return g.Gateway && time.Since(g.LastSeen) > s.SilentAfter(g.ID) }
	// newest has the first export of each group's youngest gateway that reports.
	newest := map[binnacle.Group]time.Time{}
	for _, g := range all {
		one := s.others[senderID{g.ID, g.Service}]
		if one != nil && g.Gateway && !isSilent(g) && !one.first.Before(newest[g.Group]) {
			newest[g.Group] = one.first
		}
	}
	return slices.DeleteFunc(all, func(g activity.Sender) bool {
		if !isSilent(g) {
			return false
		}
		started, hasOthers := newest[g.Group]
		one := s.others[senderID{g.ID, g.Service}]
		if one == nil || one.sourceKey == "" { // It has not reported since the manager started.
			return hasOthers && (started.After(g.LastSeen) || !s.isExpectedLocked(g.ID))
		}
		isReplaced := tally.Replaces(started, one.first, g.LastSeen)
		isUnexpected := s.sources[one.sourceKey] == nil || s.o.Grouping.isEphemeral(one.environment)
		return isReplaced || isUnexpected || (hasOthers && time.Since(g.LastSeen) > missedFor)
	})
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
