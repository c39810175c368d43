package activity

import "math"

// scale is the resolution of all windows, and the finest of roll-ups. Each power of
// two has 2^scale buckets, so bounds are 9.05 % apart, and a bucket's middle is
// within 4.4 % of its values. That is precise enough for a p99; scale 4 would double
// the cost.
const scale = 3

// maxCoarser is how many steps below scale a roll-up may be, which leaves two
// buckets per power of two. A roll-up is as coarse as its coarsest sender (ADR 11).
const maxCoarser = 2

// Buckets are numbered as OTLP does: bucket i holds (2^(i/8), 2^((i+1)/8)]
// seconds. Those outside of minIndex..maxIndex, i.e. of 60 ns to 18 hours, are
// booked on the nearest one.
const (
	minIndex   = -24 << scale
	maxIndex   = 16<<scale - 1
	numIndexes = maxIndex - minIndex + 1
)

func clampIndex(i int) int { return min(max(i, minIndex), maxIndex) }

// lowerBound returns the exclusive lower bound of bucket i in seconds.
func lowerBound(i int) float64 { return math.Exp2(float64(i) / (1 << scale)) }

// indexOf returns the bucket that holds v, which must be positive.
func indexOf(v float64) int {
	frac, exp := math.Frexp(v) // v = frac * 2^exp, frac in [0.5, 1)
	if frac == 0.5 {           // a power of two is the upper bound of its bucket
		return clampIndex((exp-1)<<scale - 1)
	}
	return clampIndex(int(math.Ceil(math.Log2(v)*(1<<scale))) - 1)
}

// bucket is one filled bucket of an increase.
type bucket struct {
	index int
	n     uint64
}

// increase is the difference between two points of a stream. buckets and zero add up
// to count. The buckets are in ascending order, and an index may repeat.
type increase struct {
	count   uint64
	sum     float64 // seconds
	zero    uint64  // observations of (nearly) no time
	buckets []bucket
	coarser uint8 // how many steps coarser than scale the sender's buckets are
	// If spread is set, lo and hi are the range of our buckets that the sender's
	// filled buckets cover.
	lo, hi int32
	spread bool
}
