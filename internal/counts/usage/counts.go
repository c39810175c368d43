// Package usage counts requests by consumer in a worker, and defines the reports that carry those
// counts to the manager (ADR 21). Package consumers stores them, and package tally
// defines how they are read.
//
// It imports little, because it is part of the gateway.
package usage

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// Result is the number of requests that ended in one way. Reason is empty if they were served in full.
type Result struct {
	Status int
	Reason reason.Reason
	N      uint64
}

// bucket counts the durations up to 2^(index/bucketsPerOctave) microseconds.
type bucket struct {
	index uint8
	n     uint64
}

// bucketsPerOctave makes each bucket 19 % wider than the one before.
const bucketsPerOctave = 4

// bucketOf returns an index from 1 on.
func bucketOf(d time.Duration) uint8 {
	return uint8(math.Ceil(bucketsPerOctave * math.Log2(float64(max(d.Microseconds(), 2)))))
}

// Counts describes some requests. The zero value has none.
type Counts struct {
	// Results is ordered by status and reason.
	Results []Result
	latency []bucket // ordered by index
}

// Requests returns the number of all requests.
func (c Counts) Requests() (n uint64) {
	for _, r := range c.Results {
		n += r.N
	}
	return n
}

// Failures returns the number of requests that were not served in full.
func (c Counts) Failures() (n uint64) {
	for _, r := range c.Results {
		if r.Reason != "" {
			n += r.N
		}
	}
	return n
}

// Reset empties c, and keeps its memory.
func (c *Counts) Reset() { c.Results, c.latency = c.Results[:0], c.latency[:0] }

// Add adds o, and keeps no reference to its slices.
func (c *Counts) Add(o Counts) {
	for _, r := range o.Results {
		c.addResult(r)
	}
	for _, b := range o.latency {
		c.addBucket(b)
	}
}

func (c *Counts) addResult(r Result) {
	i, found := slices.BinarySearchFunc(c.Results, r, func(a, b Result) int {
		return cmp.Or(cmp.Compare(a.Status, b.Status), cmp.Compare(a.Reason, b.Reason))
	})
	if found {
		c.Results[i].N += r.N
	} else {
		c.Results = slices.Insert(c.Results, i, r)
	}
}

func (c *Counts) addBucket(b bucket) {
	i, found := slices.BinarySearchFunc(c.latency, b, func(a, b bucket) int { return cmp.Compare(a.index, b.index) })
	if found {
		c.latency[i].n += b.n
	} else {
		c.latency = slices.Insert(c.latency, i, b)
	}
}

// Above returns the number of durations that are longer than about some seconds.
func (c Counts) Above(seconds float64) (n uint64) {
	limit := math.Round(bucketsPerOctave * math.Log2(seconds*1e6))
	for _, b := range c.latency {
		if float64(b.index) > limit {
			n += b.n
		}
	}
	return n
}

// Quantile estimates a quantile of the durations in seconds, or returns 0 if there are none.
// Limited requests have no duration.
func (c Counts) Quantile(q float64) float64 {
	var all float64
	for _, b := range c.latency {
		all += float64(b.n)
	}
	rank := q * all
	for _, b := range c.latency {
		if n := float64(b.n); rank <= n && n > 0 {
			return math.Exp2((float64(b.index)-1+rank/n)/bucketsPerOctave) / 1e6
		}
		rank -= float64(b.n)
	}
	return 0
}
