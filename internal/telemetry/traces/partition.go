package traces

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

const partitionWidth = time.Hour

func partitionOf(t time.Time) partition {
	return partition(max(t.Unix(), 0) / int64(partitionWidth/time.Second))
}

// bounds are the earliest and latest span start in a partition, in Unix nanoseconds.
// They can lie outside its hour, because spans are filed by arrival.
type bounds struct{ min, max uint64 }

func (b bounds) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, b.min), b.max)
}

// partitions are the hours on disk. The zero value is ready.
type partitions struct {
	mu sync.RWMutex
	m  map[partition]bounds
}

func (ps *partitions) set(p partition, b bounds) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.m == nil {
		ps.m = map[partition]bounds{}
	}
	ps.m[p] = b
}

// widened returns the bounds that p has once blocks are added, and whether they
// differ from its current ones.
func (ps *partitions) widened(p partition, blocks []*block.Block) (bounds, bool) {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	old, ok := ps.m[p]
	if !ok {
		old = bounds{min: math.MaxUint64}
	}
	wide := old
	for _, b := range blocks {
		first, last := b.Starts()
		wide = bounds{min(wide.min, first), max(wide.max, last)}
	}
	return wide, wide != old
}

func (ps *partitions) drop(p partition) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.m, p)
}

// newestFirst lists the partitions that may have spans starting between lo
// and hi, the newest first.
func (ps *partitions) newestFirst(lo, hi uint64) []partition {
	ps.mu.RLock()
	defer ps.mu.RUnlock()
	var all []partition
	for p, b := range ps.m {
		if b.min <= hi && b.max >= lo {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b partition) int { return cmp.Compare(b, a) })
	return all
}

// expired returns the partitions that are older than the retention.
func expired(all []partition, now time.Time, retention time.Duration) []partition {
	limit := partitionOf(now.Add(-retention))
	var out []partition
	for _, p := range all {
		if p < limit {
			out = append(out, p)
		}
	}
	return out
}

// oversized returns the oldest partitions that must be dropped to fit into maxBytes.
// It never returns the newest.
func oversized(all []partition, size map[partition]uint64, maxBytes uint64) []partition {
	all = slices.Sorted(slices.Values(all))
	var sum uint64
	for _, p := range all {
		sum += size[p]
	}
	var out []partition
	for len(all) > 1 && sum > maxBytes {
		sum -= size[all[0]]
		out, all = append(out, all[0]), all[1:]
	}
	return out
}

// applyRetention drops the partitions that exceed the age or size limit.
func (s *Store) applyRetention() {
	all := s.partitions.newestFirst(0, math.MaxUint64)
	s.dropAll(expired(all, s.o.Aged(), s.o.Retention), "age")
	if s.o.MaxBytes <= 0 {
		return
	}
	size, _ := s.sizes()
	s.dropAll(oversized(slices.Collect(maps.Keys(size)), size, uint64(s.o.MaxBytes)), "size")
}

// sizes returns the bytes of each partition on disk, and their sum. It returns none after an error.
func (s *Store) sizes() (size map[partition]uint64, sum uint64) {
	size = map[partition]uint64{}
	for _, p := range s.partitions.newestFirst(0, math.MaxUint64) {
		n, err := s.db.EstimateDiskUsage(key(p, 0), key(p, kindAfterAll))
		if err != nil {
			s.log.Warn("could not determine the size of a trace partition", "hour", p.time(), "err", err)
			return nil, 0
		}
		size[p] = n
		sum += n
	}
	return size, sum
}

func (s *Store) dropAll(ps []partition, why string) {
	for _, p := range ps {
		// No sync is needed: after a crash the hour is dropped again.
		if err := s.db.DeleteRange(key(p, 0), key(p+1, 0), pebble.NoSync); err != nil {
			s.log.Error("could not delete a trace partition; will retry", "hour", p.time(), "err", err)
			return
		}
		s.partitions.drop(p)
		s.names.drop(p)
		s.cache.drop(p)
		s.meters.dropped.Inc()
		s.log.Info("hour dropped", "hour", p.time(), "reason", why)
	}
}

func (p partition) time() time.Time {
	return time.Unix(int64(p)*int64(partitionWidth/time.Second), 0).UTC()
}
