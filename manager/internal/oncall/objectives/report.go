package objectives

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/observe/verdicts"
)

// maxListed bounds each list of a report.
const maxListed = 100

// ErrUnknown is the error for an objective that neither a node nor the manager has.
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
	if set, isSet := s.settingOf(q.ObjectiveID); isSet && i < 0 && err == nil {
		return s.reportOfSetting(ctx, set)
	}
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
	r.Consumers = consumerBudgets(&r.Objective, named, q.Consumer)
	r.Service = s.o.Services().NameOf(r.Group)
	if err == nil {
		err = errors.Join(s.addOutageTo(ctx, &r.Objective), s.explain(ctx, &r))
	}
	return r, err
}

func (s *Service) addOutageTo(ctx context.Context, o *api.Objective) error {
	one := []api.Objective{*o}
	err := s.addOutagesTo(ctx, one)
	*o = one[0]
	return err
}

// reportOfSetting has no consumers and no rollouts, because the objective does not count them apart.
func (s *Service) reportOfSetting(ctx context.Context, set setting) (api.BudgetReport, error) {
	report := api.BudgetReport{Course: []api.BudgetStep{}, Rollouts: []api.BudgetExpense{}, Consumers: []api.ConsumerBudget{}}
	err := s.withLedger(ctx, []setting{set}, func(l *ledger) {
		report.Objective = l.objective(set)
		report.Course, report.Step = l.course(set, report.Since)
	})
	if err == nil {
		err = s.addOutageTo(ctx, &report.Objective)
	}
	if err != nil {
		return report, err
	}
	report.Service, report.Caveats.Lacks = s.namer()(set.id(), report.State)
	r, err := s.storedRange(report.Since, time.Now().Add(usage.Step))
	if err != nil {
		return report, err
	}
	planned, err := s.plannedOf(ctx, set, r)
	if err != nil {
		return report, err
	}
	for i := range report.Course {
		step := &report.Course[i]
		planned.takeFrom(&step.ObjectiveCounts, timerange.Span{Since: step.Time, Until: step.Time.Add(durationOf(report.Step))})
	}
	turned, err := verdicts.Backend4xxs(ctx, r.store, []verdicts.Subject{set.subject()}, r.since, r.until)
	if err != nil {
		return report, err
	}
	report.Caveats.Backend4xx = min(turned[0].N, report.Failed)
	report.Caveats.Backend4xxEstimated = turned[0].IsEstimate
	report.Incidents, err = s.charge(ctx, r, set, report.Allowed)
	report.Unexplained = report.Bad()
	for _, e := range report.Incidents {
		report.Unexplained -= min(report.Unexplained, e.Bad)
	}
	return report, err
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
