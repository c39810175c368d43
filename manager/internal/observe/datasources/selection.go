package datasources

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Other views name gateways by their group or their service. Spans have that only for some of them.

// selectingGateways lets a search for traces name a group, or the service of some nodes.
func (a API) selectingGateways(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/traces" {
			next.ServeHTTP(w, r)
			return
		}
		var d services.Directory
		if feature.Caller(r.Context()).Role >= access.Viewer { // A single right does not include the names of services.
			d = feature.Services(r)
		}
		isSender := func(name string) bool {
			senders, err := a.TraceStore.Services(r.Context())
			return err != nil || slices.Contains(senders, name)
		}
		if query := r.URL.Query(); translate(query, d, isSender) {
			r = r.Clone(r.Context())
			r.URL.RawQuery = query.Encode()
		}
		next.ServeHTTP(w, r)
	})
}

// translate replaces the names in a query by what the spans of those gateways have. It reports whether it has found any.
func translate(query url.Values, d services.Directory, isSender func(service string) bool) bool {
	service := query.Get(filter.Service)
	isOfNodes := slices.ContainsFunc(d, func(m services.Member) bool { return m.HasNodes && m.Service == service })
	if isOfNodes && !isSender(service) {
		query.Del(filter.Service)
		query.Set(filter.Group, cmp.Or(query.Get(filter.Group), service))
	}
	name := query.Get(filter.Group)
	if name == "" {
		return false
	}
	query.Del(filter.Group)
	members := d.Of(filter.ParseGroup(name))
	if len(members) == 0 || members[0].HasNodes {
		query.Add("tag", binnacle.AttrGroup+":"+name)
		return true
	}
	query.Set(filter.Service, cmp.Or(query.Get(filter.Service), d.SelectingName(members[0])))
	if !query.Has(filter.Environment) {
		for _, m := range members {
			query.Add(filter.Environment, cmp.Or(m.Environment, services.NoEnvironment))
		}
	}
	return true
}
