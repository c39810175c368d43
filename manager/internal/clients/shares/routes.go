package shares

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the shares of rate limits.
type API struct {
	Shares *Service
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "shares", Routes: []feature.Route{{
		Pattern: "GET /v1/groups/{group}/shares", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "getShares", Tag: "traffic", Summary: "Get each node's share of the group's rate limits", Command: "shares",
		Handler: feature.OK(a.getShares),
	}}}
}

func (a API) getShares(r *http.Request) (api.GroupShares, error) {
	group, err := feature.PathGroup(r)
	if err != nil {
		return api.GroupShares{}, err
	}
	return a.Shares.List(r.Context(), group), nil
}
