package episodes

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// countConsumers adds the consumers to the figures of an episode. It takes away the requests of a flooder, and those of
// the consumers to which the episode is not confined. It adds no request.
func (e *episode) countConsumers(got *figures, c *Counted) {
	rows, isRead := c.Consumers[e.id]
	isConfined := e.consumers() > 0
	if !isRead && isConfined {
		got.sum, got.lost = harm.Sum{}, 0
	}
	if !isRead {
		return
	}
	got.sum.Consumers = map[string]float64{}
	var own harm.Ratio
	var flood float64
	for i := range rows {
		row := &rows[i]
		at := api.IncidentEndpoint{Group: c.Group, Method: row.Method, Route: row.Route}
		if got.atEndpoints[at] == 0 || (isConfined && !slices.Contains(e.lockedOut, row.Consumer)) {
			continue
		}
		r := e.harmOf(at, row)
		own = own.Plus(r)
		switch {
		case row.Consumer == "" || r.Harmed == 0:
		case row.Consumer == e.Flooder:
			flood += r.Harmed
		default:
			got.sum.Consumers[row.Consumer] += r.Harmed
		}
	}
	kind := e.kind()
	if isConfined {
		own.Harmed = min(own.Harmed, got.sum.Kinds[kind])
		got.sum.Kinds = map[api.HarmKind]float64{kind: own.Harmed}
		got.Part, got.Share = own, own.Share()
		got.Endpoints = worstFirst(got.atEndpoints)
		got.Endpoints = slices.DeleteFunc(got.Endpoints, func(at api.IncidentEndpoint) bool { return !e.endpoints.has(at) })
	}
	got.sum.Kinds[kind] = max(0, got.sum.Kinds[kind]-flood)
}

// harmOf returns the requests of a consumer at an endpoint, and those with the harm of an episode.
func (e *episode) harmOf(at api.IncidentEndpoint, row *tally.UsageRow) (r harm.Ratio) {
	var served float64
	for _, result := range row.Results {
		cell := failures.Cell{Kind: harm.KindOf(result.Status, result.Reason)}
		cell.Status, cell.Reason = result.Status, result.Reason
		if result.Reason == "" {
			cell.Kind = api.HarmRedirected
		}
		n := float64(result.N)
		r.Requests += n
		switch {
		case result.Reason == "" && !tally.IsRedirect(result.Status):
			served += n
		case e.fit(at, cell) != 0:
			r.Harmed += n
		}
	}
	if e.fit(at, failures.Cell{Kind: api.HarmSlow}) != 0 {
		r.Harmed += min(served, float64(row.Above(e.limitAt(at))))
	}
	return r
}
