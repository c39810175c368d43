package quotas

import (
	"net/http"
	"strconv"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the quotas of consumers.
type API struct {
	Quotas *Desk
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "quotas", Routes: []feature.Route{{
		Pattern: "GET /v1/groups/{group}/quotas", Role: access.Operator, Right: access.RightConsumersRead, Scope: feature.OfGroup, Target: feature.Group,
		AtLeader: feature.Always, // nodes wait there for orders
		ID:       "getQuotas", Tag: "credentials", Summary: "Get what a consumer has left of its quotas", Command: "quota show CONSUMER",
		Params: []spec.Param{
			spec.Query("consumer", spec.Text, "A consumer, or the header value, parameter or address that a tier counts by. It is required."),
			spec.Query("quota", spec.Text, "The name of one quota."),
		},
		Handler: feature.OK(a.getQuotas), Errors: []int{404, 409, 502, 504},
	}, {
		Pattern: "POST /v1/groups/{group}/quotas/reset", Role: access.Operator, Scope: feature.OfGroup, Target: feature.Group,
		ID: "resetQuotas", Tag: "credentials", Summary: "Give a consumer its whole quotas back", Command: "quota reset CONSUMER",
		Handler: feature.OKWith(a.resetQuotas), Errors: []int{404, 409, 502, 504},
	}}}
}

// maxQuotaFilter bounds the names in an order, in bytes.
const maxQuotaFilter = 1024

func (a API) getQuotas(r *http.Request) (api.Quotas, error) {
	q := r.URL.Query()
	return a.orderQuotas(r, api.QuotaOrder{QuotaFilter: api.QuotaFilter{Consumer: q.Get("consumer"), Quota: q.Get("quota")}})
}

func (a API) resetQuotas(r *http.Request, body feature.Body[api.QuotaFilter]) (api.Quotas, error) {
	f, err := body.Read()
	if err != nil {
		return api.Quotas{}, err
	}
	return a.orderQuotas(r, api.QuotaOrder{QuotaFilter: f, Reset: true})
}

func (a API) orderQuotas(r *http.Request, o api.QuotaOrder) (api.Quotas, error) {
	group, err := feature.PathGroup(r)
	if err != nil {
		return api.Quotas{}, err
	}
	if o.Consumer == "" || len(o.Consumer)+len(o.Quota) > maxQuotaFilter {
		return api.Quotas{}, httpkit.Fail(http.StatusBadRequest, "consumer: want a name of 1 to %d bytes", maxQuotaFilter)
	}
	result, err := a.Quotas.Ask(r.Context(), group, o)
	if o.Reset { // also after an error, because the node may have done it
		feature.Changed(r.Context(), "consumer", "", o.Consumer)
		before := map[string]int64{}
		for _, item := range result.Items {
			before[item.Quota+", "+item.Tier+", "+item.Unit] += item.Forgiven
		}
		for window, used := range before {
			feature.Changed(r.Context(), window, strconv.FormatInt(used, 10), "0")
		}
	}
	switch {
	case err != nil:
		return api.Quotas{}, err
	case result.Unknown:
		return api.Quotas{}, httpkit.Fail(http.StatusNotFound, "revision %d on node %s charges no quota of this name; see quota_name in its governance/quota", result.Revision, result.Node)
	case result.Error != "":
		return api.Quotas{}, httpkit.Fail(http.StatusBadGateway, "node %s: %.512s", result.Node, result.Error)
	}
	result.Items = append([]api.QuotaWindow{}, result.Items...)
	return result.Quotas, nil
}
