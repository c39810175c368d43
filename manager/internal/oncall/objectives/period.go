package objectives

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// Period returns the budgets of the objectives that were in force in a range, in the order of List.
func (s *Service) Period(ctx context.Context, since, until time.Time) ([]api.PeriodBudget, error) {
	declared, err := s.o.Store.AllObjectives()
	list := []api.PeriodBudget{}
	for _, d := range declared {
		if !d.Reported[0].From.Before(until) || d.Retired && d.LastReport().Before(since) {
			continue
		}
		counts, p, err := s.o.Store.VerdictsIn(d, since, until)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, fmt.Errorf("read the objectives: %w", err)
		}
		b := api.PeriodBudget{
			ObjectiveID: d.ID, Target: d.Target, Latency: d.Latency.Seconds(), Period: p, Budget: budgetOf(d.Target, counts),
			Unreported: unreported(d.Reported, later(p.Since, d.Reported[0].From), p.Until).Round(time.Second).Seconds(),
		}
		b.State = stateOfBudget(b.Budget)
		list = append(list, b)
	}
	slices.SortFunc(list, func(a, b api.PeriodBudget) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	})
	return list, err
}
