package otlp

import (
	"context"
	"math"
	"runtime/debug"
	rm "runtime/metrics"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/membudget"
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
	// calls counts the gRPC calls in flight.
	calls  atomic.Int64
	budget *membudget.Budget

	busy    *busyMeters
	soft    uint64 // bytes of live heap; 0 is no limit
	checked atomic.Int64
	// isShort says that the heap is above soft, and staysShort that it is also without the large requests in progress.
	isShort, staysShort atomic.Bool
	live                func() uint64
}

// memoryInterval is how old a reading of the heap may be. Reading costs about
// a microsecond, but the figure only moves with garbage collections.
const memoryInterval = 100 * time.Millisecond

const (
	// turnWait is how long a request may wait for its turn. It leaves half of an exporter's usual ten seconds
	// for the work.
	turnWait = 5 * time.Second
	// slowTurnWait is how long it waits before it has a slow request ended.
	slowTurnWait = time.Second
	// waitersPerTurn bounds the requests that wait, as a multiple of those in flight.
	waitersPerTurn = 8
)

func newAdmission(maxInFlight int, soft int64, busy *busyMeters, budget *membudget.Budget) *admission {
	g := &admission{turns: make(chan struct{}, maxInFlight), live: liveHeap, busy: busy, budget: budget}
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
func (g *admission) enter(ctx context.Context, sig signal, mayWait bool) error {
	if err := g.memory(sig); err != nil {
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
	look := time.AfterFunc(slowTurnWait, func() { g.budget.EndSlowest() })
	defer look.Stop()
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
func (g *admission) check(sig signal) error {
	if err := g.memory(sig); err != nil {
		return err
	}
	if g.calls.Load() >= int64(cap(g.turns)) && !g.budget.EndSlowest() {
		return g.full()
	}
	return nil
}

// memory returns a refusal if memory is short. Counts do not suffer for what other requests have taken.
func (g *admission) memory(sig signal) error {
	if !g.memoryShort() || sig == metricsSignal && !g.staysShort.Load() {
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
		live := g.live()
		g.isShort.Store(live > g.soft)
		g.staysShort.Store(live > g.soft+uint64(g.budget.Passing()))
	}
	return g.isShort.Load()
}
