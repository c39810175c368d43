// Package license lets operators read and install the license, and simulate its end. Package
// licensing checks it and issues the leases.
package license

import (
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/fleet/nodes"
)

// API serves the license.
type API struct {
	Keeper  *licensing.Keeper
	Nodes   nodes.View
	Traffic tally.Metrics // may be nil
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	refused := &limited{API: a}
	return feature.Feature{Name: "license", Run: refused.run, Attention: refused.attention, Routes: []feature.Route{{
		Pattern: "GET /v1/license", Role: access.Viewer,
		ID: "getLicense", Tag: "license", Summary: "Get the state, seats and expiry of the license", Command: "license",
		Handler: feature.OK(a.getLicense),
	}, {
		Pattern: "GET /v1/license/simulate", Role: access.Operator, Scope: feature.WholeCluster,
		ID: "simulateLicense", Tag: "license", Summary: "Show what an expired license or a manager outage would do", Command: "license simulate",
		Details: "Give exactly one of the parameters.",
		Params: []spec.Param{
			spec.Query("expire_in", spec.Text, "The license expires after this duration, such as 0s or 144h."),
			spec.Query("manager_gone", spec.Text, "No manager is reachable for this duration."),
		},
		Handler: feature.OK(a.simulateLicense),
	}, {
		Pattern: "PUT /v1/license", Role: access.Admin, Versioned: true,
		ID: "installLicense", Tag: "license", Summary: "Install a license", Command: "license install FILE",
		Handler: feature.OKWith(a.installLicense),
	}}}
}

func (a API) getLicense(*http.Request) (api.License, error) {
	return a.license(), nil
}

// simulateLicense says what would happen to each node, and changes nothing.
func (a API) simulateLicense(r *http.Request) (api.Simulation, error) {
	s, err := scenario(r.URL.Query())
	if err != nil {
		return api.Simulation{}, err
	}
	now := time.Now()
	return a.Keeper.Simulate(s, a.Nodes.All(now, feature.ShortWindow), now), nil
}

func (a API) installLicense(r *http.Request, body feature.Body[api.InstallLicense]) (api.License, error) {
	in, err := body.Read()
	if err != nil {
		return api.License{}, err
	}
	if err := feature.Claim(r.Context(), "the license", func() string { return a.license().Version }); err != nil {
		return api.License{}, err
	}
	before := a.license()
	if err := a.Keeper.Install(r.Context(), in.License, feature.Caller(r.Context()).Name); err != nil {
		return api.License{}, err
	}
	after := a.license()
	feature.Changed(r.Context(), "license", before.ID, after.ID)
	feature.Changed(r.Context(), "plan", before.Plan, after.Plan)
	if !after.RenewalBegins.IsZero() {
		feature.Changed(r.Context(), "renewal_begins", "", after.RenewalBegins.UTC().Format(time.RFC3339))
	}
	return after, nil
}

// license answers GET /v1/license.
func (a API) license() api.License {
	l := a.Keeper.License()
	l.Version = etag.Of(l.ID, l.NotBefore, l.RenewalBegins)
	l.Leases = map[string]int{}
	for _, n := range a.Nodes.All(time.Now(), feature.ShortWindow) {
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

// scenario reads ?expire_in= or ?manager_gone=.
func scenario(q url.Values) (licensing.Scenario, error) {
	var s licensing.Scenario
	for _, p := range []struct {
		name string
		into **time.Duration
	}{{"expire_in", &s.ExpireIn}, {"manager_gone", &s.ManagerGone}} {
		if !q.Has(p.name) {
			continue
		}
		d, err := timerange.ParseDuration(q.Get(p.name))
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
