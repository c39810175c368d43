package senders

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// The control state has the gateways that are expected to report. A manager then misses one that died while
// it was away, and all managers of a group learn that one was retired.

const (
	expectedPrefix = "expected-gateways/"
	// storeEvery is how often the leader stores the sources that have changed.
	storeEvery = 10 * time.Second
	// keepRetired is how long the other managers have to learn of a retirement.
	keepRetired = 24 * time.Hour
)

// restoreSources expects the stored gateways to report from now on.
func (s *Service) restoreSources() {
	now := s.opened
	for key, stored := range s.expected.All() {
		if len(stored.Gateways) == 0 || stored.key() != key {
			continue
		}
		stored.heard = now
		stored.Gateways = maps.Clone(stored.Gateways)
		for id, g := range stored.Gateways {
			at := senderID{id, stored.Service}.addressKey(stored.isManaged())
			from, _ := netip.ParseAddr(g.Address) // It is zero if the gateway had none.
			s.o.Addresses.Restore(at, from)
			stored.Gateways[id] = gateway{SilentAfter: g.SilentAfter, Environment: g.Environment, heard: now, addressKey: at}
		}
		s.sources[key] = &stored
	}
}

// ExpectedAddresses returns the stored addresses of the gateways that are not nodes, by service.
func (s *Service) ExpectedAddresses() map[string][]netip.Addr {
	all := map[string][]netip.Addr{}
	for _, stored := range s.expected.All() {
		for _, g := range stored.Gateways {
			if a, err := netip.ParseAddr(g.Address); err == nil && !stored.isManaged() {
				all[stored.Service] = append(all[stored.Service], a)
			}
		}
	}
	return all
}

// storeSources keeps the control state up to date until ctx ends, while this manager leads.
func (s *Service) storeSources(ctx context.Context) {
	failing := false
	for sleep.For(ctx, storeEvery) == nil {
		if !s.o.State.Leads() {
			continue
		}
		err := s.storeChanges(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			s.o.Log.Warn("could not store which gateways are expected to report; after a restart, their silence may be missed", "err", err)
		}
		failing = err != nil
	}
}

// storeChanges gives up in time, because a retirement waits for it.
func (s *Service) storeChanges(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeEvery)
	defer cancel()
	s.retiring.Lock()
	defer s.retiring.Unlock()
	return errors.Join(
		s.holders.Store(ctx),
		s.expected.Write(ctx, s.changedSources()),
		s.storeServices(ctx),
		s.groups.stored.Write(ctx, s.changedGroups()),
		s.storeEnvironments(ctx),
	)
}

// changedSources returns the changes that the control state lacks.
func (s *Service) changedSources() map[string]*source {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropRetiredLocked()
	stored := s.expected.All()
	changes := map[string]*source{}
	for key, src := range s.sources {
		if !maps.EqualFunc(src.Gateways, stored[key].Gateways, gateway.resembles) {
			copied := *src
			copied.Gateways = map[binnacle.NodeID]gateway{}
			for id, g := range src.Gateways {
				g.Address = s.o.Addresses.LastOfMetrics(g.addressKey)
				copied.Gateways[id] = g
			}
			changes[key] = &copied
		}
	}
	for key, src := range stored {
		if s.sources[key] == nil && time.Since(src.Retired) > keepRetired {
			changes[key] = nil
		}
	}
	return changes
}

// resembles reports whether a gateway is stored well enough. Its measured interval varies a little with each export.
func (g gateway) resembles(stored gateway) bool {
	const tolerance = 5 // parts of the stored time

	return g.Environment == stored.Environment && (g.SilentAfter-stored.SilentAfter).Abs() <= stored.SilentAfter/tolerance
}

// dropRetiredLocked drops the sources that have not reported since their retirement.
func (s *Service) dropRetiredLocked() {
	for key, stored := range s.expected.All() {
		if src := s.sources[key]; src != nil && stored.Retired.After(src.heard) {
			delete(s.sources, key)
		}
	}
}

// RetireGroup stops expecting the gateways of a group, until one of them reports again. Only the leader can do that.
func (s *Service) RetireGroup(ctx context.Context, group binnacle.Group) error {
	return s.retire(ctx, func(src *source) bool {
		g, _ := s.groupOfLocked(src)
		return g == group
	})
}

// RetireGateway stops expecting one gateway, until it reports again. Only the leader can do that. s may be nil.
func (s *Service) RetireGateway(ctx context.Context, id binnacle.NodeID) error {
	if s == nil {
		return nil
	}
	return s.retire(ctx, func(src *source) bool {
		_, isMember := src.Gateways[id]
		if isMember && len(src.Gateways) == 1 {
			return true
		}
		delete(src.Gateways, id)
		return false
	})
}

// retire stores the retirement of the sources for which isOverLocked returns true.
func (s *Service) retire(ctx context.Context, isOverLocked func(*source) bool) error {
	s.retiring.Lock()
	defer s.retiring.Unlock()
	changes := map[string]*source{}
	s.mu.Lock()
	for key, src := range s.sources {
		if isOverLocked(src) {
			changes[key] = &source{Retired: time.Now().UTC()}
		}
	}
	s.mu.Unlock()
	if err := s.expected.Write(ctx, changes); err != nil {
		return fmt.Errorf("retire gateways: %w", err)
	}
	return nil
}
