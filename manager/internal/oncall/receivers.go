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

// story is notify.Options.Story.
func (s *Service) story(a api.Alert, id string, admits func(binnacle.Group) bool) alerting.Story {
	in, isKnown := s.Silences.Incident(a, id)
	if !isKnown {
		in = api.Incident{}
	}
	story := s.Incidents.Story(a, in, admits)
	story.IsCovered = story.IsCovered || s.fixed.Covers(a)
	if alerting.IncidentOf(a) != "" {
		story.Incident = s.Silences.MarkHeld(story.Incident)
		story.HasOwnSummary = s.Rules.HasOwnSummary(a.Name())
	}
	return story
}

// review is notify.Options.Review.
func (s *Service) review(a api.Alert, isOpen bool) (api.Incident, bool) {
	if account, isReviewed := s.fixed.Review(a, isOpen); isReviewed {
		return account, true
	}
	if account, isReviewed := s.deploys.Review(a, isOpen); isReviewed {
		return account, true
	}
	return api.Incident{}, isOpen && s.continues(a)
}

// continues reports whether the trouble of an alert may go on, although that alert has ended.
func (s *Service) continues(a api.Alert) bool {
	if alerting.IncidentOf(a) != "" {
		return false
	}
	if a.Labels["trouble"] == lateCountsTrouble && s.Incidents.IsUnreported(binnacle.Group(a.Labels[binnacle.LabelGroup])) {
		return true
	}
	// The alert of a worse step fires only when it has waited out its "for".
	return slices.ContainsFunc(s.Rules.Pending(), func(next api.Alert) bool {
		return maps.Equal(alerting.TopicOf(next), alerting.TopicOf(a)) && !alerting.Worse(a.Severity(), next.Severity())
	})
}
