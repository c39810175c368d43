package notifications

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
)

// lateCountsTrouble is the label "trouble" of the alerts about counts that do not arrive.
const lateCountsTrouble = "counts/late"

func groupOf(a api.Alert) binnacle.Group { return binnacle.Group(a.Labels[binnacle.LabelGroup]) }

// notificationOf returns that of a conversation about a record, which may be zero. A program gets an alert for each
// group of an incident, and people get the groups that their filter admits.
func (d *decider) notificationOf(c alerting.Conversation, state alerting.State, r history.Record) alerting.Notification {
	h := d.hearingOf(r)
	r = h.Record
	if h.hasExpired {
		state = alerting.Ended
	}
	isShared := alerting.IncidentOf(c.Alert) != "" && len(r.Groups) > 1
	tell := func(groups []binnacle.Group) alerting.Notification {
		n := alerting.Notification{Alert: c.Alert, Readers: c.Readers, State: state, Incident: r.Incident, IsShared: isShared, Of: groups}
		if groups != nil {
			n.Incident = episodes.PartOf(r, groups, d.Names).Show()
		}
		n.Returns = earlyEnds(&r)
		if !r.Until.IsZero() && r.Strands() != nil {
			n.Incident.Brief = closingOf(&r)
		}
		d.finish(&n, c.Ended)
		// Programs have a warning beside the alert whose critical causes are all silenced.
		n.IsSilenced = n.IsSilenced || h.isHeld || (h.severity == api.Warning && n.Severity() == api.Critical)
		if n.SilencedBy == nil {
			n.SilencedBy = h.silencedBy
		}
		return n
	}
	if isShared && c.Readers == alerting.Programs {
		return tell([]binnacle.Group{groupOf(c.Alert)})
	}
	n := tell(nil)
	for _, selected := range d.Recipients.Selections {
		own := slices.DeleteFunc(slices.Clone(r.Groups), func(g binnacle.Group) bool { return !selected.Has(g) })
		if isShared && len(own) > 0 && len(own) < len(r.Groups) {
			n.Parts = append(n.Parts, tell(own))
		}
	}
	return n
}

// finish decides all that follows from the alert and the incident of a notification. ended is that of its conversation.
func (d *decider) finish(n *alerting.Notification, ended time.Time) {
	in := &n.Incident
	if in.Key != "" {
		in.Acknowledged = cmp.Or(d.Silences.Acknowledgement(*in), d.Silences.Acknowledgement(d.lines[alerting.Key(n.Alert)]))
	}
	n.AwaitsID = in.ID == "" && !n.Redundant
	if alerting.IncidentOf(n.Alert) != "" {
		d.addCourse(n)
	} else {
		d.addCause(n)
	}
	if n.Readers == alerting.People {
		d.retell(n)
		n.IsCovered = d.isCovered(n.Alert)
	} else {
		n.IsCovered = n.Redundant && alerting.IsCovered(n.Alert, d.list.Current)
	}
	n.SparedBy = d.incidentsBehind(n.Alert)
	var over time.Time
	if hasOwnTimes := n.IsRetold || (in.Kind != api.IncidentAlert && in.Kind != api.IncidentOther); hasOwnTimes {
		over = in.Until
		if live := d.live(n.Alert); live == nil || !live.IsHeld {
			_, n.AllClear = alerting.AllClearOf(in)
		}
	}
	sub := d.subjectOf(n.Alert, new(*in))
	n.Groups = sub.Groups()
	n.SilencedBy = d.Silences.Matching(sub, d.Now)
	// Harm that was last seen during a silence is not announced after it.
	lastSeen := cmp.Or(over, ended, n.CalmSince)
	n.IsSilenced = n.SilencedBy != nil || standby.IsAbout(n.Alert) || (!lastSeen.IsZero() && d.Silences.Matching(sub, lastSeen) != nil)
}

// live returns the incident of the traffic that raises an alert at present, or nil.
func (d *decider) live(a api.Alert) *episodes.Incident {
	if in := d.followed[alerting.Key(a)]; in != nil && !in.IsPast {
		return in
	}
	return nil
}

