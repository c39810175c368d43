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

// Measured returns the subject of a sentence about some failures in some groups.
func (n Names) Measured(m *failures.Result, groups []binnacle.Group) string {
	share := quantity(m.Share)
	if m.IsLowerBound {
		share = leastQuantity(m.Share)
	}
	if m.IsOfAdmitted {
		share = strings.Replace(share, "requests", "admitted requests", 1)
	}
	return share + " " + n.to(subjectsOf(m.Endpoints), groups)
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
func Estimated(subject string, share float64) string {
	if share >= nearlyAllWording {
		return withQuantity(subject, "About 100 % of requests")
	}
	return withQuantity(subject, quantity(share))
}

// WithShare returns a subject with another share.
func WithShare(subject string, share float64, isLowerBound bool) string {
	if isLowerBound {
		return withQuantity(subject, leastQuantity(share))
	}
	return withQuantity(subject, quantity(share))
}

func withQuantity(subject, quantity string) string {
	_, target, hasQuantity := strings.Cut(subject, " requests ")
	if !hasQuantity {
		return subject
	}
	return quantity + " " + target
}
