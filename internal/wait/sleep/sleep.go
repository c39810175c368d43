// Package sleep waits in a way that a context can end. Package retry says how long to wait
// between attempts.
package sleep

import (
	"context"
	"time"
)

// For waits for d, or returns the error of ctx if that ends first.
func For(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// ToTick waits for the next multiple of period on the clock, or returns the error of ctx if that ends first.
//
// Waking an idle process costs more than the work of most loops. Those that wait in this way wake it once
// between them, if their periods are multiples of each other.
func ToTick(ctx context.Context, period time.Duration) error {
	return For(ctx, untilTick(period))
}

// NextTick is ToTick for a select statement. The channel receives one value.
func NextTick(period time.Duration) <-chan time.Time {
	return time.After(untilTick(period))
}

func untilTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}
