package notifications

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/fixedrules"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

// A List is a result of Decide. It is plain data, and is never changed. The zero value has nothing to tell.
type List struct {
	// Next is when time alone changes it, or zero.
	Now, Next     time.Time
	Notifications []alerting.Notification
	// Current has the incidents of the traffic that last or have just ended, whether or not a rule tells of them.
	Current []api.Incident
	// Lines has what the status says of fixed rules.
	Lines    []api.Trouble
	Silences silences.Set

	// Open has the subjects of all incidents that last, by their ids.
	Open map[string]*silences.Subject
	// Inquiries has the fixed rules whose failures the next list needs.
	Inquiries map[episodes.Rule]fixedrules.Inquiry

	silencedBy map[string][]string // by the id of an incident, or else by its key
	rollouts   map[binnacle.Group]FailedRollout
	// own has the alerts that incidents raise, and paged the fixed rules that have fired as critical.
	own   map[uint64]api.Alert
	paged map[episodes.Rule]bool
}

// Firing returns the notifications of the alerts that fire for some readers, the most severe first.
func (l List) Firing(readers alerting.Readers) []alerting.Notification {
	return slices.DeleteFunc(slices.Clone(l.Notifications), func(n alerting.Notification) bool {
		return n.Readers != readers || n.State != alerting.Firing
	})
}

// Alerts returns those that fire for programs.
func (l List) Alerts() []api.Alert {
	alerts := []api.Alert{}
	for _, n := range l.Firing(alerting.Programs) {
		alerts = append(alerts, n.Alert)
	}
	return alerts
}

// Marked returns a copy of some incidents with what is acknowledged and silenced.
func (l List) Marked(incidents ...api.Incident) []api.Incident {
	incidents = slices.Clone(incidents)
	for i, in := range incidents {
		incidents[i].Acknowledged = l.Silences.Acknowledgement(in)
		incidents[i].SilencedBy = l.silencedBy[cmp.Or(in.ID, in.Key)]
	}
	return incidents
}

// rolloutOf returns the rollout that an alert tells of, and reports false for any other alert.
func (l List) rolloutOf(a api.Alert) (FailedRollout, bool) {
	r, hasFailed := l.rollouts[groupOf(a)]
	return r, hasFailed && a.Name() == alerting.RolloutFailedRule
}

// ForHistory returns those of some lines and of the alerts that need a record.
//
// A bad rollout shows as harm in the traffic, as a line, as an alert, and as a line of each node that refuses it. Its
// alert stands for its lines and takes their reason, unless an incident of the traffic stands for all.
func (l List) ForHistory(lines []api.Trouble) (_ []api.Trouble, alerts []api.Alert) {
	for _, n := range l.Firing(alerting.People) {
		r, hasFailed := l.rolloutOf(n.Alert)
		if hasFailed {
			lines = slices.DeleteFunc(slices.Clone(lines), func(t api.Trouble) bool {
				if t.Key == "rollout/"+r.ID {
					n.Annotations = map[string]string{"summary": t.Subject + " " + t.Text}
					return true
				}
				node, isOfRevision := strings.CutSuffix(strings.TrimPrefix(t.Key, "node/"), "/revision")
				return isOfRevision && r.Refused[binnacle.NodeID(node)] != ""
			})
		}
		if !hasFailed || !n.IsCovered {
			alerts = append(alerts, n.Alert)
		}
	}
	return lines, alerts
}
