package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// This file keeps a message back while the traffic does not bear out what an incident says.

// recordOf returns the current record of an incident's alert, or nil.
func (w *Watcher) recordOf(a api.Alert) *history.Record {
	records := *w.current.Load()
	i := slices.IndexFunc(records, func(r history.Record) bool { return r.Key == alerting.Key(a) })
	if i < 0 {
		return nil
	}
	return &records[i]
}

// isInDoubt reports whether people should not hear of an incident's alert yet. The end of an incident that only the
// history has as open may have been told, and lost with a full disk. A warning would be repeated in a moment if
// its incident is about to be critical.
func (w *Watcher) isInDoubt(a api.Alert) bool {
	r := w.recordOf(a)
	if r == nil || !r.Until.IsZero() {
		return false
	}
	// The alert follows its incident only with the next evaluation.
	isOvertaken := r.IsImminent || (r.Severity == api.Critical && !r.IsUnreported())
	return r.IsUnconfirmed || (a.Severity() == api.Warning && isOvertaken)
}

// imminentWithin is how long a warning may wait for its incident to become critical.
const imminentWithin = harm.BlockLength

// noteDoubts sets IsImminent and CalmSince from the findings that last.
func (in *incident) noteDoubts(now time.Time) {
	findings := in.findings()
	isYoung := now.Sub(in.episodes[0].detected) < imminentWithin
	in.IsImminent = isYoung && in.Severity == api.Warning &&
		slices.ContainsFunc(findings, func(f harm.Finding) bool { return f.IsImminent })
	in.CalmSince = time.Time{}
	for _, f := range findings {
		if f.CalmSince.IsZero() {
			in.CalmSince = time.Time{}
			return
		}
		in.CalmSince = timerange.Later(in.CalmSince, f.CalmSince)
	}
}

// CalmSince returns the end of the last harm of an alert's incident, if later exports show its endpoints served
// without that harm. That is known a minute or more before the incident ends. It returns zero otherwise.
func (w *Watcher) CalmSince(a api.Alert) time.Time {
	r := w.recordOf(a)
	if r == nil {
		return time.Time{}
	}
	return r.CalmSince
}

// MayReturn reports whether the incident of an alert has recovered, but shows first signs of a return: an export is
// overdue again, its gateways keep crashing, or the latest requests to an endpoint have failed.
func (w *Watcher) MayReturn(a api.Alert) bool {
	r := w.recordOf(a)
	return r != nil && w.mayReturn(r)
}

func (w *Watcher) mayReturn(r *history.Record) bool {
	switch {
	case r.Until.IsZero():
		return false
	case r.Kind == api.IncidentNoTraffic && w.o.IsLooping != nil && w.o.IsLooping(r.Groups):
		return true // Gateways that crash fall silent between their lives.
	case r.Ending != "":
		return false
	case r.IsUnreported():
		return slices.ContainsFunc(w.o.Gateways.Reporting(), func(g senders.Reporting) bool {
			return slices.Contains(r.Groups, g.Group) && time.Since(g.Heard) > g.SilentAfter/3+exportLeeway
		})
	case r.Kind != api.IncidentFailing:
		return false
	}
	return slices.ContainsFunc(r.Endpoints, func(e api.IncidentEndpoint) bool { return w.detector.IsFailing(e, r.Until) })
}
