package objectives

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// try says what a setting would have spent in the default window, whatever its own, and on which days of a zone.
func (s *Service) try(ctx context.Context, set setting, zone *time.Location) (trial api.ObjectiveTrial, _ error) {
	now := time.Now()
	r, err := s.storedRange(windowStart(defaultWindow, now), now.Add(tally.Step))
	if err != nil {
		return trial, err
	}
	edges := r.withMidnights(r.hours(), zone)
	all, err := r.judge(ctx, []verdicts.Subject{set.subject()}, edges)
	if err != nil {
		return trial, fmt.Errorf("read the last 30 days: %w", err)
	}
	if err := s.withOutages(ctx, &all[0], set, s.episodesIn(r.span()).at(set.id()), edges); err != nil {
		return trial, err
	}
	trial.PeriodBudget = all[0].budget(set)
	trial.Service, trial.Caveats.Lacks = s.namer()(set.id(), trial.State)
	trial.Days = daysOf(all[0].steps, edges, zone, trial.Allowed)
	if trial.Incidents, err = s.charge(ctx, r, set, trial.Allowed); err != nil {
		return trial, err
	}
	set.Window = time.Hour.Seconds() // A burn needs no more.
	present, err := s.evaluateSettings(ctx, []setting{set})
	if err == nil {
		err = s.addOutagesTo(ctx, present)
	}
	trial.Burning = err == nil && present[0].State == api.ObjectiveBurning
	return trial, err
}

// withMidnights adds to some edges the stored ones that are nearest to each midnight of a zone.
func (r storedRange) withMidnights(edges []time.Time, zone *time.Location) []time.Time {
	first := timerange.Later(r.since, r.store.Since().Add(-2*day)) // A range may begin in 1970.
	for midnight := timerange.EndOfStep(first.In(zone), day); midnight.Before(r.until); midnight = timerange.EndOfStep(midnight, day) {
		edges = append(edges, timerange.Earlier(timerange.Later(r.nearest(midnight), r.since), r.until))
	}
	slices.SortFunc(edges, time.Time.Compare)
	return slices.CompactFunc(edges, time.Time.Equal)
}

// dateOf returns that of the day which has the middle of a step.
func dateOf(since, until time.Time, zone *time.Location) string {
	return since.Add(until.Sub(since) / 2).In(zone).Format(time.DateOnly)
}

// daysOf adds up the steps of each day.
func daysOf(steps []verdicts.Counts, edges []time.Time, zone *time.Location, allowed float64) []api.BudgetDay {
	days := []api.BudgetDay{}
	for i, c := range steps {
		if c.Requests == 0 {
			continue
		}
		date := dateOf(edges[i], edges[i+1], zone)
		if len(days) == 0 || days[len(days)-1].Date != date {
			days = append(days, api.BudgetDay{Date: date})
		}
		d := &days[len(days)-1]
		add(&d.ObjectiveCounts, c.ObjectiveCounts)
		d.Spent = float64(d.Bad()) / allowed
	}
	return days
}

// measuresLatency reports whether the newest requests of a group were measured by a stock KrakenD, or there are none.
func (s *Service) measuresLatency(ctx context.Context, set setting) (bool, error) {
	now := time.Now()
	for _, back := range []time.Duration{time.Minute, time.Hour, day, defaultWindow} {
		r, err := s.storedRange(now.Add(-back), now.Add(tally.Step))
		if err != nil {
			return false, err
		}
		group := verdicts.Subject{Group: set.Group, Latency: set.terms().Latency}
		all, err := verdicts.Read(ctx, r.store, []verdicts.Subject{group}, []time.Time{r.since, r.until})
		if err != nil {
			return false, err
		}
		if c := all[0][0]; c.Requests > c.Failed {
			return c.Untimed == 0, nil
		}
	}
	return true, nil
}
