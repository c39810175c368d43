package operatorapi

import (
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// license answers GET /v1/license.
func (a *API) license() api.License {
	l := a.Keeper.License()
	l.Leases = map[string]int{}
	for _, n := range a.nodes(time.Now(), shortWindow) {
		if n.Lease != nil {
			l.Leases[n.Lease.State]++
		}
		if slices.ContainsFunc(n.Conditions, func(c api.Condition) bool { return c.Kind == api.CondOverSeats }) {
			l.OverSeats++
		}
	}
	return l
}

// maxScenario bounds what is played through: a hundred years.
const maxScenario = 100 * 365 * 24 * time.Hour

// scenario reads ?expire_in= or ?manager_gone=, as Go writes durations.
func scenario(q url.Values) (licensing.Scenario, error) {
	var s licensing.Scenario
	for _, p := range []struct {
		name string
		into **time.Duration
	}{{"expire_in", &s.ExpireIn}, {"manager_gone", &s.ManagerGone}} {
		if !q.Has(p.name) {
			continue
		}
		d, err := time.ParseDuration(q.Get(p.name))
		if err != nil || d < 0 || d > maxScenario {
			return s, httpkit.Fail(http.StatusBadRequest, "%s=%.40q: want a non-negative duration such as 0s or 144h", p.name, q.Get(p.name))
		}
		*p.into = &d
	}
	if (s.ExpireIn == nil) == (s.ManagerGone == nil) {
		return s, httpkit.Fail(http.StatusBadRequest, "specify either expire_in or manager_gone")
	}
	return s, nil
}

// showLease completes a node's lease and its conditions. over are the nodes
// over the license's seats.
func showLease(n *api.Node, over map[binnacle.NodeID]time.Time, now time.Time) {
	if n.Lease != nil {
		n.Lease.State = licensing.LeaseState(n.Lease.Issued, n.Lease.Expires, now)
		for _, c := range n.Conditions {
			if c.Kind == api.CondLeaseEnded { // by its own account, which is exact
				n.Lease.State = licensing.LeaseFallen
			}
		}
	}
	if since, ok := over[n.ID]; ok {
		n.Conditions = append(n.Conditions, api.Condition{
			Kind: api.CondOverSeats, Since: since,
			Cause: "it returned when all seats were taken: it keeps its lease until that expires, and gets a new one when a seat is free",
		})
	}
}
