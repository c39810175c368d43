package deploys

import (
	"cmp"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
)

// A process that never starts sends nothing, so it is no deploy. This file says whether a service has come back at all.

// Presence says whether a service that reported at a time still does, under that name or a new one.
func (w *Watcher) Presence(g binnacle.Group, name string, since time.Time) api.Presence {
	of := serviceOf(g, name)
	// Gateways that were running already have not come back in the place of others.
	renamed := renames(slices.DeleteFunc(w.o.Renames(), func(r senders.Rename) bool {
		return named(r.From) == of && r.Began.Before(since) && r.Recognized.After(since)
	}))
	var p api.Presence
	for _, next := range renamed.successors(of, since) {
		of = next
		p.RenamedTo = new(append(p.NewNames(), api.ServiceName{Group: of.group, Service: of.name}))
	}
	runs := renamed.byService(w.o.Runs(since.Add(-runsWithin)))[of]
	interval := usualInterval(runs)
	for _, r := range runs {
		p.LastExport = timerange.Later(p.LastExport, r.Heard.UTC())
	}
	last := process{Run: tally.Run{Newest: p.LastExport, Interval: interval}}
	goneAfter := tally.LateAfter(interval, false)
	hadReported := since.Sub(p.LastExport) <= goneAfter

	// Exporters can take minutes to connect again, so only an export shows that the manager misses none.
	returned := *w.returned.Load()
	wasAway := returned.After(p.LastExport) && since.Sub(returned) <= goneAfter
	refusal := w.o.Refusal(of.group, since)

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
