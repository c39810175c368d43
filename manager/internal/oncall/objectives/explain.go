package objectives

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

const (
	// prelude is how long before a rollout bad requests speak for its revision.
	prelude = time.Minute
	// worsening is the factor by which a revision must exceed the bad requests of the others, if
	// only the time of an incident points to it.
	worsening = 5
)

// A suspect answers for bad requests of some steps: those of one revision, or all if that is 0.
type suspect struct {
	api.BudgetExpense
	consumers.Span
	revision binnacle.Revision
	list     *[]api.BudgetExpense
	// size is the number of requests that its incidents have harmed, or 0 if that is not known.
	size uint64
	// failed marks a rollout that has failed, and doubted one that merely coincided with an incident.
	failed, doubted bool
	// peak has the most bad requests of one step, and othersPeak the same of the other revisions.
	peak, othersPeak uint64
}

// spanOf widens an incident, because its ends are estimates, within a step.
func spanOf(in *api.Incident, now time.Time) consumers.Span {
	return consumers.Span{From: in.Since.Add(-usage.Step).Truncate(usage.Step), To: cmp.Or(in.Until, now).Add(usage.Step)}
}

// suspectRollout returns nil unless a rollout has failed, or an incident points to it.
func suspectRollout(ro *api.Rollout, rollouts []api.Rollout, incidents []api.Incident, now time.Time) *suspect {
	x := &suspect{
		BudgetExpense: api.BudgetExpense{ID: ro.ID, Title: fmt.Sprintf("Revision %d (%s)", ro.To, ro.State), Since: ro.Started},
		Span:          consumers.Span{From: ro.Started.Add(-prelude), To: cmp.Or(ro.Ended, now).Add(usage.Step)},
		revision:      ro.To, failed: ro.State == api.RolloutFailed || ro.State == api.RolloutRollingBack, doubted: true,
	}
	if ro.Strategy == "restart" {
		x.Title = fmt.Sprintf("Restart (%s)", ro.State)
	}
	named := false
	for i := range incidents {
		in := &incidents[i]
		span := spanOf(in, now)
		replaces := func(next api.Rollout) bool {
			return next.Group == ro.Group && next.Started.After(ro.Started) && !next.Started.After(span.To)
		}
		// Harm that ends while the revision stays had another cause.
		outlived := ro.State == api.RolloutCompleted && !in.Until.IsZero() && in.Revision != ro.To
		if in.Rollout != ro.ID || outlived && !slices.ContainsFunc(rollouts, replaces) {
			continue
		}
		named, x.To, x.size, x.doubted = true, timerange.Later(x.To, span.To), x.size+in.Requests, x.doubted && in.Revision != ro.To
	}
	if x.failed {
		// A gate also fails a harmless revision during an outage.
		x.size, x.doubted = 0, x.doubted && slices.ContainsFunc(incidents, func(in api.Incident) bool {
			return in.Since.Before(ro.Started.Add(-usage.Step)) && cmp.Or(in.Until, now).After(ro.Started)
		})
	} else if !named {
		return nil
	}
	return x
}

// suspects returns the incidents and rollouts that may have spent the budget of r, the oldest first.
func suspects(r *api.BudgetReport, incidents []api.Incident, rollouts []api.Rollout, now time.Time) (all []*suspect) {
	incidents = slices.DeleteFunc(slices.Clone(incidents), func(in api.Incident) bool { return !Concerns(&in, &r.Objective) })
	for _, in := range incidents {
		expense := api.BudgetExpense{ID: in.ID, Title: in.Title, Since: in.Since}
		all = append(all, &suspect{BudgetExpense: expense, Span: spanOf(&in, now), size: badOf(&in, &r.Objective), list: &r.Incidents})
	}
	for _, ro := range rollouts {
		if ro.Group != r.Group {
			continue
		}
		if x := suspectRollout(&ro, rollouts, incidents, now); x != nil {
			x.list, all = &r.Rollouts, append(all, x)
		}
	}
	slices.SortFunc(all, func(a, b *suspect) int { return a.From.Compare(b.From) })
	return all
}

// count notes a step in the span of x, and reports whether x answers for it.
func (x *suspect) count(v consumers.Verdicts) bool {
	if x.revision != 0 && (x.revision != v.Revision || v.Time.Before(x.Since.Truncate(usage.Step))) {
		x.othersPeak = max(x.othersPeak, v.Bad())
		return false
	}
	x.Bad, x.peak = x.Bad+v.Bad(), max(x.peak, v.Bad())
	return true
}

// settle takes back what x has counted, but not caused.
func (x *suspect) settle() {
	x.Estimated = x.doubted
	if x.doubted && x.peak <= worsening*x.othersPeak {
		x.Bad = 0
	} else if x.size > 0 && x.Bad > x.size {
		x.Bad, x.Estimated = x.size, true
	}
}

