package incident

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	// rolloutsWithin and nodeChangesWithin are how long before an incident a change is named.
	rolloutsWithin    = time.Hour
	nodeChangesWithin = 5 * time.Minute
	// leftWithin takes their place for a change that has taken traffic away.
	leftWithin = time.Minute
	// provenAfter is how long a backend must have served well after a rollout for its faults to be its own.
	provenAfter = time.Minute
	// nodeEventPrefix begins the kinds of nodeChanges.
	nodeEventPrefix = "node."
)

// nodeChanges are the events that can begin an incident on a node, or take its traffic away.
var nodeChanges = map[string]string{
	events.NodeJoined: "joined", events.NodeRestarted: "restarted", events.NodeOutOfMemory: "ran out of memory",
	events.NodeDrained: "was drained", events.NodeUndrained: "was undrained", events.NodeLeft: "stopped",
}

// changeBefore looks up the change before an incident. Both lists fail only when ctx ends.
func (w *Watcher) changeBefore(ctx context.Context, in *api.Incident, b harm.Beginning) harm.Change {
	// Only recent events can be the change, so the list is bounded.
	const maxNodeEvents = 1000

	deploy := w.deployBefore(ctx, in, b)
	if len(in.Groups) == 1 && w.isUnmanaged(in.Groups[0]) {
		return deploy
	}
	rollouts, _ := w.o.Rollouts(ctx)
	nodeEvents, _ := w.o.Events.List(ctx, events.Filter{Kind: nodeEventPrefix, Limit: maxNodeEvents})
	c := changeBefore(in, b, rollouts, nodeEvents, func(r *api.Rollout) bool {
		// A new route can take the requests of another, so missing ones clear nothing.
		allKnown := in.EndpointCount > 0 && in.EndpointCount == len(in.Endpoints) && in.Kind != api.IncidentNoTraffic
		return w.o.Spares != nil && allKnown && in.Revision == 0 && w.o.Spares(ctx, r, in.Endpoints)
	})
	if deploy.At.After(c.At) {
		return deploy
	}
	return c
}

// changeBefore returns the latest rollout in an incident's groups that can be its cause. For an
// incident on some nodes, or one of missing traffic, a later change of a node takes its place.
// nodeEvents is in order of time. spares reports whether a rollout leaves the harmed endpoints alone.
func changeBefore(in *api.Incident, b harm.Beginning, rollouts []api.Rollout, nodeEvents []api.Event, spares func(*api.Rollout) bool) harm.Change {
	c := harm.Change{Phrases: []api.Phrase{{Text: " No rollout in the last hour."}}}
	seen := b.Seen
	for i := range rollouts {
		r := &rollouts[i]
		at, ok := lastMove(r, seen)
		if !ok || !slices.Contains(in.Groups, r.Group) || seen.Sub(at) > rolloutsWithin || at.Before(c.At) {
			continue
		}
		clientsLeft := in.Kind == api.IncidentNoTraffic && b.Since.Sub(at) > leftWithin
		if clientsLeft || b.Clears(r, at) || spares(r) {
			if c.At.IsZero() {
				c.Phrases[0].Text = " No rollout of the last hour can be the cause."
			}
			continue
		}
		// The gateway's own limits, timeouts and keys can take long to show.
		if len(in.Backends) > 0 && in.Revision == 0 && in.Reason != string(reason.BackendTimeout) && !r.Ended.IsZero() && b.Sound.Sub(r.Ended) > provenAfter {
			if c.At.IsZero() {
				c.Phrases[0].Text = " It did not begin with a rollout."
			}
			continue
		}
		prompt := r.From != r.To && !at.Equal(r.Ended) && b.IsPrompt(at)
		what := fmt.Sprintf("Revision %d", r.To)
		verb := " was rolled out at "
		if r.Strategy == "restart" {
			what = "Group " + string(r.Group)
			verb = " was restarted at "
		} else if at.Equal(r.Ended) {
			verb = " was rolled back at "
		}
		c = harm.Change{At: at, Rollout: r.ID, Phrases: []api.Phrase{{Text: " "}, {Text: what, Link: "/rollouts/" + url.PathEscape(r.ID)}, {Text: verb}, {Time: at}, {Text: "."}}, Prompt: prompt}
	}
	for _, e := range nodeEvents {
		verb, ok := nodeChanges[e.Kind]
		concerns := slices.Contains(in.Nodes, e.Node) ||
			(in.Kind == api.IncidentNoTraffic && slices.Contains(in.Groups, e.Group) && (e.Kind == events.NodeDrained || e.Kind == events.NodeLeft) && seen.Sub(e.Time) <= leftWithin)
		if ok && concerns && e.Time.After(c.At) && !e.Time.After(seen) && seen.Sub(e.Time) <= nodeChangesWithin {
			c = harm.Change{At: e.Time, Phrases: []api.Phrase{
				{Text: " Node "}, {Text: e.NodeName, Link: "/nodes/" + url.PathEscape(string(e.Node))}, {Text: " " + verb + " at "}, {Time: e.Time}, {Text: "."},
			}}
		}
	}
	return c
}

// lastMove returns when a rollout last changed nodes, up to a time.
func lastMove(r *api.Rollout, upTo time.Time) (at time.Time, ok bool) {
	if r.State == api.RolloutQueued || len(r.Confirmed)+len(r.Pending)+len(r.Returned) == 0 {
		return at, false
	}
	moves := []time.Time{r.Started}
	for _, step := range r.Steps {
		if len(step.Added) > 0 {
			moves = append(moves, step.Started)
		}
	}
	// A rollout to all nodes does not list those that return. It stays if it fails only by refusals.
	back := len(r.Returned) > 0 || (r.Strategy == "all" && r.State == api.RolloutFailed && len(r.Refused) == 0)
	if back && upTo.Sub(r.Ended) > harm.ReportDelay { // otherwise the incident is what it took back
		moves = append(moves, r.Ended)
	}
	for _, t := range moves {
		if t.After(at) && !t.After(upTo) {
			at = t
		}
	}
	return at, !at.IsZero()
}
