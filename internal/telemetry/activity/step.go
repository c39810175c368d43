package activity

import (
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// Step returns the cluster's newest two-second step for live charts, and its end. That is about 12 s
// ago, or longer with gateways that do not export at the end of each step. The activity is nil if no
// gateway has reported that time, and its LastSeen is the step's end.
//
// The store counts in steps of ten seconds, so five results share the rate and the latency of one.
func (a *Aggregator) Step() (*api.Activity, time.Time) {
	const length = refreshSeconds * second
	now := aligned(time.Now()) * second
	reported := a.progressAt(now).endOf(scope{kind: kindCluster})

	a.mu.Lock()
	defer a.mu.Unlock()
	end := now - a.readings.stepDelay.at(now, traffic.Floor(reported, storeStep))
	at := time.Unix(0, end).UTC()
	k := a.keys.get(keyID{kind: kindCluster})
	if k == nil || k.lastFed < end {
		return nil, at
	}
	whole := k.slots.sumOf(a.windowLocked(tally.Step, traffic.Ceil(end, storeStep)), &a.readings.latency)
	const parts = uint64(storeStep / length)
	before := uint64((end - length) % storeStep / length)
	part := whole
	for column, n := range whole.n {
		part.n[column] = n*(before+1)/parts - n*before/parts
	}
	act := new(row).fill(k, &part, time.Duration(length), refreshSeconds)
	act.RequestsPerSecond = float64(whole.requests()) / tally.Step.Seconds()
	act.LastSeen = at
	return act, at
}

// A stepDelay is how far Aggregator.Step lags behind the clock. Slow gateways report several steps at
// once, so it keeps the longest recent lag, and the steps advance evenly. Its times are in Unix ns.
type stepDelay struct{ delay, neededAt int64 }

// at returns the delay at a time when all gateways have reported up to another.
func (d *stepDelay) at(now, reported int64) int64 {
	// The first part of a step is shown when the exports of nodes have had the time to arrive.
	const shortest = storeStep + refreshSeconds*second
	needed := max(now-reported, shortest)
	if needed >= d.delay || now-d.neededAt > increases.MaxInterval*1e6 {
		d.delay = needed
		d.neededAt = now
	}
	return d.delay
}
