package deploys

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A process that never starts sends nothing, so it is no deploy. This file says whether a service has come back at all.

// Presence says whether a service that reported at a time still does.
func (w *Watcher) Presence(g binnacle.Group, name string, since time.Time) api.Presence {
	of := serviceOf(g, name)
	runs := slices.DeleteFunc(w.o.Runs(since.Add(-runsWithin)), func(r tally.Run) bool { return serviceOf(r.Group, r.Service) != of })
	interval := usualInterval(runs)
	var p api.Presence
	for _, r := range runs {
		p.LastExport = later(p.LastExport, r.Heard.UTC())
	}
	last := process{Run: tally.Run{Newest: p.LastExport, Interval: interval}}
	goneAfter := tally.LateAfter(interval, false)
	hadReported := since.Sub(p.LastExport) <= goneAfter

	// Exporters can take minutes to connect again, so only an export shows that the manager misses none.
	returned := *w.returned.Load()
	wasAway := returned.After(p.LastExport) && since.Sub(returned) <= goneAfter
	refusal := w.o.Refusal(g, since)

	switch {
	case time.Now().Before(last.overdueAt()):
		p.State = api.PresenceReporting
	case time.Since(p.LastExport) <= goneAfter:
		p.State = api.PresenceOverdue
	case wasAway:
		p.State = api.PresenceUnknown
		p.Doubt = "the manager was away until " + returned.UTC().Format("15:04:05 UTC")
	case refusal != nil:
		p.State = api.PresenceUnknown
		p.Doubt = "the manager has refused exports from " + refusal.Address + ": " + cmp.Or(refusal.Message, refusal.Reason)
	case hadReported:
		p.State = api.PresenceGone
	default:
		p.State = api.PresenceAbsent
	}
	return p
}
