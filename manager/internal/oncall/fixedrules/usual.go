package fixedrules

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// KrakenD responds with 500 if a backend does with a 4xx, unless the file says otherwise. That is a flaw of the
// setup and no outage, for as long as the endpoint also serves requests and the share does not rise.

// adviceOnConverted names the setting.
const adviceOnConverted = `To pass that status on, set "return_error_code": true in the backend's "backend/http"`

// unusualEndpoints returns those whose converted responses are not usual, with the share that would be.
func (v *review) unusualEndpoints(ctx context.Context, recent traffic) (map[api.IncidentEndpoint]float64, error) {
	// Fewer requests can all be for deleted records.
	const minRequests = 5

	unusual := map[api.IncidentEndpoint]float64{}
	var serving []api.IncidentEndpoint
	for e, c := range recent {
		switch {
		case c.converted == 0:
		case c.served > 0:
			serving = append(serving, e)
		case c.converted >= minRequests:
			unusual[e] = 0
		}
	}
	if serving == nil {
		return unusual, nil
	}
	// The rise can have begun before the window of the rule.
	until := v.until().Add(-2 * window)
	earlier, err := source{subject: v.subject, endpoints: serving}.read(ctx, v.Traffic, until.Add(-24*time.Hour).Truncate(time.Hour), until)
	if err != nil {
		return nil, err
	}
	for _, e := range serving {
		before := earlier[0][e]
		if before == nil {
			continue
		}
		usual := before.convertedShare()
		if hasRisen(usual, recent[e].convertedShare()) {
			unusual[e] = usual.share()
		}
	}
	return unusual, nil
}

// hasRisen reports whether a share is clearly higher than before, and by more than chance.
func hasRisen(before, now ratio) bool {
	// The test repeats all day, so it needs many standard deviations.
	const deviations = 5

	both := ratio{before.requests + now.requests, before.harmed + now.harmed}.share()
	noise := math.Sqrt(both * (1 - both) * (1/before.requests + 1/now.requests))
	isClear := now.share() >= min(2*before.share(), (1+before.share())/2)
	return isClear && now.share()-before.share() > deviations*noise
}

// failed returns the function that counts the errors of an endpoint without its usual converted ones. unusual has
// the usual share of each endpoint at which they have risen.
func failed(unusual map[api.IncidentEndpoint]float64) func(api.IncidentEndpoint, *counts) float64 {
	return func(e api.IncidentEndpoint, c *counts) float64 {
		usual, isUnusual := unusual[e]
		if !isUnusual || c.converted <= usual*c.requests {
			return c.errors - c.converted
		}
		return c.errors - usual*c.served/(1-usual)
	}
}

// isSteady reports whether the endpoints of an account have both served and converted in each half of the window.
// The remains of an outage have not.
func (v *review) isSteady(ctx context.Context, s source) (bool, error) {
	halves, err := s.read(ctx, v.Traffic, v.until().Add(-window), v.until().Add(-window/2), v.until())
	return !slices.ContainsFunc(halves, func(t traffic) bool {
		return t.sum(s.endpoints, convertedOf).harmed == 0 || t.sum(s.endpoints, servedOf).harmed == 0
	}), err
}

func servedOf(_ api.IncidentEndpoint, c *counts) float64 { return c.served }

func convertedOf(_ api.IncidentEndpoint, c *counts) float64 { return c.converted }
