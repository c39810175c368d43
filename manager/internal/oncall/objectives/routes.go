package objectives

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the error budgets and the availability.
type API struct {
	Objectives *Service
	// Resolve says which endpoints a route stands for; see filters.Catalog.ResolveEncoded.
	Resolve func(ctx context.Context, typed api.Filters, since, until time.Time) (api.Filters, []api.QueryNotice)
}

var nameParam = spec.Query("name", spec.Text, "An endpoint such as GET /orders, service, which is the default, or latency.")

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "objectives", Run: a.Objectives.Run, Attention: a.Objectives.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/objectives", Role: access.Viewer,
		ID: "listObjectives", Tag: "traffic", Summary: "List the objectives with their error budgets", Command: "objectives",
		Params:  scopeParams,
		Handler: feature.List(a.listObjectives),
	}, {
		Pattern: "PUT /v1/objectives", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true,
		ID: "setObjective", Tag: "traffic", Summary: "Set an objective in the manager, or change it", Command: "objectives set",
		Details: "The caller must operate the objective's group. An objective that nodes have in their configuration gets 409.",
		Handler: feature.OKWith(a.setObjective), Errors: []int{409},
	}, {
		Pattern: "DELETE /v1/objectives", Role: access.Operator, Scope: feature.AnyGroup, Versioned: true,
		ID: "deleteObjective", Tag: "traffic", Summary: "Delete an objective that is set in the manager", Command: "objectives delete service",
		Params:  append([]spec.Param{nameParam}, scopeParams...),
		Handler: feature.Done(a.deleteObjective), Errors: []int{404},
	}, {
		Pattern: "GET /v1/objectives/trial", Role: access.Viewer,
		ID: "tryObjective", Tag: "traffic", Summary: "Try an objective on the last 30 days", Command: "objectives try",
		Details: "It refuses what PUT /v1/objectives would refuse, and saves nothing.",
		Params:  trialParams,
		Handler: feature.OK(a.tryObjective), Errors: []int{409},
	}, {
		Pattern: "GET /v1/availability", Role: access.Viewer,
		ID: "listAvailability", Tag: "traffic", Summary: "List each service's share of good requests and its time in outage", Command: "availability",
		Details: "The default range is the last 30 days.",
		Params: append([]spec.Param{
			feature.SinceParam, feature.UntilParam, spec.Query("days", spec.Boolean, "Adds the days of each service."), feature.ZoneParam,
		}, scopeParams...),
		Handler: feature.OK(a.listAvailability),
	}, {
		Pattern: "GET /v1/objectives/period", Role: access.Viewer,
		ID: "listPeriodBudgets", Tag: "traffic", Summary: "List the error budgets of a time range, such as a month", Command: "objectives --month 2026-11",
		Details: "The default range is the last 30 days.",
		Params:  append([]spec.Param{feature.SinceParam, feature.UntilParam}, scopeParams...),
		Handler: feature.List(a.listPeriodBudgets),
	}, {
		Pattern: "GET /v1/objectives/budget", Role: access.Viewer,
		ID: "getBudget", Tag: "traffic", Summary: "Get what has spent the budget of an objective", Command: "objectives service",
		Details: "Without a group, a service or an environment, the group is default if that has the objective, and else the only one that has it.",
		Params: append([]spec.Param{
			nameParam,
			spec.Query("consumer", spec.Text, "Lists only this consumer. It needs the role operator or the right consumers:read."),
		}, scopeParams...),
		Handler: feature.OK(a.getBudget), Errors: []int{404},
	}}}
}

func (a API) listObjectives(r *http.Request) ([]api.Objective, error) {
	chosen, err := groupsOf(r)
	if err != nil {
		return nil, err
	}
	list, err := feature.Search(r, a.Objectives.List)
	return slices.DeleteFunc(list, func(o api.Objective) bool { return !chosen.Has(o.Group) }), err
}

func (a API) listPeriodBudgets(r *http.Request) ([]api.PeriodBudget, error) {
	now := time.Now()
	since, until, err := feature.Range(r, defaultWindow)
	if err != nil {
		return nil, err
	}
	chosen, err := groupsOf(r)
	if err != nil {
		return nil, err
	}
	if !until.Before(now) {
		until = now.Add(time.Hour) // includes the step that has begun
	}
	list, err := feature.Search(r, func(ctx context.Context) ([]api.PeriodBudget, error) { return a.Objectives.Period(ctx, since, until) })
	return slices.DeleteFunc(list, func(b api.PeriodBudget) bool { return !chosen.Has(b.Group) }), err
}

func (a API) listAvailability(r *http.Request) (none api.AvailabilityList, _ error) {
	since, until, err := feature.Range(r, defaultWindow)
	if err != nil {
		return none, err
	}
	chosen, err := groupsOf(r)
	if err != nil {
		return none, err
	}
	zone, err := feature.Zone(r)
	if err != nil {
		return none, err
	}
	hasDays, err := flagOf(r, "days")
	if err != nil {
		return none, err
	}
	if !hasDays {
		zone = nil
	}
	return feature.Search(r, func(ctx context.Context) (api.AvailabilityList, error) {
		items, err := a.Objectives.availabilityByDay(ctx, chosen, since, until, zone)
		return api.AvailabilityList{Items: items, Lost: a.Objectives.Lost(since, until), Notices: feature.Selected(r).Notices}, err
	})
}

func (a API) getBudget(r *http.Request) (api.BudgetReport, error) {
	known, err := a.Objectives.ids()
	if err != nil {
		return api.BudgetReport{}, err
	}
	id, err := find(r, known)
	if err != nil {
		return api.BudgetReport{}, err
	}
	p := feature.Caller(r.Context())
	q := Query{ObjectiveID: id, ByConsumer: feature.SeesConsumers(p) || p.Operates(id.Group), Consumer: r.URL.Query().Get("consumer")}
	if q.Consumer != "" && !q.ByConsumer {
		return api.BudgetReport{}, feature.ConsumersForbidden(p, id.Group)
	}
	report, err := feature.Search(r, func(ctx context.Context) (api.BudgetReport, error) { return a.Objectives.Report(ctx, q) })
	if errors.Is(err, ErrUnknown) {
		return api.BudgetReport{}, httpkit.Fail(http.StatusNotFound, "%s has no objective %q; `binnacle objectives` lists all", a.Objectives.describe(id.Group), id.Name)
	} else if err != nil {
		return api.BudgetReport{}, err
	}
	return report, nil
}
