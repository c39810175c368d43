package activity

import (
	"sync"
	"sync/atomic"
)

// views computes and caches what readers get, so that most reads take no lock.
type views struct {
	*tables
	reading work // guarded by the mutex of the tables

	small   [numWindows]atomic.Pointer[snapshot]
	matrix  [numWindows]atomic.Pointer[matrix]
	asked   [numWindows]atomic.Int64 // when the matrix was last read, Unix s
	making  sync.Mutex               // one matrix at a time; before mu
	warming atomic.Bool              // Run keeps the matrices fresh
	warmed  [numWindows]int64        // the end that Run has kept the pairs' sums of
}

// invalidate drops the cached results.
func (v *views) invalidate() {
	for i := range numWindows {
		v.small[i].Store(nil)
		v.matrix[i].Store(nil)
	}
}
