package manager

import (
	"context"
	"os"
	"runtime/debug"
	rm "runtime/metrics"
	"time"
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
	// liveSeriesBytes is about what stays alive of the allocations for a new series. A heap that
	// grows more by these than by garbage gets room to go on, because collecting would free little.
	liveSeriesBytes = 2500
	// tuneEvery is how often the pace is set.
	tuneEvery = 2 * time.Second
)

// memory is the state of the heap at one time. Sizes are in bytes.
type memory struct {
	live, stacks int64 // live is as of the last collection
	allocated    int64 // since the start
	series       int64 // in the metrics store
}

func (m memory) inUse() int64 { return m.live + m.stacks }

func readMemory() memory {
	s := []rm.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/heap/allocs:bytes"}}
	rm.Read(s)
	at := func(i int) int64 {
		if s[i].Value.Kind() != rm.KindUint64 {
			return 0
		}
		return int64(s[i].Value.Uint64())
	}
	return memory{live: at(0), stacks: at(1), allocated: at(2)}
}

// gcPercent returns the pace of the garbage collector. earlier is the state of collectEvery ago.
// A small heap gets 100, the runtime's default.
func gcPercent(now, earlier memory, polls int) int {
	all := now.inUse()
	if all == 0 {
		return 100
	}
	allocated := now.allocated - earlier.allocated
	grown := min(max(0, now.series-earlier.series)*liveSeriesBytes, allocated)
	garbage := allocated - grown
	most := doubled + max(0, all-int64(polls)*pollBytes-doubled)/2
	headroom := max(min(garbage, most), leastHeadroom, all/leastShare)
	return int(100 * (min(headroom, all) + max(0, grown-garbage)) / all)
}

// tuneGC sets the pace of the garbage collector as the load changes, unless GOGC is set.
func (m *Manager) tuneGC(ctx context.Context) error {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	tick := time.NewTicker(tuneEvery)
	defer tick.Stop()
	var past [collectEvery / tuneEvery]memory
	for i, was := 0, 100; ; i = (i + 1) % len(past) {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now := readMemory()
		now.series = int64(m.metrics.SeriesInMemory())
		p := gcPercent(now, past[i], m.nodeAPI.Polls())
		past[i] = now
		// Setting it stops the world for a moment, so small changes are left out.
		if p > was+5 || p < was-5 || p == 100 && was != 100 {
			was = p
			debug.SetGCPercent(p)
		}
	}
}
