package manager

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	rm "runtime/metrics"
	"time"
)

// By default the heap grows to twice what is alive before the garbage collector runs. Most of a
// large manager's heap lives long: held polls, series and streams. So the manager gives
// it only as much headroom as keeps collections rare.
const (
	// collectEvery is the time that the headroom should last. A collection for 1,000 nodes then
	// takes about one percent of a core.
	collectEvery = 30 * time.Second
	// leastHeadroom and leastShare bound the headroom from below, in bytes and as a divisor of
	// what is alive. A burst of allocations gets more only after a collection.
	leastHeadroom, leastShare = 64 << 20, 8
	// smallShare lowers leastHeadroom for a small heap, which is quick to collect. It is also a divisor.
	smallShare = 4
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
	// tuneEvery is how often the pace is set while series arrive. They can fill the least headroom in half a second.
	tuneEvery = 200 * time.Millisecond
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
// and collected the first one after the last collection.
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
	headroom := max(min(now.allocated-earlier.allocated, most), min(leastHeadroom, all/smallShare), all/leastShare)
	return int(100 * (grown + min(headroom, all)) / known)
}

// A look is the state of the heap at a known time.
type look struct {
	memory
	at time.Time
}

// pastLooks has the looks of the last collectEvery, and the one before them.
type pastLooks []look

// add notes a look, and returns the state of collectEvery before it. If the look before that time is older, the
// allocations since then count as evenly spread.
func (p *pastLooks) add(now look) memory {
	*p = append(*p, now)
	for len(*p) > 1 && now.at.Sub((*p)[1].at) >= collectEvery {
		*p = (*p)[1:]
	}
	earlier := (*p)[0]
	if age := now.at.Sub(earlier.at); age > collectEvery {
		share := collectEvery.Seconds() / age.Seconds()
		earlier.allocated = now.allocated - int64(share*float64(now.allocated-earlier.allocated))
	}
	return earlier.memory
}

// tuneGC sets the pace of the garbage collector after each collection, and also between them while new
// series arrive. It does nothing if GOGC is set.
func (m *Manager) tuneGC(ctx context.Context) error {
	if os.Getenv("GOGC") != "" {
		return nil
	}
	past := pastLooks{{at: time.Now()}}
	var collected, last memory
	collection := nextCollection()
	for was := 100; ; {
		now := readMemory()
		now.series = int64(m.metrics.SeriesInMemory())
		if now.collections != collected.collections {
			collected = now
		}
		p := gcPercent(now, past.add(look{now, time.Now()}), collected, m.nodeAPI.Polls())
		// Setting it stops the world for a moment, so small changes are left out.
		if p > was+5 || p < was-5 || p == 100 && was != 100 {
			was = p
			debug.SetGCPercent(p)
		}
		var soon <-chan time.Time
		if now.series > last.series {
			soon = time.After(tuneEvery)
		}
		last = now
		select {
		case <-ctx.Done():
			return nil
		case <-soon:
		case <-collection:
			collection = nextCollection()
		}
	}
}

// nextCollection returns a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	collected := make(chan struct{})
	// The object is a pointer, because tiny objects without one share their memory with others.
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected)
	return collected
}
