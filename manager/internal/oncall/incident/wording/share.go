package wording

import (
	"fmt"
	"math"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// A higher share could be rounded to 100 %.
	nearlyAllWording = 0.95
	// Lower shares are told to one percent, and higher ones to percentStep.
	finePercents = 0.075
	percentStep  = 5
)

// leastQuantity is quantity for a share that is a lower bound, so it rounds down.
func leastQuantity(share float64) string {
	percent := int(100 * share)
	if share >= nearlyAllWording || percent == 0 {
		return quantity(share)
	}
	if share >= finePercents {
		percent -= percent % percentStep
	}
	return fmt.Sprintf("At least %d %% of requests", percent)
}

// quantity rounds a share of requests, so that the sentence does not flicker.
func quantity(share float64) string {
	switch {
	case share >= harm.AllShare:
		return "All requests"
	case share >= nearlyAllWording:
		return "Nearly all requests"
	}
	if share < finePercents {
		return fmt.Sprintf("About %.0f %% of requests", max(1, math.Round(share*100)))
	}
	return fmt.Sprintf("About %.0f %% of requests", percentStep*math.Round(share*(100/percentStep)))
}

// Measured returns the subject of a sentence about some counted harm in some groups. consumers counts those to which
// it is confined, and is 0 for all.
func (n Names) Measured(m *failures.Result, kind api.HarmKind, consumers int, groups []binnacle.Group) string {
	// A percentage of fewer requests would claim more than they show.
	const fewRequests = 100

	share := quantity(m.Share)
	switch {
	case kind == api.HarmSlow && m.Share >= harm.Majority:
		share = "Requests"
	case m.Share >= harm.AllShare:
	case m.Part.Requests < fewRequests:
		share = fmt.Sprintf("%.0f of %.0f requests", m.Part.Harmed, m.Part.Requests)
	case m.IsLowerBound:
		share = leastQuantity(m.Share)
	}
	if m.IsOfAdmitted {
		share = strings.Replace(share, "requests", "admitted requests", 1)
	}
	return share + " " + n.ofTo(consumers, subjectsOf(m.Endpoints), groups)
}

// subjectsOf leaves out the requests that have no route.
func subjectsOf(endpoints []api.IncidentEndpoint) (list []harm.Subject) {
	for _, e := range endpoints {
		if e.Route != "" {
			list = append(list, harm.Subject{Group: e.Group, Method: e.Method, Route: e.Route})
		}
	}
	return list
}

// Estimated returns a subject for a share that the store has not confirmed.
func Estimated(subject string) string {
	for _, certain := range []string{"All requests", "Nearly all requests"} {
		if rest, isCertain := strings.CutPrefix(subject, certain); isCertain {
			return "About 100 % of requests" + rest
		}
	}
	return subject
}