// addCourse completes the notification of an incident of the traffic.
func (d *decider) addCourse(n *alerting.Notification) {
	n.Incident = d.Silences.MarkHeld(n.Incident, d.Now)
	n.HasOwnSummary = slices.Contains(d.Rules.Reworded, n.Name())
	if live := d.live(n.Alert); live != nil {
		n.CalmSince, n.Companions = live.CalmSince, d.Incidents.Companions[live.Key]
	}
	end, wait := n.Incident.Until, alerting.AllClearAfter(0)
	for _, p := range n.Incident.Episodes {
		if isEarly := !p.Until.IsZero() && (end.IsZero() || end.Sub(p.Until) >= wait); isEarly && p.Groups != nil {
			n.Returns = append(n.Returns, alerting.Return{IncidentEpisode: p, AllClear: p.Until.Add(wait), Order: p.Until})
		}
	}
	slices.SortFunc(n.Returns, func(a, b alerting.Return) int { return a.Order.Compare(b.Order) })
}

// addCause says why a rollout has failed. The history may not have its alert yet.
func (d *decider) addCause(n *alerting.Notification) {
	r, hasFailed := d.list.rolloutOf(n.Alert)
	if !hasFailed || r.Reason == "" || !n.Incident.Until.IsZero() {
		return
	}
	cause := r.Reason
	if found, isOfGate := strings.CutPrefix(cause, api.GateFailed); isOfGate {
		cause = "its gate found " + found
	}
	n.Incident.Kind, n.Incident.Cause, n.Incident.Rollout = api.IncidentAlert, history.Clip(cause), r.ID
}

// accountOf returns what people are told in place of the words, the severity and the times of an alert. It has no
// sentence while too little is known. It reports false if the alert needs none.
func (d *decider) accountOf(a api.Alert) (api.Incident, bool) {
	if deploys.IsOfCrashLoop(a) {
		loop, isKnown := d.CrashLoops[groupOf(a)]
		return loop, isKnown
	}
	return d.steadyOf(a)
}

// retell lets people hear of a trouble for as long as it lasts, which its account knows better than its rule does.
func (d *decider) retell(n *alerting.Notification) {
	account, hasAccount := d.accountOf(n.Alert)
	n.IsRetold = len(account.Summary) > 0
	switch {
	case hasAccount && !account.Until.IsZero():
		n.State = alerting.Ended
	case hasAccount && (n.State == alerting.Ended || !n.IsRetold), n.State == alerting.Ended && d.mayGoOn(n.Alert):
		n.State = alerting.Lingering
		n.Alert = withSeverity(n.Alert, account.Severity)
	}
	if n.IsRetold {
		account.ID, account.Key, account.Acknowledged = n.Incident.ID, n.Incident.Key, n.Incident.Acknowledged
		n.Incident = account
	}
}

// mayGoOn reports whether the trouble of an alert may go on, although that alert has ended.
func (d *decider) mayGoOn(a api.Alert) bool {
	if alerting.IncidentOf(a) != "" {
		return false
	}
	if a.Labels["trouble"] == lateCountsTrouble && d.Incidents.State.IsUnreported(groupOf(a)) {
		return true
	}
	// The alert of a worse step fires only when it has waited out its "for".
	topic := alerting.TopicOf(a)
	return slices.ContainsFunc(d.Rules.Pending, func(next api.Alert) bool {
		return !alerting.Worse(a.Severity(), next.Severity()) && maps.Equal(alerting.TopicOf(next), topic)
	})
}

// subjectOf returns what silences compare of an alert and its incident. One of them may be zero.
func (d *decider) subjectOf(a api.Alert, in *api.Incident) *silences.Subject {
	var harms []silences.Harm
	switch {
	case len(a.Labels) == 0, alerting.IsIncidentRule(a.Name()):
		harms = append(harms, d.harmOf(*in))
	case alerting.IsOfTraffic(a.Name()):
		harms = d.harmsBehind(a)
	}
	return silences.SubjectOf(a, in, d.lines[alerting.Key(a)].ID, harms...)
}

// harmOf returns an incident with all its places. Those are known only while it can still return.
func (d *decider) harmOf(in api.Incident) silences.Harm {
	h := silences.Harm{Incident: in}
	if followed := d.followed[in.Key]; followed != nil && (in.ID == "" || in.ID == d.Incidents.LatestIDs[in.Key]) {
		strands := make([]string, max(len(in.Episodes), 1))
		for i, e := range in.Episodes {
			strands[i] = e.Key
		}
		h.AllEndpoints, h.AllBackends = followed.HarmedBy(strands...)
	}
	return h
}
