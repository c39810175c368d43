package events

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// isTurnover reports whether an event only tells that a node or a backend's version came or went. Such events
// have a limit of their own, so that autoscaling and pipelines displace no other history.
func isTurnover(e *api.Event) bool {
	switch e.Kind {
	case NodeEnrolled, NodeJoined, NodeAlive, NodeSuspect, NodeUnreachable, NodeDown, NodeLeft,
		NodeFlapping, NodeForgotten, GossipKeyRotated, BackendDeployed:
		return true
	}
	return false
}

// expiredLocked returns the IDs of at most batchMax events that must go to make room for
// a batch. They are the oldest of their class.
func (l *Log) expiredLocked(batch []*pending) (ids []uint64) {
	turnover, other := -l.keep, -l.keep // the excess of each class
	excessOf := func(e *api.Event) *int {
		if isTurnover(e) {
			return &turnover
		}
		return &other
	}
	for i := range l.events {
		*excessOf(&l.events[i].Event)++
	}
	for _, p := range batch {
		*excessOf(&p.event)++
	}
	for i := 0; i < len(l.events) && len(ids) < batchMax && max(turnover, other) > 0; i++ {
		if excess := excessOf(&l.events[i].Event); *excess > 0 {
			*excess--
			ids = append(ids, l.events[i].ID)
		}
	}
	return ids
}

// dropLocked removes an event from memory, if it is there.
func (l *Log) dropLocked(id uint64) {
	if i, ok := l.indexLocked(id); ok {
		l.events = slices.Delete(l.events, i, i+1)
	}
}
