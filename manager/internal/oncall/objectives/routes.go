package objectives

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the error budgets.
type API struct {
	Objectives *Service
}

// Feature declares the routes and the loop.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "objectives", Run: a.Objectives.Run, Routes: []feature.Route{{
		Pattern: "GET /v1/objectives", Role: access.Viewer,
		ID: "listObjectives", Tag: "traffic", Summary: "List the objectives with their error budgets", Command: "objectives",
		Handler: feature.List(a.listObjectives),
	}, {
		Pattern: "GET /v1/objectives/period", Role: access.Viewer,
		ID: "listPeriodBudgets", Tag: "traffic", Summary: "List the error budgets of a time range, such as a month", Command: "objectives --month 2026-11",
		Details: "The default range is the last 30 days.",
		Params:  []spec.Param{feature.SinceParam, feature.UntilParam},
		Handler: feature.List(a.listPeriodBudgets),
	}, {
		Pattern: "GET /v1/objectives/budget", Role: access.Viewer,
		ID: "getBudget", Tag: "traffic", Summary: "Get what has spent the budget of an objective", Command: "objectives service",
		Params: []spec.Param{
			spec.Query("group", spec.Text, "The objective's group. Without it, the group is default."),
			spec.Query("name", spec.Text, "An endpoint such as GET /orders, or service, which is the default."),
			spec.Query("consumer", spec.Text, "Lists only this consumer. It needs the role operator or the right consumers:read."),
		},
		Handler: feature.OK(a.getBudget), Errors: []int{404},
	}}}
}

func (a API) listObjectives(r *http.Request) ([]api.Objective, error) {
	return feature.Search(r, a.Objectives.List)
}

func (a API) listPeriodBudgets(r *http.Request) ([]api.PeriodBudget, error) {
	now := time.Now()
	since, until, err := feature.Range(r, 30*24*time.Hour)
	if err != nil {
		return nil, err
	}
	if !until.Before(now) {
		until = now.Add(time.Hour) // includes the step that has begun
	}
	return feature.Search(r, func(ctx context.Context) ([]api.PeriodBudget, error) { return a.Objectives.Period(ctx, since, until) })
}

func (a API) getBudget(r *http.Request) (api.BudgetReport, error) {
	get, p := r.URL.Query().Get, feature.Caller(r.Context())
	id := api.ObjectiveID{Group: cmp.Or(binnacle.Group(get("group")), binnacle.DefaultGroup), Name: cmp.Or(get("name"), api.ServiceObjective)}
	q := Query{ObjectiveID: id, ByConsumer: feature.SeesConsumers(p) || p.Operates(id.Group), Consumer: get("consumer")}
	if q.Consumer != "" && !q.ByConsumer {
		return api.BudgetReport{}, feature.ConsumersForbidden(p, id.Group)
	}
	report, err := feature.Search(r, func(ctx context.Context) (api.BudgetReport, error) { return a.Objectives.Report(ctx, q) })
	if errors.Is(err, ErrUnknown) {
		return api.BudgetReport{}, httpkit.Fail(http.StatusNotFound, "group %q has no objective %q; `binnacle objectives` lists all", id.Group, id.Name)
	} else if err != nil {
		return api.BudgetReport{}, err
	}
	return report, nil
}
