package requests

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/harmfilter"
)

// This file selects the requests that an incident has counted. No one filter can: its episodes have their own times
// and endpoints, and each endpoint is slow from another duration on.

// Incidents says which requests an incident has counted.
type Incidents interface {
	// Select takes the values of api.RequestQuery. It reports false if there is no such incident.
	Select(id string, kind api.HarmKind, episode int) (harmfilter.Selected, bool)
}

// selectedBy returns the count that a query names, or nil if it names no incident.
func (a API) selectedBy(r *http.Request, q api.RequestQuery) (*harmfilter.Selected, error) {
	p := feature.Caller(r.Context())
	switch {
	case q.Incident == "" && (q.Harm != "" || q.Episode != 0):
		return nil, httpkit.Fail(http.StatusBadRequest, "harm and episode need an incident")
	case q.Incident == "":
		return nil, nil
	case q.Harm != "" && (!q.Harm.IsKnown() || !harmfilter.IsTraced(q.Harm)):
		return nil, httpkit.Fail(http.StatusBadRequest, "harm=%.40q: want failed, incomplete, unanswered, rejected, client_error, redirected or slow", q.Harm)
	case p.Role < access.Viewer:
		return nil, httpkit.Fail(http.StatusForbidden, "a search by incident needs the role viewer")
	}
	var selected harmfilter.Selected
	var exists bool
	if a.Incidents != nil {
		selected, exists = a.Incidents.Select(q.Incident, q.Harm, q.Episode)
	}
	if !exists {
		return nil, httpkit.Fail(http.StatusNotFound, "there is no incident %.40q; `binnacle incidents` lists their ids", q.Incident)
	}
	for i := range selected.Any {
		if !feature.SeesConsumers(p) { // The spans that this caller reads have no names.
			selected.Any[i].Consumers = ""
		}
	}
	return &selected, nil
}

// findAmong is find for the requests that also meet one of some selections.
func (f *finder) findAmong(ctx context.Context, selected *harmfilter.Selected) error {
	for _, s := range selected.Any {
		q := s.Query()
		q.Filters += "&" + s.Consumers
		q.TraceID, q.Limit = f.TraceID, f.Limit
		q.Since = timerange.Later(f.Since, selected.Since)
		q.Until = timerange.EarlierSet(f.Until, s.Until)
		part, err := newFinder(f.store, q, f.declared)
		if err != nil {
			return fmt.Errorf("read the selection of an incident: %w", err)
		}
		part.found = f.found
		part.also = func(r request) bool {
			end := r.Time.Add(time.Duration(r.Duration * float64(time.Second)))
			return f.matches(r) && end.After(s.Since) && !end.After(cmp.Or(s.Until, end))
		}
		if err := part.find(ctx); err != nil {
			return err
		}
		f.found = part.found
	}
	return nil
}
