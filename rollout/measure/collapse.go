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
	return gate.FindCollapse(l, stuck, q.At.Sub(q.From).Seconds()/q.BaselineTo.Sub(q.BaselineFrom).Seconds()), nil
}

// stuck returns how many more requests wait for their response than at any time of the baseline.
// A backend that hangs shows nowhere else until its timeout.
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

// noteHanging says in a failed verdict if most of the canary's requests have no response yet. The gate has then
// seen only the quickest ones, such as rejections, and its reason alone would point to the wrong cause.
func (r *Reader) noteHanging(ctx context.Context, q Experiment, l gate.Look, v *api.Verdict) {
	if v.Result != api.VerdictFail || q.ByNode {
		return
	}
	stuck, err := r.stuck(ctx, q) // An error must not hold back the failure.
	if err == nil && stuck > l.All.Canary.Requests {
		const format = "%.0f requests are still waiting for a response on the canary, more than it has answered; among the answered: %s"
		v.Reason = fmt.Sprintf(format, stuck, v.Reason)
	}
}
