package activity

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// row holds an api.Activity together with the values that it points to.
type row struct {
	act     api.Activity
	ratio   float64
	latency api.Latency
}

func (s *sum) requests() (all uint64) {
	for _, n := range s.n[:incomplete] {
		all += n
	}
	return all
}

// fill sets r to a sum of k in a window of some length, and returns the activity. Its rate is over seconds.
func (r *row) fill(k *key, s *sum, length time.Duration, seconds float64) *api.Activity {
	a := &r.act
	a.Window = length.Seconds()
	a.Requests = s.requests()
	a.RequestsPerSecond = float64(a.Requests) / seconds
	a.Errors = s.n[binnacle.Error]
	a.ClientErrors = s.n[binnacle.ClientError]
	a.Limited = s.n[binnacle.Limited]
	a.Incomplete = s.n[incomplete]
	a.RequestsTotal = k.total
	a.LastSeen = time.Unix(0, k.lastFed).UTC()
	if a.Requests > 0 {
		r.ratio = float64(a.Errors) / float64(a.Requests)
		a.ErrorRatio = &r.ratio
	}
	if s.timed {
		r.latency = s.latency
		a.Latency = &r.latency
	}
	return a
}

// slab allocates rows in bulk, because tens of thousands are created and dropped
// together.
type slab struct{ rows []row }

func newSlab(n int) *slab { return &slab{make([]row, n)} }

func (s *slab) next() *row {
	r := &s.rows[0]
	s.rows = s.rows[1:]
	return r
}
