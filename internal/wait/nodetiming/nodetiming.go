// Package nodetiming says when a node sends its telemetry, and how it pauses after a failure. The benchmarks
// take their timing from here, so that their simulated nodes load a manager as real ones do.
package nodetiming

import (
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

const (
	// ExportInterval is the usual time between two exports of metrics.
	ExportInterval = 10 * time.Second
	// SpanBatch is how long a worker collects spans before it hands them to its agent.
	SpanBatch = time.Second
	// SpanInterval is the time between two requests with new spans, unless very many are waiting. A request
	// costs the manager more than the spans of a second do.
	SpanInterval = 5 * time.Second
	// CountsDelay is the age of a waiting export of counts from which no spans are sent.
	CountsDelay = time.Second
)

// Lag returns the share of the interval by which a node sends its counts after it has closed them. It spreads
// a fleet over a tenth of the interval.
func Lag(instance string) float64 { return 0.005 + float64(xxhash.Sum64String(instance)%900)/10_000 }

// Backoff for requests to a manager.
const (
	RetryBase = 250 * time.Millisecond
	// RetryCap bounds both the backoff and the phase. So nearly all nodes reconnect within
	// 15 seconds of a manager's return, and all within about 30. With jitter, they retry
	// at less than three times their normal polling rate.
	RetryCap = 15 * time.Second
)

// RetryDelay returns the backoff before retry n, counted from 0. It doubles up to
// RetryCap. rnd, in [0, 1), then subtracts up to half as jitter. The first retry also
// waits for the node's phase, because all nodes notice an outage at the same moment.
func RetryDelay(n int, phase time.Duration, rnd float64) time.Duration {
	d := retry.Backoff{First: RetryBase, Max: RetryCap, Jitter: 0.5}.DelayAt(n, rnd)
	if n == 0 && phase > 0 {
		d += phase % RetryCap
	}
	return d
}
