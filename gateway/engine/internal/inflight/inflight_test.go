package inflight

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedSendsAreBounded(t *testing.T) {
	for size, want := range map[int]int32{1: 4, maxBytes / 2: 2, 2 * maxBytes: 1} {
		synctest.Test(t, func(t *testing.T) {
			l, unblock := NewLimit(4), make(chan struct{})
			var begun atomic.Int32
			send := func() error { begun.Add(1); <-unblock; return nil }
			for range 10 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				if err := l.Do(ctx, size, send); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v; want a timeout", err)
				}
				cancel()
			}
			if got := begun.Load(); got != want {
				t.Errorf("size %d: %d sends began; want %d", size, got, want)
			}
			close(unblock)
			if err := l.Do(t.Context(), size, send); err != nil {
				t.Error(err)
			}
		})
	}
}
