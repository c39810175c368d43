package operatorapi

import (
	"context"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Incidents finds incidents in the traffic and keeps the history of all.
type Incidents interface {
	// Current returns the incidents of the traffic that last or have just ended.
	Current() []api.Incident
	// List returns the incidents that overlap a range of time, whose ends may be zero.
	List(ctx context.Context, since, until time.Time) ([]api.Incident, error)
}

func (a *API) currentIncidents() []api.Incident {
	if a.Incidents == nil {
		return nil
	}
	return a.Incidents.Current()
}

func (a *API) handleIncidents(w http.ResponseWriter, r *http.Request) error {
	since, until, err := boundsOf(r)
	if err != nil {
		return err
	}
	var list []api.Incident
	if a.Incidents != nil {
		if list, err = a.Incidents.List(r.Context(), since, until); err != nil {
			return err
		}
	}
	return httpkit.WriteList(w, list)
}
