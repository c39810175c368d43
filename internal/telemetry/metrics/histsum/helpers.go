package histsum

import (
	"runtime"
	"sync"
)

// helpers limits the extra goroutines of all queries to one per two processors,
// which leaves CPU for ingest. It is safe for concurrent use.
type helpers chan struct{}

func newHelpers() helpers { return make(helpers, max(runtime.GOMAXPROCS(0)/2, 1)) }

// run calls f on this goroutine and on each free helper, at most n times in all, and
// waits for them.
func (h helpers) run(n int, f func()) {
	var wg sync.WaitGroup
	for range n - 1 {
		select {
		case h <- struct{}{}:
			wg.Go(func() {
				defer func() { <-h }()
				f()
			})
			continue
		default:
		}
		break
	}
	f()
	wg.Wait()
}
