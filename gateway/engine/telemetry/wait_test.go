package telemetry

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestWaitClockCountsOverlapsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c waitClock
		// Each step takes a second. Nothing is under way in the fourth, and the last call never ends.
		for _, step := range []func(time.Time){c.begin, c.begin, c.end, c.end, c.begin} {
			step(time.Now())
			testkit.Step(time.Second)
		}
		if got := c.total(); got != 4*time.Second {
			t.Errorf("got %v; want 4s", got)
		}
	})
}
