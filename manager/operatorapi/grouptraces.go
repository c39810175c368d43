package operatorapi

import (
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
	"github.com/binnacle-project/binnacle/telemetry/traces/jaegerapi"
)

// scopedTraces passes callers who may read every trace to all. Operators of some groups
// get a filtered view, which is never passed to another manager. They also get it for a
// search by consumer, unless they may see all consumers.
func (a *API) scopedTraces(all http.Handler) http.Handler {
	filtered := jaegerapi.New(jaegerapi.Options{Store: grouptraces.Store{All: a.TraceStore}, Log: a.Log})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := principal(r.Context())
		ownConsumers := !seesConsumers(p) && len(p.Groups()) > 0 && strings.Contains(r.URL.RawQuery, usage.Attribute)
		if p.May(access.Operator, access.RightTracesRead) && !ownConsumers {
			if !seesConsumers(p) {
				r = withoutConsumers(r)
			}
			all.ServeHTTP(w, r)
		} else {
			filtered.ServeHTTP(w, r.WithContext(grouptraces.WithGroups(r.Context(), p.Groups())))
		}
	})
}
