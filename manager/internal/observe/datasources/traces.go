package datasources

import (
	"net/http"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
)

// paramNoConsumers hides the consumers in traces. Unlike a caller's rights, it is passed on to
// other managers.
const paramNoConsumers = "no_consumers"

// scopedTraces passes callers who may read every trace to all. Operators of some groups
// get a filtered view, which is never passed to another manager. They also get it for a
// search by consumer, unless they may see all consumers.
func (a API) scopedTraces(all http.Handler) http.Handler {
	filtered := jaegerapi.New(jaegerapi.Options{Store: grouptraces.Store{All: a.TraceStore}, Log: a.Log})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := feature.Caller(r.Context())
		ownConsumers := !feature.SeesConsumers(p) && len(p.Groups()) > 0 && strings.Contains(r.URL.RawQuery, usage.Attribute)
		if p.May(access.Operator, access.RightTracesRead) && !ownConsumers {
			if !feature.SeesConsumers(p) {
				r = withoutConsumers(r)
			}
			all.ServeHTTP(w, r)
		} else {
			filtered.ServeHTTP(w, r.WithContext(grouptraces.WithGroups(r.Context(), p.Groups())))
		}
	})
}

// hidingConsumers makes the trace API obey paramNoConsumers.
func hidingConsumers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has(paramNoConsumers) {
			r = r.WithContext(consumers.WithoutNames(r.Context()))
		}
		next.ServeHTTP(w, r)
	})
}

// withoutConsumers returns r with paramNoConsumers.
func withoutConsumers(r *http.Request) *http.Request {
	r = r.Clone(consumers.WithoutNames(r.Context()))
	query := r.URL.Query() // which drops what would keep the parameter from being read
	query.Set(paramNoConsumers, "")
	r.URL.RawQuery = query.Encode()
	return r
}
