package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

const (
	// maxQueued bounds a queue. It is twice the largest fleet with every node down.
	maxQueued = 10_000
	// restartGrace is how long the rules have after a restart to find an alert again,
	// before it counts as resolved.
	restartGrace = 2 * time.Minute
	// handover is how long a follower keeps a resolved alert. If it takes the lead in
	// that time, the old leader may not have sent it.
	handover = time.Minute
)

// entry is an alert and what one receiver knows of it.
type entry struct {
	api.Alert
	Ended time.Time `json:"ended,omitzero"` // zero while it fires
	Sent  time.Time `json:"sent,omitzero"`  // when the receiver last took it as firing

	// heldUntil keeps an alert of the last run firing until a rule confirms it.
	heldUntil time.Time
}

func (e entry) resolved() bool { return !e.Ended.IsZero() }

func fingerprint(a api.Alert) model.Fingerprint {
	return model.Fingerprint(model.LabelsToSignature(a.Labels))
}

// queue holds the latest state of each alert, not a history of messages. A receiver
// that was down for a day therefore gets each alert once.
type queue map[model.Fingerprint]*entry

// update takes the alerts that fire now. A full queue gives up its oldest resolved
// alerts first, and then refuses new ones; dropped counts both.
func (q queue) update(firing []api.Alert, now time.Time) (dropped int) {
	seen := map[*entry]bool{}
	var fresh []api.Alert
	for _, a := range firing {
		e := q[fingerprint(a)]
		if e == nil {
			fresh = append(fresh, a)
			continue
		}
		if !e.resolved() {
			a.Since = e.Since // it stays the same over a restart
		}
		*e, seen[e] = entry{Alert: a, Sent: e.Sent}, true
	}
	var resolved []*entry
	for _, e := range q {
		if !seen[e] && !e.resolved() && !now.Before(e.heldUntil) {
			e.Ended = now
		}
		if e.resolved() {
			resolved = append(resolved, e)
		}
	}
	slices.SortFunc(resolved, func(a, b *entry) int { return a.Ended.Compare(b.Ended) })
	for _, a := range fresh {
		if len(q) >= maxQueued {
			dropped++
			if len(resolved) == 0 {
				continue
			}
			delete(q, fingerprint(resolved[0].Alert))
			resolved = resolved[1:]
		}
		q[fingerprint(a)] = &entry{Alert: a}
	}
	return dropped
}

// oncePerCause returns the firing alerts that a chat is to hear of. It forgets the alert that an
// incident had at another severity, so that the chat is not told that it is resolved.
func (q queue) oncePerCause(firing []api.Alert) []api.Alert {
	rules := map[string]string{} // by incident
	for _, a := range firing {
		if in := incidentOf(a); in != "" && rules[in] != alerting.IncidentRule { // both rules fire for a moment
			rules[in] = a.Name()
		}
	}
	replaced := func(a api.Alert) bool {
		rule, ok := rules[incidentOf(a)]
		return ok && rule != a.Name()
	}
	maps.DeleteFunc(q, func(_ model.Fingerprint, e *entry) bool { return replaced(e.Alert) })
	// A redundant alert is in the queue if it fired under other rules. Leaving it out would resolve it.
	return slices.DeleteFunc(slices.Clone(firing), func(a api.Alert) bool { return replaced(a) || a.Redundant && q[fingerprint(a)] == nil })
}

// incidentOf returns the incident that an alert is about, or "".
func incidentOf(a api.Alert) string {
	if !alerting.IsIncidentRule(a.Name()) {
		return ""
	}
	return a.Labels["incident"]
}

// assumeSent notes that the leader has announced the incidents that are over. Their ends are still to be sent.
func (q queue) assumeSent(over func(incident string) bool, now time.Time) {
	for _, e := range q {
		if in := incidentOf(e.Alert); in != "" && e.Sent.IsZero() && over(in) {
			e.Sent = now
		}
	}
}

// hold gives a rule more time to confirm its alerts of the last run.
func (q queue) hold(rule string, until time.Time) {
	for _, e := range q {
		if !e.heldUntil.IsZero() && e.heldUntil.Before(until) && e.Name() == rule {
			e.heldUntil = until
		}
	}
}

// due returns copies of the entries to send now, firing ones first. ours says which
// alerts this manager sends; the others are forgotten some time after they end.
func (q queue) due(now time.Time, repeat time.Duration, ours func(api.Alert) bool) []entry {
	var due []entry
	for key, e := range q {
		switch {
		case !ours(e.Alert):
			if e.resolved() && now.Sub(e.Ended) > handover {
				delete(q, key)
			}
		case e.resolved(), e.Sent.IsZero(), repeat > 0 && now.Sub(e.Sent) >= repeat:
			due = append(due, *e)
		}
	}
	slices.SortFunc(due, func(a, b entry) int { return cmp.Or(a.Ended.Compare(b.Ended), alerting.Compare(a.Alert, b.Alert)) })
	return due
}

// delivered notes that the receiver took a batch. Its alerts may have changed since.
func (q queue) delivered(batch []entry, now time.Time) {
	for _, sent := range batch {
		key := fingerprint(sent.Alert)
		switch e := q[key]; {
		case e == nil:
		case !sent.resolved():
			e.Sent = now
		case e.resolved():
			delete(q, key)
		default: // it fires again, and the receiver was just told that it ended
			e.Sent = time.Time{}
		}
	}
}
