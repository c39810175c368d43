package detector

import (
	"math"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// slowQuantile is the share of usual requests that are never slow.
	slowQuantile = 0.93
	// The slots of a latency go from one millisecond to one minute.
	slots, slotsPerOctave, firstOctave = 64, 4, -10
	// latencyMemory is about how many requests a latency holds.
	latencyMemory = 200_000
	// A limit is firm from firmRequests on.
	firmRequests = 100
	// The usual duration is the median, which a few slow requests do not move.
	medianQuantile = 0.5
)

// A histogram counts durations by slot.
type histogram [slots]float32

func slotOf(b tally.Bucket) int {
	return min(max(b.Index-firstOctave*tally.BucketsPerOctave, 0)*slotsPerOctave/tally.BucketsPerOctave, slots-1)
}

// upTo returns the longest duration of a slot in seconds.
func upTo(slot int) float64 { return math.Exp2(float64(slot+1)/slotsPerOctave + firstOctave) }

// latency holds the usual durations of an endpoint's successful requests.
type latency struct {
	Counts   histogram
	Requests float64
	// Limit is the duration in seconds above which a request is slow, or 0 while there are too few.
	// That is twice the median, 100 ms more than it, and more than slowQuantile of the requests take.
	Limit, Median float64

	limitAt float64   // Requests when Limit was set
	held    histogram // waits until its requests are known to be usual
	// first has the held durations by node, until there is a limit.
	first map[*profile]*histogram
}

// await suspends the limit while an endpoint is too young for requests as long as some. Its first
// reports have only those that end soon.
func (l *latency) await(buckets []tally.Bucket, age time.Duration) {
	if n := len(buckets); n > 0 && age < time.Hour && age.Seconds() < 2*math.Exp2(float64(buckets[n-1].Index)/tally.BucketsPerOctave) {
		l.Limit, l.limitAt = 0, 0
	}
}

// hold adds the durations of a node.
func (l *latency) hold(node *profile, buckets []tally.Bucket) {
	const maxCompared = 8
	if l.Median == 0 && l.first == nil {
		l.first = map[*profile]*histogram{}
	}
	if l.Median == 0 && l.first[node] == nil && len(l.first) < maxCompared {
		l.first[node] = new(histogram)
	}
	own := l.first[node]
	for _, b := range buckets {
		l.held[slotOf(b)] += float32(b.N)
		if own != nil {
			own[slotOf(b)] += float32(b.N)
		}
	}
}

// dropSlowNodes takes out the durations of nodes that are slow from the start, beside the fastest one.
func (l *latency) dropSlowNodes() {
	// This quantile is the fastest request of a node.
	const fastestQuantile = 1e-6

	const enough = 5
	fastest := math.Inf(1)
	for _, h := range l.first {
		if h.sum() >= enough {
			fastest = min(fastest, upTo(h.quantile(1)))
		}
	}
	for _, h := range l.first {
		if h.sum() >= enough && upTo(h.quantile(fastestQuantile)) > max(2*fastest, fastest+minSlowdown) {
			for i, n := range h {
				l.Counts[i] = max(0, l.Counts[i]-n)
			}
		}
	}
	l.Requests = l.Counts.sum()
}

// tentative reports whether the limit rests on so few requests that it may have missed a slower
// kind of them, such as the misses of a cache, and the held ones look like that.
func (l *latency) tentative() bool {
	const (
		// The slot that ends at the limit is not above it, whatever the rounding.
		limitRounding = 1.01
		// Before a limit is firm, a mix of fast and slow requests looks like two kinds, and mostly slow ones like
		// an incident.
		minHeldRequests  = 5
		maxSlowKindShare = 0.7
	)

	var held harm.Ratio
	for slot, n := range l.held {
		held.Requests += float64(n)
		if upTo(slot) > l.Limit*limitRounding {
			held.Harmed += float64(n)
		}
	}
	return l.Requests < firmRequests && held.Requests >= minHeldRequests && held.Share() < maxSlowKindShare
}

// learn takes the durations that were held as usual.
func (l *latency) learn() {
	const (
		// Fewer requests give no limit.
		minLimitRequests = 10
		// The limit is computed again when the requests have grown by this factor.
		limitGrowth = 1.1
	)

	for i, n := range l.held {
		l.Counts[i] += n
		l.Requests += float64(n)
	}
	l.held = histogram{}
	if l.first != nil && l.Requests >= minLimitRequests {
		l.dropSlowNodes()
		if l.Requests < minLimitRequests {
			clear(l.first)
		}
	}
	if l.Requests < minLimitRequests || l.Requests < limitGrowth*l.limitAt {
		return
	}
	if l.Requests > latencyMemory {
		l.keep(latencyMemory / 2)
	}
	l.Median = l.Counts.median()
	l.limitAt = l.Requests
	l.first = nil
	l.Limit = max(upTo(l.Counts.quantile(slowQuantile)), leastLimit(l.Median))
}

func leastLimit(median float64) float64 {
	least := max(2*median, median+minSlowdown)
	return math.Exp2(math.Round(math.Log2(least)*slotsPerOctave) / slotsPerOctave)
}

// likelyLimit returns the limit of an endpoint whose backend is slow, or 0 if it has had no request. A limit that is
// not firm has learned the first slow requests, which the median has not.
func (l *latency) likelyLimit() float64 {
	if l.Requests >= firmRequests || l.Requests == 0 {
		return l.Limit
	}
	return leastLimit(l.Counts.median())
}

func (h *histogram) median() float64 {
	return upTo(h.quantile(medianQuantile)) * math.Exp2(-harm.BucketMiddle/slotsPerOctave)
}

// keep scales the counts down to a number of requests.
func (l *latency) keep(requests float64) {
	for i := range l.Counts {
		l.Counts[i] *= float32(requests / l.Requests)
	}
	l.Requests, l.limitAt = requests, requests
}

func (h *histogram) sum() (sum float64) {
	for _, n := range h {
		sum += float64(n)
	}
	return sum
}

func (h *histogram) quantile(q float64) (slot int) {
	rank := q * h.sum()
	for slot = range slots {
		if rank -= float64(h[slot]); rank <= 0 {
			break
		}
	}
	return slot
}
