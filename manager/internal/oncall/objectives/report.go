package objectives

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

const (
	// maxListed bounds each list of a report.
	maxListed = 100
	// aftermath is how long after its end a rollout answers for the requests of its revision.
	aftermath = 10 * time.Minute
)

// ErrUnknown is the error for an objective that no node has.
var ErrUnknown = errors.New("no such objective")

// Query selects a report.
type Query struct {
	api.ObjectiveID
	// ByConsumer asks for the list of consumers, and Consumer limits that to one.
	ByConsumer bool
	Consumer   string
}

// Report says what has spent the budget of an objective.
func (s *Service) Report(ctx context.Context, q Query) (r api.BudgetReport, err error) {
	declared, err := s.o.Store.Objectives()
	i := slices.IndexFunc(declared, func(d consumers.Objective) bool { return d.ID == q.ObjectiveID })
	if i < 0 {
		return r, cmp.Or(err, ErrUnknown)
	}
	// Consumers are read first, so that a report which arrives meanwhile cannot put them above the total.
	d, named := declared[i], map[string]api.ObjectiveCounts{}
	if q.ByConsumer {
		if err := s.o.Store.ScanVerdicts(ctx, d.ID, byConsumer(d.Window), time.Now().Add(-d.Window), func(v consumers.Verdicts) {
			c := named[v.Consumer]
			add(&c, v.ObjectiveCounts)
			named[v.Consumer] = c
		}); err != nil {
			return r, err
		}
	}
	r.Course, r.Step = []api.BudgetStep{}, consumers.Hours.Step.Seconds()
	note := func(v consumers.Verdicts) { r.Course = append(r.Course, v.BudgetStep) }
	if r.Objective, err = s.evaluate(ctx, d, note); err == nil && time.Since(r.Since) < consumers.Minutes.Keep {
		r.Course, r.Step = r.Course[:0], consumers.Minutes.Step.Seconds()
		err = s.o.Store.ScanVerdicts(ctx, d.ID, consumers.Minutes, r.Since, note)
	}
	if r.Consumers = consumerBudgets(&r.Objective, named, q.Consumer); err == nil {
		err = s.explain(ctx, &r)
	}
	return r, err
}

// consumerBudgets lists the consumers with the most bad requests and then the rest, or only one consumer.
func consumerBudgets(o *api.Objective, named map[string]api.ObjectiveCounts, only string) []api.ConsumerBudget {
	list := []api.ConsumerBudget{}
	for name, c := range named {
		if name != "" && (only == "" || name == only) {
			list = append(list, api.ConsumerBudget{Consumer: name, Budget: budgetOf(o.Target, c)})
		}
	}
	slices.SortFunc(list, func(a, b api.ConsumerBudget) int {
		return cmp.Or(cmp.Compare(b.Bad(), a.Bad()), cmp.Compare(b.Requests, a.Requests), cmp.Compare(a.Consumer, b.Consumer))
	})
	list, rest := list[:min(len(list), maxListed)], o.ObjectiveCounts
	for _, c := range list { // The window may have moved on since they were read.
		rest.Requests -= min(rest.Requests, c.Requests)
		rest.Failed -= min(rest.Failed, c.Failed)
		rest.Slow -= min(rest.Slow, c.Slow)
	}
	if len(list) > 0 && only == "" && rest.Requests > 0 {
		list = append(list, api.ConsumerBudget{Budget: budgetOf(o.Target, rest)})
	}
	return list
}

// A suspect answers for the bad requests of some steps: those of one revision, or all if that is 0.
type suspect struct {
	api.BudgetExpense
	consumers.Span
	revision binnacle.Revision
	list     *[]api.BudgetExpense
}

// suspects returns the incidents and rollouts that may have spent the budget of r, the oldest first.
func suspects(r *api.BudgetReport, incidents []api.Incident, rollouts []api.Rollout, now time.Time) (all []*suspect) {
	for i := range incidents {
		if in := &incidents[i]; Concerns(in, &r.Objective) {
			// An incident's ends are estimates, within a step.
			span := consumers.Span{From: in.Since.Add(-usage.Step).Truncate(usage.Step), To: cmp.Or(in.Until, now).Add(usage.Step)}
			all = append(all, &suspect{api.BudgetExpense{ID: in.ID, Title: in.Title, Since: in.Since}, span, 0, &r.Incidents})
		}
	}
	ofIncidents := all
	for i := range rollouts {
		ro := &rollouts[i]
		if ro.Group != r.Group || ro.State == api.RolloutQueued {
			continue
		}
		own := consumers.Span{From: ro.Started.Truncate(usage.Step), To: cmp.Or(ro.Ended, now).Add(aftermath)}
		span, title := own, fmt.Sprintf("Revision %d (%s)", ro.To, ro.State)
		for _, in := range ofIncidents {
			if own.Has(in.Since) {
				span.To = later(span.To, in.To)
			}
		}
		if ro.Strategy == "restart" {
			title = fmt.Sprintf("Restart (%s)", ro.State)
		}
		all = append(all, &suspect{api.BudgetExpense{ID: ro.ID, Title: title, Since: ro.Started}, span, ro.To, &r.Rollouts})
	}
	slices.SortFunc(all, func(a, b *suspect) int { return a.From.Compare(b.From) })
	return all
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
	ahead := all
	err = s.o.Store.ScanVerdicts(ctx, r.ObjectiveID, consumers.BadSteps, r.Since, func(v consumers.Verdicts) {
		for len(ahead) > 0 && !ahead[0].From.After(v.Time) {
			open, ahead = append(open, ahead[0]), ahead[1:]
		}
		open = slices.DeleteFunc(open, func(x *suspect) bool { return !x.Has(v.Time) })
		unexplained := v.Bad()
		for _, x := range open {
			if x.revision == 0 || x.revision == v.Revision {
				x.Bad, unexplained = x.Bad+v.Bad(), 0
			}
		}
		r.Unexplained += unexplained
	})
	slices.SortStableFunc(all, func(a, b *suspect) int { return cmp.Compare(b.Bad, a.Bad) })
	for _, x := range all {
		if x.Spent = float64(x.Bad) / r.Allowed; x.Bad > 0 && len(*x.list) < maxListed {
			*x.list = append(*x.list, x.BudgetExpense)
		}
	}
	return err
}
