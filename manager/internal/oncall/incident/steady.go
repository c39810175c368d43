package incident

import (
	"context"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

// The failures of fixed rules can take long to read. So their incidents are made apart from the ticks of the detector.

// Inquire replaces the alerts of fixed rules whose failures are wanted. It keeps the map.
func (w *Watcher) Inquire(all map[episodes.Rule]fixedrules.Inquiry) { w.inquiries.Store(&all) }

func (w *Watcher) followFixedRules(ctx context.Context) {
	var isFailing bool
	for sleep.For(ctx, tally.Step) == nil {
		err := w.findSteady(ctx, time.Now())
		if err != nil && !isFailing && ctx.Err() == nil {
			w.o.Log.Warn("alerts about errors keep the words of their rules, because the traffic cannot be read", "err", err)
		}
		isFailing = err != nil
	}
}

func (w *Watcher) findSteady(ctx context.Context, now time.Time) error {
	const within = 25 * time.Second

	before, inquiries := w.steady.Load(), *w.inquiries.Load()
	if len(before.ByRule)+len(inquiries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	round := fixedrules.Round{Now: now, Traffic: w.o.Traffic, Inquiries: inquiries, Incidents: before.Incidents, HasMarks: !w.marks().IsEmpty()}
	found, err := fixedrules.Find(ctx, before.Findings, round)
	facts := episodes.Facts{Now: now, Names: w.o.Names(), SteadyFindings: map[episodes.Rule]episodes.SteadyFinding{}}
	for rule, f := range found.ByRule {
		facts.SteadyFindings[rule] = f.SteadyFinding
	}
	next := Steady{found, episodes.Make(episodes.State{Steady: before.Incidents}, facts).Steady}
	w.steady.Store(&next)
	hasNews := found.HasNews
	for rule, in := range next.Incidents {
		old := before.Incidents[rule]
		hasNews = hasNews || in.Lasts() != old.Lasts() || in.Severity != old.Severity
	}
	w.o.Changed(hasNews)
	return err
}
