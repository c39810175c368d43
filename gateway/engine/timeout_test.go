package engine

import (
	"net/http"
	"sync"
	"testing"
)

// TestTimeoutsLeaveLaterRequestsAlone is for the race detector. gin reuses its context for
// the next request, so the timer of an expired timeout must not read it.
func TestTimeoutsLeaveLaterRequestsAlone(t *testing.T) {
	e := newEngine(t, conf(`{"endpoint": "/", "timeout": "1ms", "backend": [`+at(serverFor(t, neverRespond), "/")+`]}`))
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for range 100 {
				if status := statusOf(e, http.MethodGet, "/", ""); status != http.StatusInternalServerError {
					t.Errorf("got status %d; want 500", status)
				}
			}
		})
	}
	clients.Wait()
}
