package manager

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	rm "runtime/metrics"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// By default the heap grows to twice what is alive before the garbage collector runs. Most of a
// large manager's heap lives long: held polls, series, streams and roll-ups. So the manager gives
// it only as much headroom as keeps collections rare.
const (
	// collectEvery is the time that the headroom should last. A collection for 1,000 nodes then
	// takes about one percent of a core.
	collectEvery = 30 * time.Second
	// leastHeadroom and leastShare bound the headroom from below, in bytes and as a divisor of
	// what is alive. A burst of allocations gets more only after tuneEvery.
	leastHeadroom, leastShare = 64 << 20, 8
	// pollBytes is what a held poll takes, with its TLS connection and stacks. Polls make no
	// garbage, so they get no headroom.
	pollBytes = 26 << 10
	// doubled is how much of the other memory may grow to twice its size. The rest may grow by
	// half. So much headroom is allowed in any case, because a push to 10,000 nodes makes
	// 350 MiB of garbage.
	doubled = 128 << 20
	// liveSeriesBytes is about what stays alive of the allocations for a new series. That does not
	// count against the headroom, because a collection would not free it.
	liveSeriesBytes = 2500
	// mostGrowth bounds that estimate for a small heap. A larger heap may double by it.
	mostGrowth = 256 << 20
	// tuneEvery is how often the pace is set. New series can fill the least headroom in half a second.
	tuneEvery = 200 * time.Millisecond
	// quietBytes is the most that a quiet manager allocates in collectEvery. It has the least headroom, so its
	// pace needs no change before the next collection.
	quietBytes = leastHeadroom / 2
)

// memory is the state of the heap at one time. Sizes are in bytes.
type memory struct {
	live, stacks int64 // live is as of the last collection
	allocated    int64 // since the start
	collections  int64
	series       int64 // in the metrics store
	limit        int64 // of the runtime; 0 is none
}

func (m memory) inUse() int64 { return m.live + m.stacks }

func readMemory() memory {
	s := []rm.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/gomemlimit:bytes"}}
	rm.Read(s)
	at := func(i int) int64 {
		if s[i].Value.Kind() != rm.KindUint64 {
			return 0
		}
		return int64(s[i].Value.Uint64())
	}
	return memory{live: at(0), stacks: at(1), allocated: at(2), collections: at(3), limit: at(4)}
}

// gcPercent returns the pace of the garbage collector. earlier is the state of collectEvery ago,
// and collected the first one after the last collection. A small heap gets 100, the runtime's default.
func gcPercent(now, earlier, collected memory, polls int) int {
	known := now.inUse()
	if known == 0 {
		return 100
	}
	grown := min(max(0, now.series-collected.series)*liveSeriesBytes, now.allocated-collected.allocated, max(known, mostGrowth))
	all := known + grown
	most := doubled + max(0, all-int64(polls)*pollBytes-doubled)/2
	if now.limit > 0 { // Leave most of the free memory to queries and compactions, which come without notice.
		most = min(most, (now.limit-all)/3)
	}
	headroom := max(min(now.allocated-earlier.allocated, most), leastHeadroom, all/leastShare)
	return int(100 * (grown + min(headroom, all)) / known)
}

// tuneGC sets the pace of the garbage collector as the load changes, unless GOGC is set.
func (m *Manager) tuneGC(ctx context.Context) error {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	var past [collectEvery / tuneEvery]memory
	var collected memory
	for i, was := 0, 100; ; i = (i + 1) % len(past) {
		if sleep.ToTick(ctx, tuneEvery) != nil {
			return nil
		}
		now := readMemory()
		now.series = int64(m.metrics.SeriesInMemory())
		if now.collections != collected.collections {
			collected = now
		}
		p := gcPercent(now, past[i], collected, m.nodeAPI.Polls())
		isQuiet := now.allocated-past[i].allocated < quietBytes
		past[i] = now
		// Setting it stops the world for a moment, so small changes are left out.
		if p > was+5 || p < was-5 || p == 100 && was != 100 {
			was = p
			debug.SetGCPercent(p)
		}
		if isQuiet {
			for j := range past {
				past[j] = now
			}
			awaitCollection(ctx)
		}
	}
}

// awaitCollection returns after the next garbage collection, or when ctx ends.
func awaitCollection(ctx context.Context) {
	collected := make(chan struct{})
	// The object is a pointer, because tiny objects without one share their memory with others.
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected)
	select {
	case <-collected:
	case <-ctx.Done():
	}
}
