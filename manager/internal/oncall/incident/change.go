package incident

import (
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

const (
	// rolloutsWithin and nodeChangesWithin are how long before an incident a change is named.
	rolloutsWithin    = time.Hour
	nodeChangesWithin = 5 * time.Minute
	// nodeEventPrefix begins the kinds of nodeChanges.
	nodeEventPrefix = "node."
)

// nodeChanges are the events that can begin an incident on a node, or take its traffic away.
var nodeChanges = map[string]string{
	events.NodeJoined: "joined", events.NodeRestarted: "restarted", events.NodeOutOfMemory: "ran out of memory",
	events.NodeDrained: "was drained", events.NodeUndrained: "was undrained", events.NodeLeft: "stopped",
}

// A change is what happened last before an incident.
type change struct {
	at      time.Time // zero if nothing did
	rollout string
	phrases []api.Phrase
}

// changeBefore returns the latest rollout in an incident's groups before it was first seen. For an
// incident on some nodes, or one of missing traffic, a later change of a node takes its place.
// nodeEvents is in order of time.
func changeBefore(in *api.Incident, seen time.Time, rollouts []api.Rollout, nodeEvents []api.Event) change {
	if len(in.Groups) == 1 && (in.Groups[0] == "" || dialect.IsProxy(in.Groups[0])) {
		return change{} // the changes of unmanaged gateways are not known
	}
	c := change{phrases: []api.Phrase{{Text: " No rollout in the last hour."}}}
	for i := range rollouts {
		r := &rollouts[i]
		at, ok := lastMove(r, seen)
		if !ok || !slices.Contains(in.Groups, r.Group) || seen.Sub(at) > rolloutsWithin || at.Before(c.at) {
			continue
		}
		what, verb := fmt.Sprintf("Revision %d", r.To), " was rolled out at "
		if r.Strategy == "restart" {
			what, verb = "Group "+string(r.Group), " was restarted at "
		} else if at.Equal(r.Ended) {
			verb = " was rolled back at "
		}
		c = change{at, r.ID, []api.Phrase{{Text: " "}, {Text: what, Link: "/rollouts/" + url.PathEscape(r.ID)}, {Text: verb}, {Time: at}, {Text: "."}}}
	}
	for _, e := range nodeEvents {
		verb, ok := nodeChanges[e.Kind]
		concerns := slices.Contains(in.Nodes, e.Node) ||
			in.Kind == api.IncidentNoTraffic && slices.Contains(in.Groups, e.Group) && (e.Kind == events.NodeDrained || e.Kind == events.NodeLeft)
		if ok && concerns && e.Time.After(c.at) && !e.Time.After(seen) && seen.Sub(e.Time) <= nodeChangesWithin {
			c = change{at: e.Time, phrases: []api.Phrase{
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
	back := len(r.Returned) > 0 || r.Strategy == "all" && r.State == api.RolloutFailed && len(r.Refused) == 0
	if back && upTo.Sub(r.Ended) > reportDelay { // otherwise the incident is what it took back
		moves = append(moves, r.Ended)
	}
	for _, t := range moves {
		if t.After(at) && !t.After(upTo) {
			at = t
		}
	}
	return at, !at.IsZero()
}
