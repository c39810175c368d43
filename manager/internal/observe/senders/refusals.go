package senders

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/otlp"
)

type refusalID struct{ address, userAgent, signal, reason string }

type refusal struct {
	api.RefusedSender
	from netip.Addr
	// first is the start of the latest run of refusals.
	first time.Time
	// isRetryable says that the manager could not take the latest export, whoever had sent it.
	isRetryable bool
}

// runEndsAfter is the longest pause within a run of refusals. It is above the intervals and the retries of exporters.
const runEndsAfter = 5 * time.Minute

// explains reports whether the refusals began when a sender at their address fell silent. The manager does not
// read a refused export, so only that time links them. Earlier and later ones can be those of another program.
func (r *refusal) explains(heard time.Time, silentAfter time.Duration) bool {
	// A manager that is overloaded takes some exports of a sender, and refuses others.
	beganEarlier := r.first.Before(heard) && !r.isRetryable
	beganLater := r.first.Sub(heard) > silentAfter
	return r.LastSeen.After(heard) && !beganEarlier && !beganLater
}

// Refused notes a refusal. It ignores those of the manager's own telemetry.
func (s *Service) Refused(r otlp.Refused) {
	if !r.Peer.IsValid() {
		return
	}
	id := refusalID{r.Peer.Unmap().String(), clip(r.UserAgent, maxName), r.Signal, r.Reason}
	s.mu.Lock()
	defer s.mu.Unlock()
	one := s.refusals[id]
	if one == nil {
		if len(s.refusals) >= maxRefusals {
			s.overflowed = time.Now()
			dropOldest(s.refusals, func(r *refusal) time.Time { return r.LastSeen })
		}
		one = &refusal{from: r.Peer}
		one.RefusedSender = api.RefusedSender{Address: id.address, UserAgent: id.userAgent, Signal: id.signal, Reason: id.reason}
		s.refusals[id] = one
	}
	if time.Since(one.LastSeen) > runEndsAfter {
		one.first = time.Now()
	}
	one.isRetryable = r.Retryable
	one.Message, one.Count, one.LastSeen = clip(r.Message, maxMessage), one.Count+1, time.Now().UTC()
}

// Refusals returns the recent refusals, the newest first.
func (s *Service) Refusals() []api.RefusedSender {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.refusals, func(_ refusalID, r *refusal) bool { return time.Since(r.LastSeen) > refusedFor })
	list := make([]api.RefusedSender, 0, len(s.refusals))
	for _, r := range s.refusals {
		list = append(list, r.RefusedSender)
	}
	slices.SortFunc(list, func(a, b api.RefusedSender) int { return b.LastSeen.Compare(a.LastSeen) })
	return list
}

// RefusalSince returns a refusal of metrics that can explain why a group has been silent since a time, or nil.
// New processes can have new addresses, so one from any address counts if it has begun since then.
func (s *Service) RefusalSince(g binnacle.Group, since time.Time) *api.RefusedSender {
	for _, r := range s.Reporting() {
		if r.Group == g && r.Cause == CauseRefusal {
			return r.Refusal
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var latest *api.RefusedSender
	for _, r := range s.refusals {
		goesOn := time.Since(r.LastSeen) <= 2*minSilence
		if refusesMetrics(r) && goesOn && r.first.After(since) && (latest == nil || r.LastSeen.After(latest.LastSeen)) {
			latest = new(r.RefusedSender)
		}
	}
	return latest
}

// RefusalOf returns a recent refusal of metrics from a sender's address since its last export of them, or nil.
func (s *Service) RefusalOf(instance binnacle.NodeID) *api.RefusedSender {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.refusals) == 0 {
		return nil
	}
	one := s.nodes[senderID{instance: instance}]
	if one == nil {
		one = s.otherLocked(instance)
	}
	if one == nil || one.isResumed { // Refusals from before the start are not known.
		return nil
	}
	silentAfter := s.SilentAfter(instance)
	for _, r := range s.refusals {
		isRecent := time.Since(r.LastSeen) <= silentAfter
		if isRecent && s.o.Addresses.Has(one.addressKey, r.from) && refusesMetrics(r) && r.explains(one.signals[metrics], silentAfter) {
			return new(r.RefusedSender)
		}
	}
	return nil
}

// otherLocked returns a sender with an instance ID that is no node, or nil.
func (s *Service) otherLocked(instance binnacle.NodeID) *sender {
	for id, one := range s.others {
		if id.instance == instance {
			return one
		}
	}
	return nil
}
