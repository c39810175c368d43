package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

const (
	// maxQueued bounds a queue. It is twice the largest fleet with every node down.
	maxQueued = 10_000
	// restartGrace is how long the rules have to find an alert of the last run or of another
	// manager, before it counts as resolved.
	restartGrace = 2 * time.Minute
)

// queue holds the latest state of each conversation by keyOf, not a history of messages. A
// receiver that was down for a day therefore gets each alert once.
type queue map[string]*entry

func fingerprint(labels map[string]string) string {
	return model.Fingerprint(model.LabelsToSignature(labels)).String()
}

// keyOf names the conversation of an alert. For people, a trouble has one at any severity.
func keyOf(a api.Alert, format string) string {
	if forPeople(format) {
		return fingerprint(alerting.TopicOf(a))
	}
	return fingerprint(a.Labels)
}

// update takes the alerts that fire now. A full queue gives up its oldest resolved
// alerts first, and then refuses new ones; dropped counts both.
func (q queue) update(alerts []api.Alert, format string, now time.Time) (dropped int) {
	firing := map[string]api.Alert{}
	groups := map[string][]binnacle.Group{}
	for _, a := range alerts {
		key := keyOf(a, format)
		groups[key] = append(groups[key], groupOf(a))
		if other, ok := firing[key]; !ok || alerting.Worse(a.Severity(), other.Severity()) {
			firing[key] = a
		}
	}
	var resolved []string
	for key, e := range q {
		a, hasAlert := firing[key]
		endsFirst := (e.isReplaced && e.open()) || e.hasMissedEnd()
		fires := hasAlert && !e.hasEased(a) && !e.isSucceededBy(groups[key]) && !endsFirst
		switch {
		case fires && !e.open() && !slices.Contains(groups[key], groupOf(e.Alert)): // What it was told is of another group.
			*e = entry{Alert: a, told: told{Sent: e.Sent, Closed: e.Closed, Shared: e.Shared}, queued: now}
		case fires && e.resolved():
			*e = entry{Alert: a, told: e.told, Failed: e.Failed, queued: now, routingKey: e.routingKey}
		case fires && e.Closed && e.isHeld(): // The receiver has heard of its end, so this is another occurrence.
			e.Alert, e.heldUntil = a, time.Time{}
		case fires:
			a.Since = e.Since // it stays the same over a restart
			e.Alert, e.heldUntil = a, time.Time{}
		case !e.resolved() && !now.Before(e.heldUntil):
			e.Ended = now
		}
		if hasAlert && e.resolved() {
			e.Next = &a
		} else if !now.Before(e.heldUntil) {
			e.Next = nil
		}
		delete(firing, key)
		if e.resolved() {
			resolved = append(resolved, key)
		}
	}
	slices.SortFunc(resolved, func(a, b string) int { return q[a].Ended.Compare(q[b].Ended) })
	for _, a := range slices.SortedFunc(maps.Values(firing), alerting.Compare) {
		if len(q) >= maxQueued {
			dropped++
			if len(resolved) == 0 {
				continue
			}
			delete(q, resolved[0])
			resolved = resolved[1:]
		}
		q[keyOf(a, format)] = &entry{Alert: a, queued: now}
	}
	return dropped
}

// hold gives a rule more time to confirm the alerts that are held.
func (q queue) hold(rule string, until time.Time) {
	for _, e := range q {
		if e.isHeld() && e.heldUntil.Before(until) && e.Name() == rule {
			e.heldUntil = until
		}
	}
}

// merge takes over what any manager has told the receiver. stored has the conversations that are
// open, so one that has left it has had its end.
func (q queue) merge(stored map[string]entry, now time.Time) {
	for key, s := range stored {
		s.Shared, s.heldUntil = true, now.Add(restartGrace)
		switch e := q[key]; {
		case e == nil && len(q) < maxQueued:
			q[key] = &s
		case e != nil && (!s.Sent.Before(e.Sent) || e.Shared):
			e.told, e.Since = s.told, s.Since
			if e.Incident.ID == "" {
				e.Incident = s.Incident
			}
		}
	}
	for key, e := range q {
		if _, ok := stored[key]; !ok && e.Shared {
			e.Closed = true
		}
	}
}
