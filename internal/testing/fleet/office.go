package fleet

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	day = 24 * time.Hour
	// A session has sessionRequests on average, which are thinkTime apart.
	sessionRequests, thinkTime = 12, 4 * time.Second
	// The hourly job lasts jobLength, and makes the last backend jobDelay slower.
	jobLength, jobDelay = 4 * time.Minute, 800 * time.Millisecond
)

// officeLoad is 1 from 8:00 to 17:30 on working days, and nearly 0 otherwise. Time begins on a
// Saturday at midnight, as it does in a testing/synctest bubble.
func officeLoad(at time.Duration) float64 {
	if hour := (at % day).Hours(); at/day%7 >= 2 && hour >= 8 && hour < 17.5 {
		return 1
	}
	return 0.005
}

// officeRequests yields the requests of sessions, which begin as a Poisson process.
func (f *Fleet) officeRequests(yield func(*Request) bool) {
	rng := rand.New(rand.NewPCG(f.seed, 1))
	var waiting []*Request // in order of time
	for at := time.Duration(0); ; {
		at += time.Duration(rng.ExpFloat64() * sessionRequests / f.rate * 1e9)
		for ; len(waiting) > 0 && waiting[0].At <= at; waiting = waiting[1:] {
			if r := waiting[0]; (f.Disturb == nil || f.Disturb(r)) && !yield(r) {
				return
			}
		}
		if rng.Float64() < f.Load(at) {
			waiting = append(waiting, f.session(rng, at)...)
			slices.SortStableFunc(waiting, func(a, b *Request) int { return cmp.Compare(a.At, b.At) })
		}
	}
}

// session returns the requests of one visit by one caller.
func (f *Fleet) session(rng *rand.Rand, at time.Duration) (requests []*Request) {
	caller := f.Callers[rng.IntN(len(f.Callers))]
	for len(requests) == 0 || rng.IntN(sessionRequests) > 0 {
		r := f.Draw(rng, at)
		if r.Caller.Name != "" {
			r.Caller = caller
		}
		for i := range r.Calls {
			if (at+f.Shift)%time.Hour < jobLength && r.Endpoint.Backends[i].index == len(f.Backends)-1 {
				r.Calls[i].Latency += jobDelay
			}
		}
		requests, at = append(requests, r), at+time.Duration(rng.ExpFloat64()*float64(thinkTime))
	}
	return requests
}
