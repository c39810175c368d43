package otlp

import (
	"context"
	"math"
	"runtime/debug"
	rm "runtime/metrics"
	"sync/atomic"
	"time"
)

// admission is the admission control. It acts before a request's body is read. It refuses the request if
// memory is short, and lets it wait if too many are in flight.
//
// A fleet closes its counts at the same moment, so its exports come faster than they are stored. One that
// waits holds only its connection.
type admission struct {
	// turns has an element for each HTTP request in flight. Those that wait get theirs in order of arrival.
	turns   chan struct{}
	waiting atomic.Int64
	// calls counts the gRPC calls in flight. They wait later, in enterReading.
	calls atomic.Int64

	busy    *busyMeters
	soft    uint64 // bytes of live heap; 0 is no limit
	checked atomic.Int64
	short   atomic.Bool
	live    func() uint64
}

// memoryInterval is how old a reading of the heap may be. Reading costs about
// a microsecond, but the figure only moves with garbage collections.
const memoryInterval = 100 * time.Millisecond

const (
	// turnWait is how long a request may wait for its turn. It leaves half of an exporter's usual ten seconds
	// for the work.
	turnWait = 5 * time.Second
	// waitersPerTurn bounds the requests that wait, as a multiple of those in flight.
	waitersPerTurn = 8
)

func newAdmission(maxInFlight int, soft int64, busy *busyMeters) *admission {
	g := &admission{turns: make(chan struct{}, maxInFlight), live: liveHeap, busy: busy}
	switch {
	case soft > 0:
		g.soft = uint64(soft)
	case soft == 0:
		if lim := debug.SetMemoryLimit(-1); lim < math.MaxInt64 {
			g.soft = uint64(lim) / 5 * 4
		}
	}
	return g
}

// liveHeap returns the heap in use after the last garbage collection. Unlike the
// heap's size, it does not include new garbage.
func liveHeap() uint64 {
	s := []rm.Sample{{Name: "/gc/heap/live:bytes"}}
	rm.Read(s)
	if s[0].Value.Kind() != rm.KindUint64 {
		return 0
	}
	return s[0].Value.Uint64()
}

// enter admits an HTTP request or refuses it as retryable. leave must follow an admission.
func (g *admission) enter(ctx context.Context, mayWait bool) error {
	if err := g.memory(); err != nil {
		return err
	}
	select {
	case g.turns <- struct{}{}:
		return nil
	default:
	}
	if !mayWait {
		return g.full()
	}
	return g.awaitTurn(ctx)
}

func (g *admission) awaitTurn(ctx context.Context) error {
	waiting := g.waiting.Add(1)
	defer g.waiting.Add(-1)
	if waiting > waitersPerTurn*int64(cap(g.turns)) {
		return g.full()
	}
	select {
	case g.turns <- struct{}{}:
		return nil
	case <-time.After(turnWait):
		return g.full()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// check admits a gRPC call or refuses it as retryable. callStats counts the call.
func (g *admission) check() error {
	if err := g.memory(); err != nil {
		return err
	}
	if g.calls.Load() >= int64(cap(g.turns)) {
		return g.full()
	}
	return nil
}

// memory returns a refusal if memory is short.
func (g *admission) memory() error {
	if !g.memoryShort() {
		return nil
	}
	g.busy.memory.Inc()
	return refuseBusy("memory is low (more than %d bytes in use): try again", g.soft)
}

func (g *admission) full() error {
	g.busy.inFlight.Inc()
	return refuseBusy("%d requests are already in progress: try again", cap(g.turns))
}

func (g *admission) leave() { <-g.turns }

// inFlight returns the number of requests that have been admitted and have not left.
func (g *admission) inFlight() int64 { return int64(len(g.turns)) + g.calls.Load() }

func (g *admission) memoryShort() bool {
	if g.soft == 0 {
		return false
	}
	now := time.Now().UnixNano()
	last := g.checked.Load()
	if now-last > int64(memoryInterval) && g.checked.CompareAndSwap(last, now) {
		g.short.Store(g.live() > g.soft)
	}
	return g.short.Load()
}
