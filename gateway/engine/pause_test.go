package engine

import (
	"testing"
	"time"
)

func TestPauseDetector(t *testing.T) {
	var d pauseDetector
	start := time.Unix(1e9, 0)
	f := func(want bool, ticks ...time.Duration) {
		t.Helper()
		for _, ms := range ticks {
			if got := d.tick(start.Add(ms * time.Millisecond)); got != want {
				t.Errorf("the tick at %d ms: got %v; want %v", ms, got, want)
			}
		}
	}
	f(false, 0, 50, 500, 900) // late ticks are no pause
	f(true, 3000, 3050, 3450)
	f(false, 3500, 3550)
	f(true, 5000, 5100, 7000, 7400) // a second pause while clients catch up
	f(false, 7500)
}
