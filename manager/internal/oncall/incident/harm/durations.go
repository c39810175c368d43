package harm

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// Slower counts the durations above a limit, and sums their logarithms.
func Slower(buckets []tally.Bucket, limit float64) (n, logs float64) {
	first := int(math.Round(math.Log2(limit) * tally.BucketsPerOctave))
	for _, b := range buckets {
		if b.Index >= first {
			n += float64(b.N)
			logs += float64(b.N) * (float64(b.Index) + BucketMiddle) / tally.BucketsPerOctave
		}
	}
	return n, logs
}

// BucketsOf returns the durations of a row of the count.
func BucketsOf(r *tally.Row) (buckets []tally.Bucket) {
	// The last bucket has no upper bound, and this one stands for it.
	const maxBoundSeconds = 1e6

	if r.Latency == nil {
		return nil
	}
	for it := r.Latency.PositiveBucketIterator(); it.Next(); {
		if b := it.At(); b.Count > 0 && b.Upper > 0 {
			buckets = append(buckets, tally.Bucket{Index: int(math.Round(math.Log2(min(b.Upper, maxBoundSeconds))*tally.BucketsPerOctave)) - 1, N: uint64(b.Count + HalfRequest)})
		}
	}
	return buckets
}
