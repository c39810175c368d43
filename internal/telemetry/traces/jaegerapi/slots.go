package jaegerapi

import "context"

// querySlots limits concurrent queries, to leave CPU for ingest and polls. As many again
// may wait.
type querySlots struct{ all, running chan struct{} }

func newQuerySlots(n int) querySlots {
	return querySlots{all: make(chan struct{}, 2*n), running: make(chan struct{}, n)}
}

// acquire waits for a slot, which the caller must release. It returns false if it gets
// none.
func (p querySlots) acquire(ctx context.Context) bool {
	select {
	case p.all <- struct{}{}:
	default:
		return false
	}
	select {
	case p.running <- struct{}{}:
		return true
	case <-ctx.Done():
		<-p.all
		return false
	}
}

func (p querySlots) release() { <-p.running; <-p.all }
