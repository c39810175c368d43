package grouplimit

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// slowRefill is how long a bucket must need to fill up for its level to be worth handing over.
// Replacing a worker lets at most that much of the rate through on top.
const slowRefill = 5 * time.Second

// Levels returns the levels of the buckets that will not be full soon.
func (t *Table) Levels() (levels []api.BucketLevel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for b, id := range t.buckets {
		b.mu.Lock()
		b.fillLocked()
		if b.full-b.tokens > b.rate*slowRefill.Seconds() {
			levels = append(levels, api.BucketLevel{LimitID: id, Rate: b.groupRate, Capacity: b.groupCapacity, Tokens: b.tokens, At: b.filled})
		}
		b.mu.Unlock()
	}
	return levels
}

// Restore lowers the open buckets to the levels of another table, plus what has accrued since.
// As in a swap, a limit whose rate or capacity has changed keeps its new bucket.
func (t *Table) Restore(levels []api.BucketLevel) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range levels {
		for b, id := range t.buckets {
			if id != l.LimitID || b.groupRate != l.Rate || b.groupCapacity != l.Capacity {
				continue
			}
			b.mu.Lock()
			b.fillLocked()
			b.tokens = min(b.tokens, max(l.Tokens, 0)+b.rate*max(b.filled.Sub(l.At).Seconds(), 0))
			b.mu.Unlock()
		}
	}
}
