package incident

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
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

// isUnconfirmed reports whether an alert is that of an incident which only the history has as open. Its end may
// have been told, and lost with a full disk.
func (w *Watcher) isUnconfirmed(a api.Alert) bool {
	r := w.recordOf(a)
	return r != nil && r.IsUnconfirmed && r.Until.IsZero()
}

// MayReturn reports whether the incident of an alert has recovered, but shows first signs of a return: an export is
// overdue again, or the latest requests to an endpoint have failed.
func (w *Watcher) MayReturn(a api.Alert) bool {
	r := w.recordOf(a)
	switch {
	case r == nil || r.Until.IsZero() || r.Ending != "":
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
