package fleet

import (
	"iter"
	"math/bits"
	"time"
)

// ageRate is how many requests of the past Aged plays in a second.
const ageRate = 1000

// Aged returns the traffic of nodes that have run for a long time. Of that time it plays, fast, only
// the requests that leave something new in a node's metrics: the first of each endpoint, outcome and
// power of two of latency. Ordinary traffic follows.
func (f *Fleet) Aged(age time.Duration) iter.Seq[*Request] {
	type kind struct {
		node     int
		endpoint *Endpoint
		Outcome
		call, status, octave int
		empty                bool
	}
	return func(yield func(*Request) bool) {
		seen, played := map[kind]bool{}, time.Duration(0)
		for r := range f.Requests() {
			if r.At >= age {
				r.At += played - age
			} else {
				known, k := len(seen), kind{node: r.Node, endpoint: r.Endpoint, Outcome: r.Outcome()}
				for i, c := range r.Calls {
					k.call, k.status, k.octave, k.empty = i, c.Status, bits.Len64(uint64(c.Latency)), c.Bytes <= len("{}")
					seen[k] = true
				}
				if len(seen) == known {
					continue
				}
				played += time.Second / ageRate
				r.At = played
			}
			if !yield(r) {
				return
			}
		}
	}
}
