package incident

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
)

// Detail returns an incident with its evidence and its timeline. An unknown id is a state.ErrNotFound.
func (w *Watcher) Detail(ctx context.Context, id string) (d api.IncidentDetail, err error) {
	s := w.history.Get(id)
	if s == nil {
		return d, fmt.Errorf("incident %s: %w", id, state.ErrNotFound)
	}
	d.Incident, _ = w.freshest(s)
	if s.HasEvidence && !d.Until.IsZero() {
		if d.IncidentEvidence, err = w.history.SavedEvidence(ctx, id); err != nil {
			return d, err
		}
		// The saved examples stand in for traces that have expired or cannot be read.
		if whole, _ := w.sources().Examples(ctx, &d.Incident); len(whole) > 0 {
			d.ExampleRequests = whole
		}
	} else {
		d.IncidentEvidence = w.sources().Gather(ctx, &d.Incident, time.Now())
	}
	w.sources().Illustrate(ctx, &d)
	w.addBeginning(ctx, &d)
	timeline, err := w.history.Timeline(ctx, id)
	if len(timeline) > 0 && timeline[0].Kind == "started" { // late reports may have moved it
		timeline[0].Time = d.Card.Start
	}
	for i, e := range timeline {
		if e.Kind == "ended" && len(d.Episodes) > 1 && !e.Time.Equal(d.Until) { // another one has followed
			timeline[i].Text = "One problem ended."
		}
	}
	d.Timeline = append(timeline, d.Timeline...)
	slices.SortStableFunc(d.Timeline, func(a, b api.TimelineEntry) int { return a.Time.Compare(b.Time) })
	return d, err
}

func (w *Watcher) sources() evidence.Sources {
	nameOf := func(environment string, backend identity.Service) string {
		return w.o.Names().Backends.NameOfService(environment, backend)
	}
	return evidence.Sources{Metrics: w.o.Traffic, Requests: w.o.Requests, Traces: w.o.Traces, NameOf: nameOf, Events: w.o.Events.List}
}
