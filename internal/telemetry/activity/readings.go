package activity

import (
	"sync"
	"sync/atomic"
)

// readings computes what readers get when the first one asks, and caches it for the step.
// Windows that nobody reads cost nothing, and most reads take no lock.
type readings struct {
	*tables
	// The mutex of the tables guards these two.
	latency   dense // scratch memory
	stepDelay stepDelay

	small  [numWindows]atomic.Pointer[snapshot]
	matrix [numWindows]atomic.Pointer[matrix]
	making sync.Mutex // one matrix at a time; before mu
}

// invalidate drops the cached results.
func (v *readings) invalidate() {
	for i := range numWindows {
		v.small[i].Store(nil)
		v.matrix[i].Store(nil)
	}
}
