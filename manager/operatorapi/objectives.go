package operatorapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
)

func (a *API) handleObjectives(w http.ResponseWriter, r *http.Request) error {
	list, err := read(a, r, a.Objectives.List)
	if err != nil {
		return err
	}
	return httpkit.WriteList(w, list)
}

func (a *API) handleBudget(w http.ResponseWriter, r *http.Request) error {
	get, p := r.URL.Query().Get, principal(r.Context())
	id := api.ObjectiveID{Group: cmp.Or(binnacle.Group(get("group")), binnacle.DefaultGroup), Name: cmp.Or(get("name"), api.ServiceObjective)}
	q := objectives.Query{ObjectiveID: id, ByConsumer: seesConsumers(p) || p.Operates(id.Group), Consumer: get("consumer")}
	if q.Consumer != "" && !q.ByConsumer {
		return consumersForbidden(p, id.Group)
	}
	report, err := read(a, r, func(ctx context.Context) (api.BudgetReport, error) { return a.Objectives.Report(ctx, q) })
	if errors.Is(err, objectives.ErrUnknown) {
		return httpkit.Fail(http.StatusNotFound, "group %q has no objective %q; `binnacle objectives` lists all", id.Group, id.Name)
	} else if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, report)
}
