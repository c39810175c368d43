package krakend

import (
	"iter"
	"math"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// The proxy layer also calls a response incomplete if it has only static data, or if a condition has left out a
// backend. This file counts the others, as a node does.

// backendCounts has what the backends of one route have done in an export.
type backendCounts struct {
	// stages counts the runs of their stages, and failedStages those that were neither complete nor canceled.
	stages, failedStages, canceledStages uint64
	// calls and unsuccessfulCalls include the canceled ones.
	calls, unsuccessfulCalls uint64
}

func (c *Counts) addToBackends(inc Increase) {
	switch stage := inc.Stage; {
	case inc.Signal == tally.Calls:
		b := c.backends[inc.Key.Route]
		b.calls += inc.N
		if inc.Key.Outcome != binnacle.OK {
			b.unsuccessfulCalls += inc.N
		}
		c.backends[inc.Key.Route] = b
	case stage != nil && !stage.isProxy:
		b := c.backends[stage.route]
		b.stages += inc.N
		if stage.isCanceled {
			b.canceledStages += inc.N
		} else if !stage.isComplete {
			b.failedStages += inc.N
		}
		c.backends[stage.route] = b
	}
}

// Incomplete yields the successful responses that lack a part because of a failure, by endpoint. known returns what
// else is known of an endpoint.
func (c *Counts) Incomplete(known func(method, route string) (History, Evidence)) iter.Seq[tally.Count] {
	return func(yield func(tally.Count) bool) {
		for at, e := range c.endpoints {
			// The proxy counts whole failures as incomplete too. The layers are collected one after the other,
			// so either bound alone could be off by a request that ends meanwhile.
			failed := e.internalErrors - e.canceledErrors()
			n := min(minus(e.lacking, failed), e.partial()-e.canceledSuccesses())
			if n == 0 {
				continue
			}
			history, traced := known(at.method, at.route)
			n = c.backends[at.route].harmed(n, failed, history, traced)
			if n > 0 && !yield(tally.Count{Key: tally.Key{Method: at.method, Route: at.route}, N: float64(n)}) {
				return
			}
		}
	}
}

// harmed returns how many of n incomplete responses have met a failure. failed counts the requests that got status 500.
func (b backendCounts) harmed(n, failed uint64, history History, traced Evidence) uint64 {
	// A request can end between the collection of two layers.
	const inFlight = 1

	failedCalls := minus(b.unsuccessfulCalls, b.canceledStages+failed)
	uncalled := minus(b.stages, b.calls)
	lacksOnlyUncalled := b.failedStages+inFlight >= n && b.failedStages <= uncalled+inFlight && b.failedStages > 0
	switch {
	case traced.hasCondition && (failedCalls > 0 || traced.failed == 0):
		return min(n, max(failedCalls, traced.failedInTime))
	case traced.hasCondition: // The failures make no call, or follow a successful one, so only spans show their share.
		share := float64(traced.failed) / float64(traced.failed+traced.conditional)
		return uint64(math.Round(share * float64(n)))
	case traced.failed > 0:
		return n
	case history.IsStatic(), history.isIncompleteByDesign() && lacksOnlyUncalled:
		return 0
	}
	return n
}
