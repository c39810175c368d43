package fixedrules

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// KrakenD responds with 500 if a backend does with a 4xx, unless the file says otherwise. That is a flaw of the
// setup and no outage, for as long as the endpoint also serves requests and the share does not rise.

// adviceEvery is how often usual 4xx are looked at. They have stopped after adviceFor without a converted response.
const adviceEvery, adviceFor = time.Minute, 24 * time.Hour

// adviceOnConverted names the setting.
const adviceOnConverted = `To pass that status on, set "return_error_code": true in the backend's "backend/http"`

// A count selects some of an endpoint's requests.
type count = func(api.IncidentEndpoint, *failures.Counts) float64

func failedOf(_ api.IncidentEndpoint, c *failures.Counts) float64 { return c.Failed }

func servedOf(_ api.IncidentEndpoint, c *failures.Counts) float64 { return c.Served }

func convertedOf(_ api.IncidentEndpoint, c *failures.Counts) float64 { return c.Converted }

// convertedShare leaves out the requests that have failed in other ways, so an outage does not change it.
func convertedShare(c *failures.Counts) harm.Ratio {
	return harm.Ratio{Requests: c.Served + c.Converted, Harmed: c.Converted}
}

// unusualEndpoints returns those whose converted responses are not usual, with the share that would be.
func (l *look) unusualEndpoints(ctx context.Context, recent failures.Traffic) (map[api.IncidentEndpoint]float64, error) {
	// Fewer requests can all be for deleted records.
	const minRequests = 5

	if l.Backend != "" { // The rule of a backend does not count a 4xx.
		return nil, nil
	}
	unusual := map[api.IncidentEndpoint]float64{}
	var serving []api.IncidentEndpoint
	for e, c := range recent {
		switch {
		case c.Converted == 0:
		case c.Served > 0:
			serving = append(serving, e)
		case c.Converted >= minRequests:
			unusual[e] = 0
		}
	}
	if serving == nil {
		return unusual, nil
	}
	// The rise can have begun before the window of the rule.
	until := l.until().Add(-2 * window)
	earlier, err := l.survey(ctx, serving, until.Add(-24*time.Hour).Truncate(time.Hour), until)
	if err != nil {
		return nil, err
	}
	for _, e := range serving {
		if before := earlier[0][e]; before != nil && hasRisen(convertedShare(before), convertedShare(recent[e])) {
			unusual[e] = convertedShare(before).Share()
		}
	}
	return unusual, nil
}

// hasRisen reports whether a share is clearly higher than before, and by more than chance.
func hasRisen(before, now harm.Ratio) bool {
	// The test repeats all day, so it needs many standard deviations.
	const deviations = 5

	both := before.Plus(now).Share()
	noise := math.Sqrt(both * (1 - both) * (1/before.Requests + 1/now.Requests))
	isClear := now.Share() >= min(2*before.Share(), (1+before.Share())/2)
	return isClear && now.Share()-before.Share() > deviations*noise
}

// failedBeyond counts the failures of an endpoint without its usual converted ones. unusual has the usual share of
// each endpoint at which they have risen.
func failedBeyond(unusual map[api.IncidentEndpoint]float64) count {
	return func(e api.IncidentEndpoint, c *failures.Counts) float64 {
		usual, isUnusual := unusual[e]
		if !isUnusual || c.Converted <= usual*c.Requests {
			return c.Failed - c.Converted
		}
		return c.Failed - usual*c.Served/(1-usual)
	}
}

// advise finds a backend's usual 4xx, if there are some. They outlast their alert, which comes and goes with a share
// near the threshold.
func (l *look) advise(ctx context.Context, recent failures.Traffic) (Finding, error) {
	// The advice is about all 5xx of its endpoints, so at most one such part may have other reasons.
	const otherParts = 4

	f := l.last
	// A share that has risen is no matter for advice, and the failures of a finished outage are none either.
	if l.Backend != "" || l.now.Sub(l.incident.Closed) < window || recent.Sum(nil, convertedOf).Share() < threshold/2 {
		return f, nil
	}
	unusual, err := l.unusualEndpoints(ctx, recent)
	endpoints := slices.DeleteFunc(recent.Worst(threshold/2, convertedOf), func(e api.IncidentEndpoint) bool {
		_, isUnusual := unusual[e]
		hasOtherFailures := recent[e].Failed-recent[e].Converted > recent[e].Converted/otherParts
		return isUnusual || hasOtherFailures || recent[e].Served == 0
	})
	if err != nil || len(endpoints) == 0 {
		return f, err
	}
	if isSteady, err := l.isSteady(ctx, endpoints); err != nil || !isSteady {
		return f, err
	}
	advice, err := l.adviceOn(ctx, endpoints, l.until().Add(-window))
	if err != nil || advice.Harmed == 0 || advice.MayHaveEnded() {
		return f, err
	}
	return advice, nil
}

// isSteady reports whether some endpoints have both served and converted in each half of the window. The remains of an
// outage have not.
func (l *look) isSteady(ctx context.Context, endpoints []api.IncidentEndpoint) (bool, error) {
	halves, err := l.survey(ctx, endpoints, l.until().Add(-window), l.until().Add(-window/2), l.until())
	return !slices.ContainsFunc(halves, func(t failures.Traffic) bool {
		return t.Sum(endpoints, convertedOf).Harmed == 0 || t.Sum(endpoints, servedOf).Harmed == 0
	}), err
}

// adviceOn measures the failures of some endpoints since a time, as usual ones.
func (l *look) adviceOn(ctx context.Context, endpoints []api.IncidentEndpoint, since time.Time) (Finding, error) {
	f := l.anew(failures.Query{Scope: l.scope(endpoints)})
	f.Advice = adviceOnConverted
	err := l.measure(ctx, &f, since, since)
	return f, err
}

// followAdvice notes when a backend's 4xx reaches clients, or when there has been none for long.
func (l *look) followAdvice(ctx context.Context) (Finding, error) {
	// So many 4xx would not all be missing by chance.
	const enoughMissing = 20

	f, until := l.last, l.until()
	endpoints := f.query.Endpoints
	edges := []time.Time{until.Add(-adviceFor).Truncate(time.Hour), until.Add(-lookBack), until}
	steps, err := l.survey(ctx, endpoints, edges...)
	if err != nil {
		return f, err
	}
	if !l.incident.Lasts() { // The manager has restarted.
		for i, t := range slices.Backward(steps) {
			if endpoints := t.Worst(threshold/2, convertedOf); len(endpoints) > 0 {
				return l.adviceOn(ctx, endpoints, edges[i])
			}
		}
		return l.anew(failures.Query{}), nil
	}
	day, lately := steps[0].Sum(endpoints, convertedOf), steps[1].Sum(endpoints, convertedOf)
	isMissing := lately.Requests*f.Share >= enoughMissing || day.Harmed == 0
	if lately.Harmed == 0 && isMissing {
		f.MissingSince, f.Measured = until.Add(-lookBack), l.now
	}
	return f, nil
}
