package control

import (
	"context"
	"time"
)

// QuietEnough is the time without requests after which a stopping gateway assumes
// that load balancers have noticed.
const QuietEnough = time.Second

// AwaitQuiet returns when a draining gateway has had no request for QuietEnough, when
// ctx ends, or when exited is closed. quiet returns the time since the last request.
//
// It counts ticks, so time in which the process stood still does not count. A paused
// gateway sees no requests, although its load balancer may still send them.
func AwaitQuiet(ctx context.Context, exited <-chan struct{}, quiet func() time.Duration) {
	const step = QuietEnough / 10
	tick := time.NewTicker(step)
	defer tick.Stop()
	for observed := time.Duration(0); observed < QuietEnough; {
		select {
		case <-tick.C:
			observed = min(observed+step, quiet())
		case <-exited:
			return
		case <-ctx.Done():
			return
		}
	}
}
