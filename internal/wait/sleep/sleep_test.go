package sleep

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestTicksAreMultiplesOfThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		time.Sleep(1234 * time.Millisecond)
		for _, want := range []time.Duration{1500 * time.Millisecond, 2 * time.Second} {
			err := ToTick(t.Context(), 500*time.Millisecond)
			if got := time.Since(began); err != nil || got != want {
				t.Errorf("ToTick: got %v, %v; want %v", got, err, want)
			}
		}
		at := <-NextTick(5 * time.Second)
		if got := at.Sub(began); got != 5*time.Second {
			t.Errorf("NextTick: got %v; want 5s", got)
		}
	})
}

func TestToTickEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := ToTick(ctx, time.Hour); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v; want the error of the context", err)
		}
	})
}
