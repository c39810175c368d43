package incident

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// deployNoticedWithin is how long after its harm a deploy may be noticed. Without a new version, that
// takes until an old process has missed an export.
const deployNoticedWithin = 5 * time.Minute

// deployEventPrefix begins the kinds of all events of deploys.
const deployEventPrefix = "deploy."

// deployBefore returns the latest deploy of unmanaged gateways that can be the cause of an incident, or no change.
func (w *Watcher) deployBefore(ctx context.Context, in *api.Incident, b harm.Beginning) (c harm.Change) {
	if b.Seen.IsZero() {
		return c
	}
	list, _ := w.o.Events.List(ctx, events.Filter{Kind: deployEventPrefix, Since: b.Seen.Add(-rolloutsWithin), Until: b.Seen})
	for _, e := range list {
		var d api.Deploy
		isMark := e.Kind == events.DeployStarted || e.Kind == events.DeployRestarted
		if !isMark || !slices.Contains(in.Groups, e.Group) || json.Unmarshal(e.Data, &d) != nil {
			continue
		}
		clientsLeft := in.Kind == api.IncidentNoTraffic && b.Since.Sub(e.Time) > leftWithin
		isOfBackend := len(in.Backends) > 0 && in.Reason != string(reason.BackendTimeout) && b.Sound.Sub(d.Detected) > provenAfter
		if clientsLeft || isOfBackend {
			continue
		}
		name := w.services().NameIn(e.Group, d.Service)
		what, verb := "Service "+name, " was restarted at "
		end := "."
		if e.Kind == events.DeployStarted && d.Version != "" {
			what, verb = "Version "+d.Version+" of "+name, " was deployed at "
		}
		if e.Kind == events.DeployStarted && d.PreviousVersion != "" && d.PreviousVersion != "undefined" { // KrakenD sends that for none.
			end = ", in place of version " + d.PreviousVersion + "."
		}
		link := fmt.Sprintf("/deploys/%d", e.ID)
		c = harm.Change{At: e.Time, Phrases: []api.Phrase{{Text: " "}, {Text: what, Link: link}, {Text: verb}, {Time: e.Time}, {Text: end}}}
		c.Prompt = e.Kind == events.DeployStarted && b.IsPrompt(timerange.Later(e.Time, d.Detected))
	}
	return c
}

// addLateDeploy names a deploy that was noticed after the harm that it began.
func (w *Watcher) addLateDeploy(ctx context.Context, s *screening, f harm.Finding, now time.Time) {
	if !s.passed || now.Sub(f.Beginning.Seen) > deployNoticedWithin {
		return
	}
	recent, _ := w.o.Events.List(ctx, events.Filter{Kind: deployEventPrefix, Since: f.Beginning.Seen.Add(-deployNoticedWithin), Limit: 1})
	if len(recent) == 0 {
		return
	}
	found, _, _ := wording.Describe(harm.Cluster{f}, w.names(), "")
	if c := w.deployBefore(ctx, &found, f.Beginning); c.At.After(s.change.At) {
		s.change = c
		s.change.IsLate = true
	}
}
