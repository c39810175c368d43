package oncall

import (
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file answers what the receivers ask about an alert.

// lateCountsTrouble is the label "trouble" of the alerts about counts that do not arrive.
const lateCountsTrouble = "counts/late"

// incidentOf is notify.Options.Incident.
func (s *Service) incidentOf(a api.Alert, id string) (api.Incident, bool) {
	in, ok := s.Silences.Incident(a, id)
	cause := s.Incidents.CauseOf(a)
	if cause != "" && id == "" { // The history may not have the alert yet.
		in.Kind = api.IncidentAlert
		in.Cause = cause
		return in, true
	}
	return in, ok
}

// review is notify.Options.Review.
func (s *Service) review(a api.Alert, isOpen bool) (api.Incident, bool) {
	account, isReviewed := s.fixed.Review(a, isOpen)
	if isReviewed {
		return account, true
	}
	return s.deploys.Review(a, isOpen)
}

// continues is notify.Options.Continues.
func (s *Service) continues(a api.Alert) bool {
	if alerting.IncidentOf(a) != "" {
		return s.Incidents.MayReturn(a)
	}
	if a.Labels["trouble"] == lateCountsTrouble && s.Incidents.IsUnreported(binnacle.Group(a.Labels[binnacle.LabelGroup])) {
		return true
	}
	// The alert of a worse step fires only when it has waited out its "for".
	return slices.ContainsFunc(s.Rules.Pending(), func(next api.Alert) bool {
		return maps.Equal(alerting.TopicOf(next), alerting.TopicOf(a)) && !alerting.Worse(a.Severity(), next.Severity())
	})
}
