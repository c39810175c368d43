package incident

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

const (
	// recordEvery is how often the history takes the other lines of the summary and the alerts.
	recordEvery = 5 * time.Second
	// tidyEvery is how often the leader expires incidents, and saves the evidence of up to savesAtOnce.
	tidyEvery, savesAtOnce = time.Minute, 20
	// saveEvery is how often what is usual is written to disk.
	saveEvery = 5 * time.Minute
	// patience is how long after an end a store that fails is asked again for evidence.
	patience = harm.Day
)

// A keeper writes what a Watcher has found.
type keeper struct {
	w       *Watcher
	news    chan struct{} // wakes keep
	skipped *metrics.Counter
}

func newKeeper(w *Watcher) *keeper {
	return &keeper{w, make(chan struct{}, 1), w.o.Metrics.NewCounter("binnacle_incident_records_skipped_total")}
}

func (k *keeper) run(ctx context.Context, status Status) {
	var wg sync.WaitGroup
	defer wg.Wait()
	started := time.Now()
	wg.Go(func() { k.w.history.Follow(ctx) })
	wg.Go(func() {
		every(ctx, tidyEvery, nil, k.w.o.Log, "evidence or what is usual is not saved, or old incidents stay", k.tidy)
	})
	every(ctx, recordEvery, k.news, k.w.o.Log, "incidents are not recorded", func(ctx context.Context, now time.Time) error {
		return k.keep(ctx, now, started, status)
	})
}

// keep brings the history up to date, if this manager leads.
func (k *keeper) keep(ctx context.Context, now, started time.Time, status Status) error {
	o, h := &k.w.o, k.w.history
	if err := h.Migrate(ctx, o.Leads()); err != nil || !h.IsMigrated() || !o.Leads() || !o.Ready() {
		h.Pause()
		return err
	}
	var worst []history.Record
	for _, in := range k.w.state.Load().Incidents {
		if !in.IsPast {
			worst = append(worst, in.Worst)
		}
	}
	lines, alerts := status(ctx)
	skipped, err := h.Update(ctx, worst, lines, alerts, now, started)
	k.skipped.Add(skipped)
	o.Changed(false) // Messages wait for their ids.
	return err
}

// tidy saves what is usual. If this manager leads, it also saves the evidence of the incidents that have ended, and
// expires old ones.
func (k *keeper) tidy(ctx context.Context, now time.Time) (err error) {
	o, h := &k.w.o, k.w.history
	if now.Equal(now.Truncate(saveEvery)) {
		err = k.w.detector.Save(now)
	}
	if !o.Leads() || !o.Ready() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, tidyEvery)
	defer cancel()
	due := slices.DeleteFunc(h.All(), func(s *history.Stored) bool {
		return s.HasEvidence || !s.IsWritten() || s.Until.IsZero() || now.Sub(s.Until) < evidence.CompleteAfter
	})
	for _, s := range due[:min(len(due), savesAtOnce)] {
		err = errors.Join(err, k.saveEvidence(ctx, *s, now))
	}
	if o.Aged != nil {
		now = o.Aged()
	}
	return errors.Join(err, h.Expire(ctx, now))
}

func (k *keeper) saveEvidence(ctx context.Context, s history.Stored, now time.Time) error {
	e := k.w.sources().Gather(ctx, &s.Incident, now)
	if len(e.Warnings) > 0 && now.Sub(s.Until) < patience {
		return fmt.Errorf("incident %s: %s", s.ID, e.Warnings[0])
	}
	e.ExampleRequests = evidence.WithoutCallers(e.ExampleRequests)
	return k.w.history.SaveEvidence(ctx, s, e)
}
