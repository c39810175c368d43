package activity

import (
	"context"
	"maps"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

const (
	// rollupStep is how often roll-ups are written; groups in a bake take
	// refreshSeconds.
	rollupStep = 10 * time.Second
	// tickDelay lets the points of a step's last moment arrive before its tick.
	tickDelay = 20 * time.Millisecond
	// forgetAfter is when silent unmanaged senders, backends and endpoints are forgotten.
	forgetAfter = 7 * 24 * time.Hour
	// sweepEvery is how often silent entries are looked for.
	sweepEvery = 10 * time.Minute
)

// Run writes roll-ups and forgets what is old, until ctx ends. Then it stores its totals. The store must outlive Run.
func (a *Aggregator) Run(ctx context.Context) error {
	swept := time.Now()
	for at, ok := sleepToStep(ctx); ok; at, ok = sleepToStep(ctx) {
		a.tick(at, false)
		if at.Sub(swept) >= sweepEvery {
			a.sweep(at)
			a.save()
			swept = at
		}
	}
	a.tick(time.Now(), true)
	a.save()
	return nil
}

// sleepToStep waits for the next multiple of refreshSeconds.
func sleepToStep(ctx context.Context) (at time.Time, ok bool) {
	at = time.Now().Truncate(refreshSeconds * time.Second).Add(refreshSeconds * time.Second)
	t := time.NewTimer(time.Until(at.Add(tickDelay)))
	defer t.Stop()
	select {
	case <-t.C:
		return at, true
	case <-ctx.Done():
		return at, false
	}
}

// tick does what is due at a time. The last one is that of a stop.
func (a *Aggregator) tick(at time.Time, last bool) {
	w := a.in.writer
	transit := transitTo(a.o.Rollups)
	awaitsSpools := w != nil && a.db.AwaitsSpools()
	var stepsSince int64
	if at.UnixNano()%storeStep == 0 {
		stepsSince = a.progressAt(at.UnixNano()).stepsNeededSince()
	}
	a.mu.Lock()
	a.compactor.stepsSince = min(max(stepsSince, a.compactor.stepsSince), traffic.Floor(at.UnixNano(), storeStep)-coarseStep)
	if w != nil {
		w.transit = transit
		w.awaitsSpools = awaitsSpools
		w.collect(at.UnixMilli(), last)
	}
	a.mu.Unlock()
	if w == nil || len(w.due) == 0 {
		return
	}
	if err := w.to.Append(w.due); err != nil {
		a.self.refused.Inc()
		a.log.Warn("could not store roll-ups; will retry", "samples", len(w.due), "err", err)
		return
	}
	a.self.written.Add(len(w.due))
	w.due = nil
	_ = a.db.NoteAlive() // It tells the next start how far the roll-ups have come. The store reports its own faults.
}

// sweep forgets what was silent for long. Managed nodes stay until Forget.
func (a *Aggregator) sweep(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.continuesCounts { // All streams of the checkpoint have been continued by now.
		a.store.ContinueCounts(nil)
	}
	old := now.Add(-forgetAfter).UnixNano()
	maps.DeleteFunc(a.senders, func(_ binnacle.NodeID, s *sender) bool {
		return max(s.LastSeen.UnixNano(), s.newest) < old && !s.managed
	})
	if refused := a.self.overStreams.Get(); refused > a.warnedOf {
		a.warnedOf = refused
		a.log.Warn("live activity and rollout gates miss requests, because senders have too many streams; reduce their endpoints or attributes",
			"limit_per_sender", a.o.MaxStreamsPerSender, "limit", a.o.MaxStreams)
	}
	for id, k := range a.keys.byID {
		switch {
		case k.lastFed >= old || id.kind == kindCluster || id.kind == kindGroup:
		case id.kind == kindNode && a.senders[id.node] != nil && a.senders[id.node].managed:
		default:
			a.keys.drop(k)
			delete(a.endpoints, id.backend)
		}
	}
	a.keys.release()
	a.forgetBeginnings()
	a.demands.forgetOld(now)
	a.in.writer.sweep(now)
	clear(a.in.places) // They point to keys and attribute sets that may be gone, and so do pairs.
	for _, s := range a.senders {
		clear(s.pairs)
	}
	for _, k := range a.keys.byID {
		if k.lastFed < a.compactor.stepsSince-longestWindow {
			k.slots = nil
			k.sums = [numWindows]*sum{}
		}
	}
}
