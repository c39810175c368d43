package deploys

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// Feature declares the route, the loop and the lines of the status.
func (w *Watcher) Feature() feature.Feature {
	return feature.Feature{Name: "deploys", Run: w.Run, Attention: w.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/deploys", Role: access.Viewer, AtLeader: feature.Always,
		ID: "listDeploys", Tag: "events", Summary: "List the deploys of unmanaged gateways with their verdicts", Command: "deploys",
		Details: "The newest is first. The range selects those that have started or were renewed within it.",
		Params:  []spec.Param{feature.SinceParam, feature.UntilParam},
		Handler: feature.List(w.listDeploys),
	}}}
}

func (w *Watcher) listDeploys(r *http.Request) ([]api.Deploy, error) {
	since, until, err := feature.Bounds(r)
	if err != nil {
		return nil, err
	}
	return w.List(r.Context(), since, until)
}
