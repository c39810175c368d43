package wording

import (
	"fmt"
	"math"
	"strings"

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
	// A reader can weigh fewer requests than fewRequests, and fewer than leastRequests have no share.
	fewRequests, leastRequests = 100, 20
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
	return fmt.Sprintf("at least %d %% of requests", percent)
}

// quantity rounds a share of requests, so that the sentence does not flicker.
func quantity(share float64) string {
	switch {
	case share >= harm.AllShare:
		return "all requests"
	case share >= nearlyAllWording:
		return "nearly all requests"
	}
	if percentOf(share) == 50 {
		return "half of requests"
	}
	return fmt.Sprintf("about %.0f %% of requests", percentOf(share))
}

func percentOf(share float64) float64 {
	if share < finePercents {
		return max(1, math.Round(share*100))
	}
	return percentStep * math.Round(share*(100/percentStep))
}

// UsualShare says how much of some counted harm the minutes before it had. It returns "" if they had too few requests.
// The detector's baseline would not do, because a young one assumes some harm.
func UsualShare(m *failures.Result, kind api.HarmKind) string {
	const leastHarmed = 3 - harm.HalfRequest

	switch before := m.Before; {
	case kind == api.HarmSlow, before.Requests < leastRequests:
		return ""
	case before.Harmed == 0 && before.Requests < fewRequests:
		return "none just before"
	case before.Harmed == 0:
		return "usually none"
	case before.Harmed >= leastHarmed && before.Share() < m.Share:
		return fmt.Sprintf("usually about %.0f %%", percentOf(before.Share()))
	}
	return ""
}

// SetMeasured sets the parts that follow from the counted harm of an incident. consumers counts those to which it is
// confined, and is 0 for all.
//
// The first export of some harm also has the requests before it. So a share that this can have diluted is taken from
// the later exports, and is only a lower bound until there are some.
func (n Names) SetMeasured(w *Parts, in *api.Incident, m *failures.Result, consumers int) {
	n = n.In(in.Groups...)
	share := quantity(m.Share)
	w.Harmed, w.Of = 0, 0
	switch {
	case in.Kind == api.IncidentSlow && m.Share >= harm.Majority:
		share = "requests"
	case m.Share >= harm.AllShare:
	case m.IsLowerBound && m.Inner.Requests >= leastRequests && m.Inner.Share() >= m.Share:
		share = quantity(m.Inner.Share())
	case m.IsLowerBound:
		share = leastQuantity(m.Share)
	case m.Part.Requests < fewRequests:
		w.Harmed, w.Of = uint64(math.Round(m.Part.Harmed)), uint64(math.Round(m.Part.Requests))
	}
	if m.IsOfAdmitted {
		share = strings.Replace(share, "requests", "admitted requests", 1)
	}
	n.locate(w, in, harmed{share, consumers, subjectsOf(m.Endpoints)})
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
