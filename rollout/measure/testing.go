package measure

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/rollout/gate"
)

// This file has what only the tests of other packages call.

// Tally counts the requests that a cohort served in a window.
func Tally(ctx context.Context, t Telemetry, c Cohort, from, to time.Time) (gate.Tally, error) {
	return NewReader(t).tally(ctx, c, from, to, [2]float64{}, nil)
}