// explain fills in the incidents and rollouts of r.
func (s *Service) explain(ctx context.Context, r *api.BudgetReport) error {
	r.Incidents, r.Rollouts = []api.BudgetExpense{}, []api.BudgetExpense{}
	if r.Bad() == 0 {
		return nil
	}
	incidents, err := s.o.Incidents(ctx, r.Since, time.Time{})
	if err != nil {
		return err
	}
	rollouts, err := s.o.Rollouts(ctx)
	if err != nil {
		return err
	}
	all := suspects(r, incidents, rollouts, time.Now())
	var open []*suspect
	var duringIncidents uint64
	ahead := all
	err = s.o.Store.ScanVerdicts(ctx, r.ObjectiveID, consumers.BadSteps, r.Since, func(v consumers.Verdicts) {
		for len(ahead) > 0 && !ahead[0].From.After(v.Time) {
			open, ahead = append(open, ahead[0]), ahead[1:]
		}
		open = slices.DeleteFunc(open, func(x *suspect) bool { return !x.Has(v.Time) })
		var incident, failedRollout bool
		for _, x := range open {
			if x.count(v) {
				incident, failedRollout = incident || x.list == &r.Incidents, failedRollout || x.failed
			}
		}
		if incident {
			duringIncidents += v.Bad()
		} else if !failedRollout {
			r.Unexplained += v.Bad()
		}
	})
	for _, x := range all {
		x.settle()
		if x.list == &r.Incidents {
			duringIncidents -= min(duringIncidents, x.Bad)
		}
	}
	r.Unexplained += duringIncidents // the rest had other causes
	slices.SortStableFunc(all, func(a, b *suspect) int { return cmp.Compare(b.Bad, a.Bad) })
	for _, x := range all {
		x.Spent = float64(x.Bad) / r.Allowed
		if x.Bad > 0 && len(*x.list) < maxListed {
			*x.list = append(*x.list, x.BudgetExpense)
		}
	}
	return err
}

// incidentsIn returns those of a range under the present groups of their services, and of the objectives that they have burned.
func (s *Service) incidentsIn(ctx context.Context, r storedRange) (map[binnacle.Group][]api.Incident, error) {
	all, err := s.o.Incidents(ctx, r.since, r.until)
	byGroup := map[binnacle.Group][]api.Incident{}
	for _, in := range all {
		in = r.store.heirs.Incident(in)
		groups := slices.Clone(in.Groups)
		for _, id := range in.Objectives {
			groups = append(groups, id.Group)
		}
		slices.Sort(groups)
		for _, g := range slices.Compact(groups) {
			byGroup[g] = append(byGroup[g], in)
		}
	}
	return byGroup, err
}

// charge returns what the largest incidents of a range have spent of an objective in the manager, the costliest
// first. whole is the number of bad requests that Spent is a share of.
func (s *Service) charge(ctx context.Context, r storedRange, set setting, whole float64) ([]api.BudgetExpense, error) {
	incidents, err := s.incidentsIn(ctx, r)
	if err != nil {
		return nil, err
	}
	return s.chargeAmong(ctx, r, set, incidents[set.Group], whole, maxListed)
}

// chargeAmong is charge for some incidents, of which it counts up to most.
func (s *Service) chargeAmong(ctx context.Context, r storedRange, set setting, incidents []api.Incident, whole float64, most int) ([]api.BudgetExpense, error) {
	report := api.BudgetReport{Objective: api.Objective{ObjectiveID: set.id(), Latency: set.Latency}}
	all := suspects(&report, incidents, nil, time.Now())
	slices.SortStableFunc(all, func(a, b *suspect) int { return cmp.Compare(b.size, a.size) })
	planned, err := s.plannedOf(ctx, set, r)
	if err != nil {
		return nil, err
	}
	list := []api.BudgetExpense{}
	for _, x := range all[:min(len(all), most)] {
		// The span includes the step that begins at its end.
		bad, _, err := r.badBetween(ctx, set.subject(), timerange.Later(x.From, r.since), timerange.Earlier(x.To.Add(usage.Step), r.until))
		if err != nil {
			return nil, err
		}
		x.Bad = bad.Total()
		x.settle()
		x.Bad -= min(x.Bad, planned.of(x.ID))
		if x.Bad > 0 && whole > 0 {
			x.Spent = float64(x.Bad) / whole
			list = append(list, x.BudgetExpense)
		}
	}
	slices.SortStableFunc(list, func(a, b api.BudgetExpense) int { return cmp.Compare(b.Bad, a.Bad) })
	return list, nil
}
