package measure

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/rollout/gate"
)

const (
	seriesWaiting = "binnacle_gateway_request_waiting"
	// steadyWithin is the end of the baseline in which an endpoint needs requests, unless a control shows them.
	steadyWithin = time.Minute
)

// waiting returns the requests that wait on a cohort's revision, by endpoint. Its nodes report those if it has "".
func (r *Reader) waiting(ctx context.Context, s Cohort, from, at time.Time) (map[string]float64, error) {
	// An earlier rollout of the revision can have left its last values. Those of this one are newer than its swap.
	const swapWithin = 5 * time.Second

	var ofNodes string
	if s.Named() {
		ofNodes = fmt.Sprintf(`,instance=~%q`, alternatives(s.Nodes))
	}
	sum := func(revision string, window time.Duration) string {
		selector := fmt.Sprintf(`%s{group=%q,%s=%q%s}`, seriesWaiting, s.Group, labelOwnRevision, revision, ofNodes)
		return fmt.Sprintf("sum by (%s, %s) (last_over_time(%s[%s]))", labelMethod, labelRoute, selector, promDuration(window))
	}
	v, err := r.t.Query(ctx, sum(s.Revision.String(), min(at.Sub(from)+swapWithin, lookback))+" or "+sum("", lookback), at)
	waiting := map[string]float64{}
	for _, sample := range v {
		waiting[newName(r.renamed, endpointName(sample.Metric))] += sample.F
	}
	return waiting, err
}

// addSlowRequests counts the canary's waiting requests as served, if that is meant. The quick ones, such as
// rejections, would otherwise be all that the gate sees.
func (r *Reader) addSlowRequests(ctx context.Context, q Experiment, l *gate.Look) error {
	if q.ByNode || !q.Intent.has(api.ExpectSlow) {
		return nil
	}
	waiting, err := r.waiting(ctx, q.Canary, q.From, q.At)
	for name, sides := range l.Endpoints {
		sides.Canary.Requests += waiting[name]
		l.Endpoints[name] = sides
		l.All.Canary.Requests += waiting[name]
	}
	return err
}

// queues returns the endpoints with steady requests that may have stopped answering on the canary. Usually there are
// none, which takes one query.
func (r *Reader) queues(ctx context.Context, q Experiment, b Baseline, l gate.Look) ([]gate.Queue, error) {
	if q.ByNode || q.Intent.has(api.ExpectSlow) {
		return nil, nil
	}
	waiting, err := r.waiting(ctx, q.Canary, q.From, q.At)
	if err != nil {
		return nil, err
	}
	_, isReported := waiting[""]
	var found []gate.Queue
	for name, before := range b.Endpoints {
		now := l.Endpoints[name]
		queue := gate.Queue{
			Endpoint: name, HasControl: !q.Before, IsAffected: q.Changes.Affects(name), IsUnreported: !isReported, Seconds: q.At.Sub(q.From).Seconds(),
			Canary:  gate.Requests{Waiting: waiting[name], Answered: now.Canary.Responses.Total},
			Control: gate.Requests{Answered: now.Control.Responses.Total},
		}
		if !isReported {
			queue.Missed = l.All.Canary.Requests * before.Requests / max(b.All.Requests-before.Requests, 1)
		}
		if before.Requests >= gate.SteadyRequests && queue.MayHang() && !slices.Contains(q.Changes.Removed, name) {
			found = append(found, queue)
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	return r.completeQueues(ctx, q, found)
}

// completeQueues adds the former latency and the control's waiting requests. It leaves out the silent endpoints whose
// requests had ended before the step.
func (r *Reader) completeQueues(ctx context.Context, q Experiment, found []gate.Queue) (_ []gate.Queue, err error) {
	if r.usual == nil {
		if r.usual, err = r.readUsual(ctx, q); err != nil {
			return nil, err
		}
	}
	var ofControl map[string]float64
	if !q.Before {
		if ofControl, err = r.waiting(ctx, q.Control, q.From, q.At); err != nil {
			return nil, err
		}
	}
	for i := range found {
		found[i].Slowest = r.usual.slowest[found[i].Endpoint]
		found[i].Control.Waiting = ofControl[found[i].Endpoint]
	}
	return slices.DeleteFunc(found, func(one gate.Queue) bool {
		return one.IsSilent() && !one.HasControl && r.usual.lastMinute[one.Endpoint].Requests == 0
	}), nil
}

// usualEndpoints is what only queues need of the baseline.
type usualEndpoints struct {
	slowest    map[string]float64
	lastMinute map[string]gate.Tally
}

func (r *Reader) readUsual(ctx context.Context, q Experiment) (*usualEndpoints, error) {
	latencies, err := r.quantiles(ctx, q.Baseline, q.BaselineTo.Sub(q.BaselineFrom), q.BaselineTo)
	if err != nil {
		return nil, err
	}
	u := &usualEndpoints{slowest: map[string]float64{}}
	for name, quantiles := range latencies {
		u.slowest[newName(r.renamed, name)] = quantiles[1]
	}
	if u.lastMinute, err = r.tallyByEndpoint(ctx, q.Baseline, q.BaselineTo.Add(-steadyWithin), q.BaselineTo, nil, nil); err != nil {
		return nil, err
	}
	return u, nil
}
