package increases

import (
	"math/bits"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// maxShares bounds the shares of one increase. Beyond 20 minutes, a share stands for several steps. There can be
// maxHourShares of an hour or more, so that 15 days keep their hours, and any number of days.
const maxShares, maxHourShares = 120, 360

// shareLengths lists the times for which a share can stand. Each divides a day, and shares end at multiples of
// their length. So no share belongs to two hours or days, unless it is longer than those.
var shareLengths = [...]int64{
	traffic.Step, 2 * traffic.Step, 3 * traffic.Step,
	traffic.Minute, 5 * traffic.Minute, 15 * traffic.Minute, 30 * traffic.Minute,
	traffic.Hour, 2 * traffic.Hour, 3 * traffic.Hour, 6 * traffic.Hour, 12 * traffic.Hour,
}

// shareLength returns the time for which each share stands if all are spread over some time.
func shareLength(whole int64) int64 {
	for _, length := range shareLengths {
		if whole <= length*maxShares || (length >= traffic.Hour && whole <= length*maxHourShares) {
			return length
		}
	}
	return traffic.Day
}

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
	every := shareLength(to - from)
	for end := traffic.Floor(from, every) + every; rest.Count > 0; end += every {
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
