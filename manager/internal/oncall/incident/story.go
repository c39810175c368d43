package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Story completes what a receiver learns of an alert, given its incident. That may be zero. The receiver hears of the
// groups that a function admits.
func (w *Watcher) Story(a api.Alert, of api.Incident, admits func(binnacle.Group) bool) alerting.Story {
	s := alerting.Story{Incident: of}
	if alerting.IncidentOf(a) == "" {
		s.IsCovered = w.coversRollout(a) || w.coversNodes(a) || (a.Redundant && alerting.IsCovered(a, w.Current()))
		if cause := w.causeOf(a); cause != "" && of.Until.IsZero() { // The history may not have the alert yet.
			s.Kind, s.Cause = api.IncidentAlert, cause
		}
		return s
	}
	s.Incident = w.partOf(of, slices.DeleteFunc(slices.Clone(of.Groups), func(g binnacle.Group) bool { return !admits(g) }))
	s.IsShared = len(of.Groups) > 1
	in := w.withKey(alerting.Key(a))
	if in == nil || in.IsPast {
		return s
	}
	s.IsHeld, s.CalmSince = in.IsHeld, in.CalmSince
	// The alert follows its incident only with the next evaluation, so a warning would be repeated in a moment.
	isOvertaken := a.Severity() == api.Warning && (in.IsImminent || (in.Severity == api.Critical && !in.IsUnreported() && !in.IsLowered()))
	s.IsCovered = in.Until.IsZero() && (in.IsUnconfirmed || isOvertaken)
	if len(in.Causes) > 0 {
		// A stock gateway often exports only this often.
		const lately = harm.BlockLength + harm.ReportDelay

		groups := w.detector.GroupsWith(in.Causes[0].Symptom, time.Now().Add(-lately))
		s.Companions = slices.DeleteFunc(groups, func(g binnacle.Group) bool { return g == in.Group })
	}
	return s
}

// withKey returns an incident that lasts or has just ended, or nil.
func (w *Watcher) withKey(key string) *episodes.Incident {
	all := w.state.Load().Incidents
	if i := slices.IndexFunc(all, func(in *episodes.Incident) bool { return in.Key == key }); i >= 0 {
		return all[i]
	}
	return nil
}

// partOf returns what an incident says of some groups. Only one of silent gateways can have other groups too.
func (w *Watcher) partOf(in api.Incident, groups []binnacle.Group) api.Incident {
	if len(in.Groups) <= 1 || len(groups) == len(in.Groups) {
		return in
	}
	for r := range w.records(in.Since, time.Time{}) {
		if r.Key == in.Key && r.ID == in.ID {
			part := w.show(episodes.PartOf(*r, groups, w.groupNames()))
			part.Acknowledged = in.Acknowledged
			return part
		}
	}
	return in
}

// Harmed returns all endpoints and backends of an incident that lasts or has just ended, of which it lists only the
// worst; see episodes.Incident.Harmed.
func (w *Watcher) Harmed(key string) ([]api.IncidentEndpoint, []binnacle.BackendID) {
	if in := w.withKey(key); in != nil {
		return in.Harmed()
	}
	return nil, nil
}
