package measure

import (
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

// FindCollapse compares the canary of q with its baseline, once. See gate.FindCollapse.
func FindCollapse(ctx context.Context, t Telemetry, q Experiment) (gate.Collapse, error) {
	r := &Reader{t: t, renamed: q.Changes.Renamed}
	var b Baseline
	var err error
	if b.All, b.Endpoints, err = r.readCohort(ctx, q, q.Baseline, q.BaselineFrom, q.BaselineTo, nil); err != nil {
		return gate.Collapse{}, err
	}
	q.Before = true
	l, err := r.readCohorts(ctx, q, b, nil)
	if err != nil {
		return gate.Collapse{}, err
	}
	stuck, err := r.stuck(ctx, q)
	if err != nil {
		return gate.Collapse{}, err
	}
	queues, err := r.queues(ctx, q, b, l)
	if err != nil {
		return gate.Collapse{}, err
	}
	found := gate.FindCollapse(l, stuck, q.At.Sub(q.From).Seconds()/q.BaselineTo.Sub(q.BaselineFrom).Seconds())
	found.JudgeQueues(queues)
	return found, nil
}

// stuck returns how many more requests wait for their response than at any time of the baseline, at
// all endpoints together. That includes new and quiet ones, which have no queue.
func (r *Reader) stuck(ctx context.Context, q Experiment) (float64, error) {
	if len(q.Canary.Nodes) == 0 || q.Intent.has(api.ExpectSlow) {
		return 0, nil
	}
	selector := q.Canary.processes("binnacle_gateway_request_active")
	read := func(function string, window time.Duration, at time.Time) (float64, error) {
		v, err := r.t.Query(ctx, fmt.Sprintf("sum(%s(%s[%s]))", function, selector, promDuration(window)), at)
		if err != nil || len(v) == 0 {
			return 0, err
		}
		return v[0].F, nil
	}
	usual, err := read("max_over_time", q.BaselineTo.Sub(q.BaselineFrom), q.BaselineTo)
	if err != nil {
		return 0, err
	}
	waiting, err := read("last_over_time", 5*time.Second, q.At)
	return max(0, waiting-usual), err
}
