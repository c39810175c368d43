package notify

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle/alerting"
	"github.com/binnacle-project/binnacle/api"
)

// entry is one conversation: an alert, and what one receiver knows of it.
type entry struct {
	api.Alert
	Ended time.Time `json:"ended,omitzero"` // zero while it fires
	// Incident has the figures of the alert's incident, and no names of consumers.
	Incident api.Incident `json:"incident,omitzero"`
	told

	// heldUntil keeps an alert of the last run, or of another manager, firing until a rule confirms it.
	heldUntil time.Time
	// queued is when this manager first saw it fire.
	queued time.Time
	// muted is set while a silence or the receiver's filter excludes it.
	muted bool
	// routingKey is the one with which PagerDuty took the last event, and needs the next. It is a
	// secret, so it is not stored.
	routingKey string
	// invalid is the event that PagerDuty has called invalid. It is not sent again.
	invalid attempt
}

// An attempt tells the events of one conversation apart.
type attempt struct {
	step       step
	severity   api.Severity
	routingKey string
}

// told is the last message that a receiver took.
type told struct {
	// Sent is zero before the first message. It rises with each, whatever the managers' clocks say.
	Sent time.Time `json:"sent,omitzero"`
	// Worst is the highest severity of all messages.
	Worst        api.Severity `json:"worst,omitempty"`
	Acknowledged bool         `json:"acknowledged,omitempty"`
	// Closed is set if the message was the end.
	Closed bool `json:"closed,omitempty"`
	// DedupKey is the name under which PagerDuty knows the conversation.
	DedupKey string `json:"dedup_key,omitempty"`
	// Shared is set once the message has been seen in the control state.
	Shared bool `json:"shared,omitempty"`
}

// open reports whether the receiver is owed an end.
func (t told) open() bool { return !t.Sent.IsZero() && !t.Closed }

func (e entry) resolved() bool { return !e.Ended.IsZero() }

// over reports whether the incident has ended. Its alert fires for as long as it can be reopened.
func (e entry) over() bool { return !e.Incident.Until.IsZero() }

// A step is a kind of message. Its value is its name in a timeline.
type step string

const (
	stepStart       step = "the start"
	stepEscalation  step = "the escalation"
	stepAcknowledge step = "the acknowledgement"
	stepRepeat      step = "a repeat"
	stepEnd         step = "the end"
)

// A notice is a copy of an entry, with the step that is due.
type notice struct {
	entry
	step step
}

// next returns the message that a receiver of some format is owed, or "". An alert that ended before
// the receiver could be reached has only an end.
func (e entry) next(format string, repeat time.Duration, now time.Time) step {
	if !e.open() {
		switch {
		case e.muted, e.Closed && (e.resolved() || e.over()):
			return ""
		case e.resolved():
			return stepEnd
		}
		return stepStart
	}
	acknowledged := e.Incident.Acknowledged != nil
	switch {
	case forPeople(format) && !e.heldUntil.IsZero() && e.over() && now.Sub(e.Incident.Until) < alerting.ReopenWithin:
		return "" // a restart has ended its alert early
	case e.resolved():
		return stepEnd
	case format == formatAlertmanager: // it takes a pause for the end
		repeat = alertmanagerRepeat
	case !e.muted && alerting.Worse(e.Severity(), e.Worst):
		return stepEscalation
	case format == formatPagerDuty && acknowledged && !e.Acknowledged:
		return stepAcknowledge
	case e.muted, acknowledged, e.over():
		return ""
	}
	if repeat > 0 && now.Sub(e.Sent) >= repeat {
		return stepRepeat
	}
	return ""
}

// taken returns what a receiver knows once it has taken the notice.
func (n notice) taken(now time.Time) told {
	if !now.After(n.Sent) {
		now = n.Sent.Add(1)
	}
	t := told{Sent: now, Worst: n.Worst, Acknowledged: n.step == stepAcknowledge, Closed: n.step == stepEnd, DedupKey: n.dedupKey()}
	if n.step == stepStart || n.step == stepEscalation {
		t.Worst = n.Severity()
	}
	return t
}

// dedupKey is the cluster and the id of the incident. It stays the same while the conversation is open.
func (e entry) dedupKey() string {
	if e.open() && e.DedupKey != "" {
		return e.DedupKey
	}
	return clip(e.Labels["cluster"], maxDedupKey/2) + "/" + cmp.Or(e.Incident.ID, keyOf(e.Alert, formatPagerDuty))
}
