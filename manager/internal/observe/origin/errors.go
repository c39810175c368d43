package origin

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// slack allows for SDKs that round the start of a span to milliseconds.
	slack = 2 * time.Millisecond
	// leastWait is the shortest time after which a caller is taken to have given up.
	leastWait = 50 * time.Millisecond
)

// OfErrors returns where the failures of a sample begin. It returns nothing if too few traces tell.
func OfErrors(s Sample) []api.IncidentOrigin {
	b := newBaseline(s)
	places, earlier := b.failures(s.Harmed), b.failures(s.Failed)
	// Requests that fail as some did before are no part of a new fault.
	fresh := slices.DeleteFunc(slices.Clone(places), func(p []vote) bool {
		return slices.ContainsFunc(earlier, func(o []vote) bool { return o[0].place == p[0].place && o[0].class == p[0].class })
	})
	if len(fresh) > 0 && float64(len(fresh[0])) >= leastShare*float64(voters(places...)) {
		places = fresh
	}
	// The incident itself says that the gateway cannot reach an address.
	return slices.DeleteFunc(b.conclude(places), func(o api.IncidentOrigin) bool {
		return o.Service == "" && o.Doubt == "" && (isService(o.Call) || isUnreached(o.Error) && o.Only.Service == "")
	})
}

func (b *baseline) failures(requests []*Request) [][]vote {
	var votes []vote
	for _, r := range requests {
		votes = append(votes, b.blame(r, r.root)...)
	}
	return withoutFragments(poll(votes))
}

// blame follows the failure of a visit down to where it begins.
func (b *baseline) blame(r *Request, v *visit) (votes []vote) {
	for _, c := range b.fatalCalls(r, v) {
		here := vote{place: place{service: v.Service, call: b.target(v, c)}, request: r, visit: v, via: c, class: c.class}
		switch {
		case len(b.served) == 0 && v.caller != nil && v.wentOnAfter(c): // it may always do so
		case v.gaveUp(c) && (c.callee == nil || c.callee.duration() >= c.duration()/2):
			votes = append(votes, b.waitedFor(r, v, c)...)
		case c.callee != nil && c.callee.failed():
			votes = append(votes, b.blame(r, c.callee)...)
		default:
			here.incomplete = c.callee == nil && isService(c.kind) && !c.unreached
			votes = append(votes, here)
		}
	}
	if len(votes) == 0 && v.caller != nil {
		unsure := r.torn || len(b.fatalCalls(r, v)) > 0
		return []vote{{place: place{service: v.Service, incomplete: unsure}, request: r, visit: v, class: v.class}}
	}
	return votes
}

// gaveUp reports whether a visit waited for a call in vain.
func (v *visit) gaveUp(c *call) bool {
	waited := min(c.end, v.end) - c.start
	leftOpen := c.class == classCanceled || c.outlasts(v)
	return c.class == classTimeout || leftOpen && waited >= max(leastWait, v.duration()/2)
}

func (v *visit) wentOnAfter(c *call) bool {
	return slices.ContainsFunc(v.calls, func(o *call) bool { return !o.isJob && o.start >= c.end && o.address != c.address && !o.failed() })
}

// failedCalls returns the calls of a visit that failed and were not repeated with success, the last first.
func (b *baseline) failedCalls(v *visit) (failed []*call) {
	succeeded := map[operation]time.Duration{} // the latest start
	for _, c := range slices.Backward(v.calls) {
		op := operation{b.peer(v, c), c.operation}
		again, repeated := succeeded[op]
		switch {
		case !c.failed() && (c.callee == nil || !c.callee.failed()) && !v.gaveUp(c):
			succeeded[op] = max(again, c.start)
		case !repeated || again < c.end-min(slack, c.duration()/2):
			failed = append(failed, c)
		}
	}
	return failed
}

// fatalCalls returns the calls that can have made a visit fail: the last that failed, its earlier tries,
// and those beside them.
func (b *baseline) fatalCalls(r *Request, v *visit) []*call {
	var fatal, abandoned []*call
	for _, c := range b.failedCalls(v) {
		switch {
		case b.isDetached(v, c), b.tolerated[b.mishapOf(r, v, c)] >= min(2, max(1, len(b.served))):
		case c.class == classTimeout && b.isWaitForLateJob(v, c): // the job is abandoned
		case c.class == classCanceled || c.outlasts(v): // the failure of another call does that
			if v.gaveUp(c) {
				abandoned = append(abandoned, c)
			}
		case len(fatal) == 0 || slices.ContainsFunc(fatal, func(o *call) bool {
			return c.end > o.start+min(slack, c.duration()/2) || b.peer(v, c) == b.peer(v, o)
		}):
			fatal = append(fatal, c)
		}
	}
	if len(fatal) == 0 {
		return abandoned
	}
	return fatal
}

// waitedFor returns where the time of a call went that its caller gave up. The errors below it only follow from that.
func (b *baseline) waitedFor(r *Request, v *visit, c *call) []vote {
	spent := spending{}
	b.spendCall(spent, r, v, c, 1)
	worst := spent.beyond(b.usual[r.endpoint]).takeWorst()
	if worst.visit == nil {
		return nil
	}
	worst.class, worst.delay = classTimeout, 0
	switch {
	case worst.via == nil || !worst.via.unreached:
	case worst.visit.caller != nil && worst.visit.wentOnAfter(worst.via), b.tolerated[b.mishapOf(r, worst.visit, worst.via)] > 0:
		// The service does without that call. If it is overloaded, it notices even a refusal late.
		worst.call, worst.via = "", nil
	default:
		worst.class = worst.via.class
	}
	return []vote{worst}
}
