package incident

import (
	"math"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

const (
	// slowQuantile is the share of usual requests that are never slow.
	slowQuantile = 0.93
	// The slots of a latency go from one millisecond to one minute.
	slots, slotsPerOctave, firstOctave = 64, 4, -10
	// latencyMemory is about how many requests a latency holds.
	latencyMemory = 200_000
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
}

// hold adds durations.
func (l *latency) hold(buckets []tally.Bucket) {
	for _, b := range buckets {
		l.held[slotOf(b)] += float32(b.N)
	}
}

// tentative reports whether the limit rests on so few requests that it may have missed a slower
// kind of them, such as the misses of a cache, and the held ones look like that.
func (l *latency) tentative() bool {
	var held ratio
	for slot, n := range l.held {
		if held.Requests += float64(n); upTo(slot) > l.Limit*1.01 {
			held.Harmed += float64(n)
		}
	}
	return l.Requests < 100 && held.Requests >= 5 && held.share() < 0.7
}

// learn takes the durations that were held as usual.
func (l *latency) learn() {
	for i, n := range l.held {
		l.Counts[i] += n
		l.Requests += float64(n)
	}
	l.held = histogram{}
	if l.Requests < 10 || l.Requests < 1.1*l.limitAt {
		return
	}
	if l.Requests > latencyMemory {
		l.keep(latencyMemory / 2)
	}
	l.Median, l.limitAt = upTo(l.quantile(0.5))*math.Exp2(-0.5/slotsPerOctave), l.Requests
	least := max(2*l.Median, l.Median+0.1)
	l.Limit = max(upTo(l.quantile(slowQuantile)), math.Exp2(math.Round(math.Log2(least)*slotsPerOctave)/slotsPerOctave))
}

// keep scales the counts down to a number of requests.
func (l *latency) keep(requests float64) {
	for i := range l.Counts {
		l.Counts[i] *= float32(requests / l.Requests)
	}
	l.Requests, l.limitAt = requests, requests
}

func (l *latency) quantile(q float64) (slot int) {
	rank := q * l.Requests
	for slot = range slots {
		if rank -= float64(l.Counts[slot]); rank <= 0 {
			break
		}
	}
	return slot
}

// slower counts the durations above a limit, and sums their logarithms.
func slower(buckets []tally.Bucket, limit float64) (n, logs float64) {
	first := int(math.Round(math.Log2(limit) * tally.BucketsPerOctave))
	for _, b := range buckets {
		if b.Index >= first {
			n, logs = n+float64(b.N), logs+float64(b.N)*(float64(b.Index)+0.5)/tally.BucketsPerOctave
		}
	}
	return n, logs
}
