package otlp

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// gatherer delays small requests briefly and processes them in batches (ADR 13).
//
// A fleet sends a request every few milliseconds, and each finds the processor
// asleep. That doubles its cost (BenchmarkPace in telemetry/metrics). A request
// waits only if it is small, its connection has been idle, and others are likely to
// follow. So backlogs and small fleets are never delayed. It is safe for concurrent
// use.
type gatherer struct {
	wait time.Duration // the longest delay; 0 turns batching off
	busy func() bool   // reports that a request might block on memory and hold up its batch

	seed maphash.Seed
	last [gatherSlots]atomic.Int64 // time of each connection's last request, Unix ns

	mu          sync.Mutex // guards the rest
	recent      [16]int64  // arrival times of the last eligible requests, Unix ns
	at          int        // index of the oldest in recent
	pausedUntil int64      // nothing waits until then, Unix ns; see gatherPause
	waiting     []*gathered
}

// gathered is one waiting request.
type gathered struct {
	work     func()
	done     chan bool // receives whether the batch ran the work
	panicked any       // what work panicked with, read after done
}

// run does the work and saves any panic for the request's own goroutine.
func (one *gathered) run() {
	defer func() { one.panicked = recover() }()
	one.work()
}

const (
	// maxGathered is the number of waiting requests that starts a batch at once.
	maxGathered = 64
	// gatherBytes is the largest body that waits.
	gatherBytes = 128 << 10
	// gatherIdle is how long a connection must have been idle for its request to
	// wait. It is shorter than the usual export interval.
	gatherIdle = 2 * time.Second
	// gatherSlots is the size of the hash table of connections. Two that collide
	// look like one busier connection.
	gatherSlots = 1 << 13
	// gatherPause is how long batching pauses after a request waited alone. This
	// protects a serial sender that opens a new connection each time.
	gatherPause = 10 * time.Second
)

func newGatherer(wait time.Duration, busy func() bool) *gatherer {
	return &gatherer{wait: wait, busy: busy, seed: maphash.MakeSeed()}
}

// do runs work, at once or in a batch, and returns when it is done. If work panics,
// do panics. conn names the connection, and size is the length of the body.
func (g *gatherer) do(conn string, size int, work func()) {
	if g.wait == 0 || size > gatherBytes || !g.wasIdle(conn) {
		work()
		return
	}
	one := g.enqueue(work)
	if one == nil || !<-one.done {
		work()
	} else if one.panicked != nil {
		panic(one.panicked)
	}
}

// wasIdle records a request on a connection and reports whether the connection was
// idle.
func (g *gatherer) wasIdle(conn string) bool {
	now := time.Now().UnixNano()
	last := g.last[maphash.String(g.seed, conn)%gatherSlots].Swap(now)
	return now-last > int64(gatherIdle)
}

// enqueue queues work for the next batch. It returns nil if requests are too rare for
// two to meet.
func (g *gatherer) enqueue(work func()) *gathered {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now().UnixNano()
	took := now - g.recent[g.at]
	g.recent[g.at] = now
	g.at = (g.at + 1) % len(g.recent)
	if now < g.pausedUntil || took > int64(g.wait)*int64(len(g.recent))/2 {
		return nil
	}
	one := &gathered{work: work, done: make(chan bool, 1)}
	g.waiting = append(g.waiting, one)
	switch len(g.waiting) {
	case 1:
		time.AfterFunc(g.wait, g.run)
	case maxGathered:
		go g.run()
	}
	return one
}

// run processes the waiting requests. It wakes them all at the end, so that their
// responses do not interrupt the work.
func (g *gatherer) run() {
	g.mu.Lock()
	all := g.waiting
	g.waiting = nil
	if len(all) == 1 {
		g.pausedUntil = time.Now().UnixNano() + int64(gatherPause)
	}
	g.mu.Unlock()
	done := 0
	for done < len(all) && !g.busy() {
		all[done].run()
		done++
	}
	for i, one := range all {
		one.done <- i < done
	}
}
