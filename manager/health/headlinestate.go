package health

import (
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/results"
)

// state judges a service by its troubles, and then by its last minute. That is nil if it is not known.
func (s *service) state(minute *api.LastMinute) api.ServiceState {
	switch {
	case s.worst.Incident != nil:
		return api.ServiceIncident
	case s.worst.Key == badDeployKey:
		return api.ServiceBadDeploy
	case s.worst.Severity != "":
		return api.ServiceTroubled
	case s.isSilent():
		return api.ServiceSilent
	case minute == nil:
		return api.ServiceUnknown
	}
	row := &minute.Traffic
	failed := results.Count(row.Reasons, reason.Failed)
	hasFailures := float64(failed) >= healthyShare*float64(row.Requests)
	switch {
	case row.Requests == 0 && s.seen.AwaitsCounts != nil && s.seen.AwaitsCounts(s.group, minute.Until):
		return api.ServiceWaiting
	case row.Requests == 0:
		return api.ServiceIdle
	case hasFailures && s.hadIncidentAfter(minute.Until.Add(-time.Minute)):
		return api.ServiceRecovering
	case hasFailures:
		return api.ServiceFailures
	case refusedShare(row) >= notableShare:
		return api.ServiceRefusals
	}
	return api.ServiceHealthy
}

// hadIncidentAfter reports whether an incident of the service has ended with a recovery after some time.
func (s *service) hadIncidentAfter(t time.Time) bool {
	return slices.ContainsFunc(s.seen.Incidents, func(in api.Incident) bool {
		hasRecovered := in.Until.After(t) && in.Ending == "" && in.UsualSince.IsZero()
		return hasRecovered && in.Kind == api.IncidentFailing && slices.Contains(in.Groups, s.group)
	})
}

func (s *service) stateLink() string {
	if in := s.worst.Incident; in != nil && in.ID != "" {
		return "/incidents/" + url.PathEscape(in.ID)
	}
	return s.worst.Link
}

func (s *service) isSilent() bool {
	count := countServing(s.gateways, s.seen.Now)
	return count.serving+count.unmanaged+count.drained == 0
}

// predatesManager reports whether all its gateways fell silent before the manager started.
func (s *service) predatesManager() bool {
	isHeard := func(n api.Node) bool { return !s.seen.predatesManager(&n) }
	return len(s.gateways) > 0 && !slices.ContainsFunc(s.gateways, isHeard)
}

// minuteOf returns the service's part of the traffic by group. It returns nil if that is not known.
func (s *service) minuteOf(list *api.TrafficList) *api.LastMinute {
	if list == nil || s.isLate || s.isSilent() || s.seen.StoresNothing {
		return nil
	}
	minute := &api.LastMinute{Until: list.Until, Partial: !list.DataSince.IsZero() || s.lacksCounts(list)}
	if i := slices.IndexFunc(list.Rows, func(r api.TrafficRow) bool { return r.Group == s.group }); i >= 0 {
		minute.Traffic = list.Rows[i]
	}
	return minute
}

// lacksCounts reports whether some requests of the service may be missing. The gap of another service is none of its own.
func (s *service) lacksCounts(list *api.TrafficList) bool {
	isOwn := func(g api.UsageGap) bool { return g.Concerns(s.group) }
	return !list.ReportedUntil.IsZero() || list.MoreGaps > 0 || slices.ContainsFunc(list.Gaps, isOwn)
}
