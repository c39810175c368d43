package objectives

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// Period returns the budgets of the objectives that were in force in a range, in the order of List.
func (s *Service) Period(ctx context.Context, since, until time.Time) ([]api.PeriodBudget, error) {
	declared, err := s.o.Store.AllObjectives()
	if err != nil {
		return nil, fmt.Errorf("read the objectives: %w", err)
	}
	list := []api.PeriodBudget{}
	// The ends of the range can move by half a day.
	episodes := s.episodesIn(timerange.Span{Since: since, Until: until}.Widened(day))
	var ofNodes []consumers.Objective
	for _, d := range declared {
		if !d.Reported[0].From.Before(until) || d.Retired && d.LastReport().Before(since) {
			continue
		}
		// One that the manager has taken over has counts of the whole range.
		if s.isSetForNodes(d.ID) && d.Retired {
			continue
		}
		ofNodes = append(ofNodes, d)
		counts, p, err := s.o.Store.VerdictsIn(d, since, until)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("read the objectives: %w", err)
		}
		b := api.PeriodBudget{
			ObjectiveID: d.ID, Target: d.Target, Latency: d.Latency.Seconds(), Period: p, Budget: budgetOf(d.Target, counts),
			Unreported: unreported(d.Reported, timerange.Later(p.Since, d.Reported[0].From), p.Until, overdue).Round(time.Second).Seconds(),
		}
		b.State = stateOfBudget(b.Budget)
		b.Outage = outages.Sum(episodes.at(d.ID), timerange.Span{Since: p.Since, Until: p.Until})
		list = append(list, b)
	}
	own, err := s.periodOfSettings(ctx, s.settingsBeside(ofNodes), episodes, since, until)
	if err != nil {
		return nil, fmt.Errorf("read the objectives: %w", err)
	}
	list = append(list, own...)
	names := s.namer()
	for i := range list {
		b := &list[i]
		b.Service, b.Caveats.Lacks = names(b.ObjectiveID, b.State)
	}
	slices.SortFunc(list, func(a, b api.PeriodBudget) int { return compareIDs(a.ObjectiveID, b.ObjectiveID) })
	return list, nil
}

// periodOfSettings leaves out the objectives whose groups began to export after the range.
func (s *Service) periodOfSettings(ctx context.Context, all []setting, episodes episodes, since, until time.Time) (list []api.PeriodBudget, _ error) {
	if len(all) == 0 {
		return nil, nil
	}
	r, err := s.reportedRange(since, until)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(set setting) bool { return !r.hasBegun(set.Group) })
	// Steps add up unless a latency or planned harm is judged in each, so the store can read its coarsest ones.
	edges := []time.Time{r.since, r.until}
	if slices.ContainsFunc(all, func(set setting) bool { return set.Latency > 0 || set.WithoutPlanned }) {
		edges = r.hours()
	}
	judged, err := r.judge(ctx, subjectsOf(all), edges)
	for i := range judged {
		if err := s.withOutages(ctx, &judged[i], all[i], episodes.at(all[i].id()), edges); err != nil {
			return nil, err
		}
		list = append(list, judged[i].budget(all[i]))
	}
	return list, err
}
