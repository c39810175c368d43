package metrics

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestFairPlaces has one caller ask far more than there are places, and wants each
// other caller to be served at once.
func TestFairPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newQuerySlots(8, time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		const asked = 6 + 256 + 2
		refused := make(chan bool, asked)
		for range asked {
			go func() {
				leave, err := p.acquire(ctx, "heavy", 100)
				refused <- err != nil
				if err == nil {
					time.Sleep(time.Second)
					leave()
				}
			}()
		}
		synctest.Wait()
		if running, waiting := p.counts(); running != 6 || waiting != 256 {
			t.Errorf("of %d queries of one caller %d run and %d wait; want 6 and 256", asked, running, waiting)
		}
		start := time.Now()
		for _, caller := range []string{"a", "b", "a", "c"} {
			leave, err := p.acquire(ctx, caller, 100)
			if err != nil || time.Since(start) != 0 {
				t.Errorf("another caller: %v after %s; want a place at once", err, time.Since(start))
				continue
			}
			leave()
		}
		// Everything that waits has its turn, and nothing is left behind.
		testkit.Step(2 * time.Minute)
		n := 0
		for range asked {
			if <-refused {
				n++
			}
		}
		if running, waiting := p.counts(); n != 2 || running != 0 || waiting != 0 || len(p.running) != 0 {
			t.Errorf("%d refused, then %d run and %d wait; want 2, 0 and 0", n, running, waiting)
		}
	})
}

// TestPlacesGivenUp has callers leave while they wait.
func TestPlacesGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newQuerySlots(1, time.Second)
		leave, err := p.acquire(t.Context(), "a", 100)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := p.acquire(ctx, "b", 100); err == nil {
			t.Error("a second request had the only place")
		}
		leave()
		leave() // twice is once
		if again, err := p.acquire(t.Context(), "b", 100); err != nil {
			t.Error(err)
		} else {
			again()
		}
	})
}
