// Package notifications decides what people and programs are told. Its one function, Decide, has no clock, lock or
// I/O. The notifier delivers its list, and the status and the API show the same.
//
// raise.go finds the alerts that fire. notification.go gives each its facts, its silences and its all-clear, and
// cover.go what stands for it. fixed.go does so for fixed rules, strands.go for incidents with several causes, and
// list.go has the result.
package notifications

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/thresholds"
)

// Facts are all that Decide knows beside its last result. It changes none of them.
type Facts struct {
	Now        time.Time
	Rules      evaluator.Results
	Incidents  incident.View
	Marks      importance.Table
	Silences   silences.Set
	Names      wording.Names
	Recipients alerting.Recipients
	// Thresholds has the alerts of a team's thresholds. Watched has what those and the conversations are about, by id.
	Thresholds []api.Alert
	Watched    map[string]thresholds.Subject

	// These are needed only for the alerts about them.
	SilentGroups []incident.Silence
	CrashLoops   map[binnacle.Group]api.Incident
	Rollouts     map[binnacle.Group]FailedRollout
}

// A FailedRollout is the last one of its group. IsBlamed says that an incident names it.
type FailedRollout struct {
	api.Rollout
	IsBlamed bool
}

// A decider is one call of Decide.
type decider struct {
	Facts
	before, list List
	// byKey has the present record of each key, and followed what else is known of those of the traffic.
	byKey, byID map[string]*history.Record
	followed    map[string]*episodes.Incident
	// lines has, by an alert's key, the line of the summary that people see in its place.
	lines map[string]api.Incident
	// isListed has the notifications so far.
	isListed map[identity]bool
}

type identity struct {
	readers alerting.Readers
	labels  uint64
	former  string
}

// Decide returns the list that follows from the one before and the present facts.
func Decide(before List, facts Facts) List {
	d := &decider{Facts: facts, before: before, isListed: map[identity]bool{}}
	d.list = List{Now: facts.Now, Silences: facts.Silences, rollouts: facts.Rollouts, paged: map[episodes.Rule]bool{}}
	d.index()
	raised := d.raise()
	d.markIncidents(d.pair(raised))
	for _, a := range raised {
		d.add(alerting.Conversation{Alert: a, Readers: alerting.Programs}, alerting.Firing)
		d.add(alerting.Conversation{Alert: d.forPeople(a), Readers: alerting.People}, alerting.Firing)
	}
	for _, c := range d.Recipients.Conversations {
		d.add(c, alerting.Ended)
	}
	d.followFixedRules()
	if len(d.list.Notifications) > 0 {
		d.isBefore(d.Silences.NextChange(d.Now))
	}
	return d.list
}

func (d *decider) index() {
	d.byKey, d.byID, d.followed = map[string]*history.Record{}, map[string]*history.Record{}, map[string]*episodes.Incident{}
	for i := range d.Incidents.Stored {
		r := &d.Incidents.Stored[i]
		d.byID[r.ID] = r
		if r.Until.IsZero() {
			d.byKey[r.Key] = r
		}
	}
	for i := range d.Incidents.Current {
		r := &d.Incidents.Current[i]
		d.byID[r.ID], d.byKey[r.Key] = r, r
		d.list.Current = append(d.list.Current, r.Incident)
	}
	for _, in := range d.Incidents.State.Incidents {
		d.followed[in.Key] = in
	}
}

// pair finds the lines that stand for alerts. It returns the most severe alert of each incident that lasts, by its id.
func (d *decider) pair(raised []api.Alert) map[string]api.Alert {
	alerts := map[string]api.Alert{}
	d.lines = map[string]api.Incident{}
	// The oldest of several lines stands for their alert.
	latestFirst := slices.SortedFunc(maps.Values(d.byKey), func(a, b *history.Record) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(len(b.ID), len(a.ID)), cmp.Compare(b.ID, a.ID))
	})
	for _, a := range slices.Backward(raised) {
		key := alerting.Key(a)
		for _, r := range latestFirst {
			switch {
			case r.ID == "" || !r.Until.IsZero():
			case r.Key == key:
				alerts[r.ID] = a
			case standsFor(&r.Incident, a):
				alerts[r.ID], d.lines[key] = a, r.Incident
			}
		}
	}
	return alerts
}

// standsFor reports whether an incident is the line that the summary shows in place of an alert.
func standsFor(in *api.Incident, a api.Alert) bool {
	if in.Kind != api.IncidentOther || len(in.Summary) == 0 {
		return false
	}
	t := api.Trouble{Key: in.Key, Severity: in.Severity, Subject: in.Summary[0].Text}
	if len(in.Groups) == 1 {
		t.Group = in.Groups[0]
	}
	return alerting.Tells(a, t)
}

// markIncidents finds the silences of the incidents that last or can return.
func (d *decider) markIncidents(alerts map[string]api.Alert) {
	d.list.Open, d.list.silencedBy = map[string]*silences.Subject{}, map[string][]string{}
	for _, r := range slices.Concat(d.Incidents.Stored, d.Incidents.Current) {
		if !silences.IsOpen(&r.Incident, d.Now) {
			continue
		}
		sub := d.subjectOf(alerts[r.ID], &r.Incident)
		ids := d.Silences.Matching(sub, d.Now)
		if ids == nil {
			ids = heldAmong(hearing{}, d.strandsOf(&r)).silencedBy
		}
		d.list.silencedBy[cmp.Or(r.ID, r.Key)] = ids
		if r.ID != "" && r.Until.IsZero() {
			d.list.Open[r.ID] = sub
		}
	}
	d.list.Current = d.list.Marked(d.list.Current...)
}

// add lists the notifications of a conversation, unless the list has them.
func (d *decider) add(c alerting.Conversation, state alerting.State) {
	present := d.recordOf(c.Alert)
	id := identity{readers: c.Readers, labels: model.LabelsToSignature(c.Labels)}
	if !d.isListed[id] {
		d.isListed[id] = true
		d.list.Notifications = append(d.list.Notifications, d.notificationOf(c, state, present))
	}
	id.former = c.IncidentID
	if !d.isListed[id] && c.IncidentID != present.ID {
		d.isListed[id] = true
		n := d.notificationOf(c, alerting.Ended, *cmp.Or(d.byID[c.IncidentID], new(history.Record)))
		n.Former, n.State, n.Alert.Labels = c.IncidentID, alerting.Ended, c.Labels
		d.list.Notifications = append(d.list.Notifications, n)
	}
}

// recordOf returns the present record of an alert, or zero.
func (d *decider) recordOf(a api.Alert) history.Record {
	key := alerting.Key(a)
	if alerting.IsTroubleRule(a.Name()) { // It has no record beside that of its line.
		key = d.lines[key].Key
	}
	return *cmp.Or(d.byKey[key], new(history.Record))
}

// isBefore reports whether a time is still to come, and then has the list renewed at that time.
func (d *decider) isBefore(t time.Time) bool {
	isAhead := d.Now.Before(t)
	if isAhead && (d.list.Next.IsZero() || t.Before(d.list.Next)) {
		d.list.Next = t
	}
	return isAhead
}
