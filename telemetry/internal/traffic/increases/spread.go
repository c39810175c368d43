package increases

import (
	"math/bits"

	"github.com/binnacle-project/binnacle/telemetry/internal/traffic"
)

// maxShares bounds the shares of one increase. Beyond 20 minutes, a share stands for several steps.
const maxShares = 120

// SnapToStep returns the end of the step that an export of time at closes, or else at.
func SnapToStep(at int64) int64 {
	if at%traffic.Step <= traffic.Slack {
		return traffic.Floor(at, traffic.Step)
	}
	return at
}

// A Spreader has the memory that Spread uses. Its zero value is ready.
type Spreader struct{ rest, share traffic.Value }

// Spread divides an increase evenly among the steps of (from, to], in whole requests that add up to
// it. It calls add with the time and the value of each share, which is valid only during the call.
// dither, from 0 up to 1, decides which steps get the remainders.
func (s *Spreader) Spread(whole *traffic.Packed, from, to int64, dither float64, add func(at int64, share *traffic.Value)) {
	rest, share := &s.rest, &s.share
	rest.Reset()
	rest.Coarsen(traffic.CountScale)
	rest.Add(whole, 1)
	every := traffic.Ceil((to-from)/maxShares+1, traffic.Step)
	for end := traffic.Floor(from, traffic.Step) + every; rest.Count > 0; end += every {
		due := whole.Count
		if end < to {
			due = min(due, uint64(float64(whole.Count)*float64(end-from)/float64(to-from)+dither))
		}
		given := whole.Count - rest.Count
		if due > given {
			Take(share, rest, due-given, dither)
			add(min(end, to), share)
		}
	}
}

// Take moves n observations from rest to share, evenly from all buckets. dither, below 1, shifts the rounding.
func Take(share, rest *traffic.Value, n uint64, dither float64) {
	share.Set(rest)
	share.Count = n
	if n < rest.Count {
		share.Sum = uint64(int64(float64(int64(rest.Sum)) * float64(n) / float64(rest.Count)))
	}
	var seen, given uint64
	for j, have := range rest.Buckets {
		seen += have
		// due is seen*n/rest.Count, whose product can exceed 64 bits.
		hi, lo := bits.Mul64(seen, n)
		lo, carry := bits.Add64(lo, min(uint64(dither*float64(rest.Count)), rest.Count-1), 0)
		due, _ := bits.Div64(hi+carry, lo, max(rest.Count, seen))
		share.Buckets[j] = due - given
		rest.Buckets[j] -= due - given
		given = due
	}
	rest.Count -= n
	rest.Sum -= share.Sum
}
