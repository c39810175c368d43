package origin

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const (
	// leastDelay is how much longer than usual a slow request takes. It also takes half as long again, or
	// twice as long if its endpoint has no more than fewHealthy traces to compare with.
	leastDelay, fewHealthy = 100 * time.Millisecond, 2
	// callersPart is how much of the time between two services also counts for the caller. A service that
	// lacks CPU or has a slow network delays all its calls, and so outweighs each of its callees.
	callersPart = 0.8
)

// OfDelay returns the places whose own time has grown. It returns nothing if too few traces tell. It leaves
// out an endpoint if most of its harmed requests are as fast as the healthy ones.
func OfDelay(s Sample) []api.IncidentOrigin {
	b := newBaseline(s)
	var votes []vote
	slowed := map[string]int{} // by endpoint, the slow requests less the others
	for _, r := range s.Harmed {
		usual, known := b.usual[r.endpoint]
		if !known && r.Whole() {
			continue
		}
		delay := r.root.duration() - usual.total.median
		grown := b.spend(r).beyond(usual)
		worst := []vote{grown.takeWorst(), grown.takeWorst()}
		if delay < max(leastDelay, usual.margin, usual.total.high-usual.total.median) || worst[0].delay < leastDelay/2 {
			slowed[r.endpoint]--
			continue
		}
		slowed[r.endpoint]++
		for i, v := range worst {
			if (i == 0 || v.delay > max(leastDelay, delay/3)) && (r.Whole() || v.incomplete) {
				v.delay = min(v.delay, delay)
				votes = append(votes, v)
			}
		}
	}
	votes = slices.DeleteFunc(votes, func(v vote) bool { return slowed[v.request.endpoint] <= 0 })
	return b.conclude(withoutFragments(poll(votes)))
}

// A leg is a part of a request's time: that in a service, in a call without a callee, or between two services.
type leg struct {
	service, call string
	between       bool
}

// A spending divides the critical path of a request. Each leg has its time as the delay of a vote for it.
type spending map[leg]vote

// A timing has the times of an endpoint's healthy requests.
type timing struct {
	total spread
	legs  map[leg]spread
	// margin is the delay that may be chance.
	margin time.Duration
}

func (b *baseline) timings() map[string]timing {
	byEndpoint, usual := map[string][]*Request{}, map[string]timing{}
	for _, r := range b.served {
		byEndpoint[r.endpoint] = append(byEndpoint[r.endpoint], r)
	}
	for endpoint, requests := range byEndpoint {
		var all []spending
		t, legs := timing{total: spreadOf(requests, func(r *Request) time.Duration { return r.root.duration() }), legs: map[leg]spread{}}, spending{}
		t.margin = t.total.median
		if len(requests) > fewHealthy {
			t.margin /= 2
		}
		for _, r := range requests {
			all = append(all, b.spend(r))
			maps.Copy(legs, all[len(all)-1])
		}
		for l := range legs {
			t.legs[l] = spreadOf(all, func(s spending) time.Duration { return s[l].delay })
		}
		usual[endpoint] = t
	}
	return usual
}

func (b *baseline) spend(r *Request) spending {
	s := spending{}
	b.spendVisit(s, r, r.root, 1)
	return s
}

// spendVisit walks back from the end of a visit, always along the call that ended last. weight is the part
// of the visit for which the request waited.
func (b *baseline) spendVisit(s spending, r *Request, v *visit, weight float64) {
	own, at := v.duration(), v.end
	for _, c := range slices.Backward(v.calls) {
		// A request that has ended before its job did not need it.
		if b.isDetached(v, c) || (c.isJob && c.outlasts(v) && !v.failed()) {
			continue
		}
		from := max(c.start, v.start)
		if job := b.jobAwaitedBy(v, c); job != nil && (!job.outlasts(v) || v.failed()) {
			from = max(from, job.end)
		}
		if waited := min(c.end, at) - from; waited > 0 {
			b.spendCall(s, r, v, c, weight*float64(waited)/float64(c.duration()))
			own, at = own-waited, from
		}
	}
	// A call that hangs has no span yet, and looks like the caller's own time.
	incomplete := r.torn || v.directCalls() < b.fewestCalls[operation{v.Service, v.operation}]
	s.add(leg{service: v.Service}, vote{place: place{service: v.Service, incomplete: incomplete}, request: r, visit: v, delay: scale(own, weight)})
}

func (b *baseline) spendCall(s spending, r *Request, v *visit, c *call, weight float64) {
	own, target := c.duration(), b.target(v, c)
	if c.callee != nil && c.callee.duration() > 0 {
		inside := min(own, c.callee.duration())
		b.spendVisit(s, r, c.callee, weight*float64(inside)/float64(c.callee.duration()))
		own -= inside
	}
	at := place{v.Service, target, c.callee == nil && isService(c.kind) && !c.unreached}
	s.add(leg{v.Service, target, c.callee != nil}, vote{place: at, request: r, visit: v, via: c, delay: scale(own, weight)})
}

func scale(d time.Duration, by float64) time.Duration { return time.Duration(float64(d) * by) }

// add sums the times of a leg, and keeps the visit that has most of them.
func (s spending) add(l leg, v vote) {
	old := s[l]
	if old.delay > v.delay {
		v, old = old, v
	}
	v.delay += old.delay
	s[l] = v
}

// beyond returns the legs that take unusually long, with what they have gained.
func (s spending) beyond(usual timing) spending {
	grown := spending{}
	for l, v := range s {
		if u := usual.legs[l]; v.delay > u.high {
			v.delay -= u.median
			grown[l] = v
		}
	}
	return grown
}

// takeWorst removes the legs of the service with the most time, and returns a vote for that service or one
// of its calls. The vote is zero if there are no legs.
func (s spending) takeWorst() (worst vote) {
	scores := map[string]time.Duration{}
	for l, v := range s {
		if l.between {
			scores[l.call] += v.delay
			v.delay = scale(v.delay, callersPart)
		}
		scores[l.service] += v.delay
	}
	if len(scores) == 0 {
		return worst
	}
	service := slices.MaxFunc(slices.Sorted(maps.Keys(scores)), func(a, b string) int { return cmp.Compare(scores[a], scores[b]) })
	var sum, transit time.Duration
	for l, v := range s {
		if l.service != service && (!l.between || l.call != service) {
			continue
		}
		sum += v.delay
		if l.between {
			transit += v.delay
			if l.call == service {
				v.visit = v.via.callee
			}
			v.call, v.via = "", nil
		}
		if v.delay > worst.delay {
			worst = v
		}
		delete(s, l)
	}
	if worst.call == "" || worst.delay < sum/2 {
		worst.service, worst.call, worst.via, worst.delay, worst.inTransit = service, "", nil, sum, transit > sum/2
	}
	return worst
}
