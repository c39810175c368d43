package overview

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestHubServesAllFromOne: an overview is made once per interval however many
// look, at once for the first, and never while nobody does.
func TestHubServesAllFromOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var made atomic.Int64
		h := newHub(func() api.Overview { made.Add(1); return api.Overview{Time: time.Now()} })
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- h.run(ctx) }()

		testkit.Step(time.Minute)
		if n := made.Load(); n != 0 {
			t.Errorf("nobody looked for a minute: %d overviews; want none", n)
		}
		var leaves []func()
		for range 100 {
			leaves = append(leaves, h.join())
		}
		synctest.Wait()
		if latest, _ := h.next(); latest == nil || made.Load() != 1 {
			t.Errorf("after the first viewer came: %d overviews, the latest %v; want one at once", made.Load(), latest)
		}
		testkit.Step(10 * overviewInterval)
		if n := made.Load(); n < 10 || n > 12 {
			t.Errorf("100 viewers for %v: %d overviews; want about 10", 10*overviewInterval, n)
		}
		for _, leave := range leaves {
			leave()
		}
		before := made.Load()
		testkit.Step(time.Minute)
		if n := made.Load(); n != before {
			t.Errorf("after all left: %d more overviews; want none", n-before)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
