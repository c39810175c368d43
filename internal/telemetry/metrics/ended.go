package metrics

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// The TSDB keeps a series in memory for up to three hours after its last sample. This file takes
// those of an ended process off its sender's budget much earlier, so its successor has room.

const (
	endInterval = 10 * time.Second
	// A process has ended if nothing of it has arrived for endedAfter, or for replacedAfter while
	// another process of its node and service was heard, or refused at a limit.
	endedAfter    = 5 * time.Minute
	replacedAfter = 30 * time.Second
	// manyLate samples are worth a block, because the TSDB keeps late ones uncompressed.
	manyLate = 50_000
)

type ender struct {
	gate sync.RWMutex // held for reading during a write of senders' metrics
	late atomic.Int64 // samples since they were last written to a block
}

func (s *Store) endRegularly(ctx context.Context) {
	for sleep.For(ctx, endInterval) == nil {
		s.forgetEnded(time.Now())
		if s.ender.late.Load() < manyLate || s.space.readOnly() {
			continue
		}
		s.ender.late.Store(0)
		if err := s.db.CompactOOOHead(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("could not write late samples to a block; they stay in memory", "err", err)
		}
	}
}

// forgetEnded drops the ended processes from the cache and the table.
func (s *Store) forgetEnded(now time.Time) {
	if !s.cache.hasSilentProcess(now) { // The gate stops all writes.
		return
	}
	s.ender.gate.Lock()
	defer s.ender.gate.Unlock()
	for id, p := range s.cache.processes(now) {
		if p.alive {
			continue
		}
		s.knownSince.Store(max(s.knownSince.Load(), s.db.Head().MaxTime()))
		for key, res := range p.resources {
			s.cache.sweepResource(res, res.used.Add(1))
			s.cache.forget([]byte(key), res)
			s.table.removeProcess(res.owner.instance, id)
		}
	}
}

// hasSilentProcess reports whether any process may have ended. Writes may be in progress.
func (c *cache) hasSilentProcess(now time.Time) bool {
	isAlive := map[string]bool{}
	for i := range c.shards {
		sh := &c.shards[i]
		sh.mu.RLock()
		for _, res := range sh.m {
			if id := get(res.base, binnacle.LabelProcess); id != "" {
				isAlive[id] = isAlive[id] || res.isInUse(now)
			}
		}
		sh.mu.RUnlock()
	}
	return slices.Contains(slices.Collect(maps.Values(isAlive)), false)
}

// isInUse reports whether res is being written, or was within replacedAfter.
func (res *resource) isInUse(now time.Time) bool {
	if !res.mu.TryLock() {
		return true
	}
	defer res.mu.Unlock()
	return now.Sub(res.used) < replacedAfter
}

// cachedProcess is what the cache has of one process of a node.
type cachedProcess struct {
	resources map[string]*resource // by their keys
	alive     bool
}

// processes returns the cached processes by their IDs. No write may be in progress.
func (c *cache) processes(now time.Time) map[string]*cachedProcess {
	type service struct {
		node *owner
		job  string
	}
	all, heard := map[string]*cachedProcess{}, map[service]time.Time{}
	for i := range c.shards {
		sh := &c.shards[i]
		sh.mu.RLock()
		for key, res := range sh.m {
			id := get(res.base, binnacle.LabelProcess)
			if id == "" {
				continue
			}
			if all[id] == nil {
				all[id] = &cachedProcess{resources: map[string]*resource{}}
			}
			all[id].resources[key] = res
			if of := (service{res.owner, get(res.base, binnacle.LabelJob)}); res.used.After(heard[of]) {
				heard[of] = res.used
			}
		}
		sh.mu.RUnlock()
	}
	for _, p := range all {
		for _, res := range p.resources {
			res.mu.Lock()
			silent := now.Sub(res.used)
			switch {
			case silent < replacedAfter:
				p.alive = true
			case !heard[service{res.owner, get(res.base, binnacle.LabelJob)}].After(res.used) && res.owner.refused.Load() <= res.used.UnixNano():
				// A sender of deltas is silent while it is idle, and its sums are only here.
				p.alive = p.alive || silent < endedAfter || slices.ContainsFunc(res.families.list, func(f *family) bool { return f.key.kind.delta() })
			}
			res.mu.Unlock()
		}
	}
	return all
}
