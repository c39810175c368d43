package deploys

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
)

// The store spreads the requests of a wide bucket evenly over its own narrow ones, which would make a request
// of 2.1 s count against a timeout of 3 s. This file gets the buckets back in which a gateway has measured.

var stockBounds = krakend.Bounds()

type storedBucket = histogram.Bucket[float64]

// A share is the part of all requests that a bucket has. Its own count is not set.
type share struct {
	bucket api.DurationBucket
	part   float64
}

// measuredBuckets returns the buckets of a histogram with requests, the fastest first.
func measuredBuckets(h *histogram.FloatHistogram) (all []share) {
	stored := storedBuckets(h)
	add := func(over, upTo, n float64) {
		if math.IsInf(upTo, 1) {
			upTo = 0
		}
		all = append(all, share{api.DurationBucket{Over: max(over, 0), UpTo: upTo}, max(n, 0) / h.Count})
	}
	if h.UsesCustomBuckets() || !isSpread(stored) {
		for _, b := range stored {
			add(b.Lower, b.Upper, b.Count)
		}
		return all
	}
	over, slower := 0.0, h.Count
	for _, bound := range stockBounds {
		beyond := min(countBeyond(stored, bound), slower)
		add(over, bound, slower-beyond)
		over, slower = bound, beyond
	}
	add(over, math.Inf(1), slower)
	return all
}

func storedBuckets(h *histogram.FloatHistogram) (all []storedBucket) {
	for it := h.AllBucketIterator(); it.Next(); {
		all = append(all, it.At())
	}
	return all
}

// isSpread reports whether the store may have made buckets out of a stock KrakenD's. Measured ones have whole counts.
func isSpread(stored []storedBucket) bool {
	const roundingError = 1e-6

	last := stockBounds[len(stockBounds)-1]
	hasFraction := func(b storedBucket) bool { return math.Abs(b.Count-math.Round(b.Count)) > roundingError }
	lacksLast := func(b storedBucket) bool { return b.Count > 0 && (b.Upper < last || b.Lower >= last) }
	return slices.ContainsFunc(stored, hasFraction) || !slices.ContainsFunc(stored, lacksLast)
}

// countBeyond counts the requests that took longer than one of stockBounds. The stored bucket around it has
// requests of both sides, and its neighbor shows how densely one side was spread.
func countBeyond(stored []storedBucket, bound float64) (n float64) {
	countAt := func(seconds float64) float64 {
		i := slices.IndexFunc(stored, func(b storedBucket) bool { return b.Lower < seconds && seconds <= b.Upper })
		if i < 0 {
			return 0
		}
		return stored[i].Count
	}
	for _, b := range stored {
		if b.Lower >= bound {
			n += b.Count
		}
		if b.Lower <= 0 || b.Lower >= bound || b.Upper <= bound {
			continue
		}
		width := b.Upper / b.Lower
		above := math.Log(b.Upper/bound) / math.Log(width)
		if bound == stockBounds[len(stockBounds)-1] { // The store puts all slower requests at this bound.
			n += max(0, b.Count-(1-above)*countAt(bound/width))
		} else {
			n += min(b.Count, above*countAt(bound*width))
		}
	}
	return n
}
