package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// This file takes the notifications, and finds that of each conversation.

// A list has the notifications of one update, with the labels that the Notifier adds. It is never changed.
type list struct {
	all   []alerting.Notification
	byKey map[listKey]*alerting.Notification
}

type listKey struct {
	readers        alerting.Readers
	labels, former string
}

// keyIn lets people find the former incident of a conversation whose severity has just changed.
func keyIn(readers alerting.Readers, a api.Alert, former string) listKey {
	if readers == alerting.People && former != "" && alerting.IncidentOf(a) != "" {
		return listKey{readers, alerting.Key(a), former}
	}
	return listKey{readers, fingerprint(a.Labels), former}
}

// Update replaces the notifications, and has the receivers look at them now. The alerts that they lack are resolved.
// They must answer the last Recipients, or some conversations wait for the next update. Update waits for no receiver.
func (n *Notifier) Update(all []alerting.Notification) {
	n.Refresh(all)
	for _, r := range n.all() {
		r.wakeUp()
	}
}

// Refresh is Update for notifications that can wait for each receiver's next look.
func (n *Notifier) Refresh(all []alerting.Notification) {
	l := &list{all: slices.Clone(all), byKey: map[listKey]*alerting.Notification{}}
	for i := range slices.Backward(l.all) { // The first of a key stays.
		one := &l.all[i]
		one.Alert = n.withLabels(one.Alert)
		one.SilencedBy = nil // A queue stores its alerts.
		l.byKey[keyIn(one.Readers, one.Alert, one.Former)] = one
	}
	n.updating.Lock()
	defer n.updating.Unlock()
	n.latest = l
	for _, r := range n.all() {
		r.update(l)
	}
}

// Recipients returns what the receivers need notifications for.
func (n *Notifier) Recipients() (all alerting.Recipients) {
	for _, r := range n.all() {
		readers := readersOf(r.target.format)
		if groups := r.groupSet(); readers == alerting.People && groups.Narrows() {
			all.Selections = append(all.Selections, groups)
		}
		r.mu.Lock()
		for _, e := range r.queue {
			c := alerting.Conversation{Alert: e.Alert, Readers: readers, IncidentID: e.Incident.ID, IsOpen: e.open(), Ended: e.Ended}
			c.Labels = maps.Clone(c.Labels)
			maps.DeleteFunc(c.Labels, func(name, value string) bool { return n.opts.Labels[name] == value })
			all.Conversations = append(all.Conversations, c)
		}
		r.mu.Unlock()
	}
	return all
}

func (r *receiver) update(l *list) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var alerts []api.Alert
	for i := range l.all {
		if r.hasLocked(&l.all[i]) {
			alerts = append(alerts, l.all[i].Alert)
		}
	}
	r.list = l
	r.dropped.Add(r.queue.update(alerts, r.target.format, time.Now().UTC()))
	signal(r.refreshed)
}

// hasLocked reports whether the alert of a notification fires for this receiver.
func (r *receiver) hasLocked(n *alerting.Notification) bool {
	if n.Readers != readersOf(r.target.format) || n.State == alerting.Ended {
		return false
	}
	e := r.queue[keyOf(n.Alert, r.target.format)]
	isOpen := e != nil && e.open()
	switch {
	case n.State == alerting.Lingering:
		return isOpen && !e.resolved()
	case n.Readers == alerting.People && alerting.IsOfSilentGateways(n.Alert):
		// It must not stand for the alert of another group in the same incident.
		return r.groupSet().Has(groupOf(n.Alert)) || (isOpen && groupOf(e.Alert) == groupOf(n.Alert))
	}
	// Nobody is woken for a receiver while others take its critical alerts.
	return r.target.format != formatPagerDuty || n.Name() != alerting.UndeliveredRule
}

// notificationOf returns that of the copy of an entry, or nil if the list is older than the entry. It ends a
// conversation whose labels have passed to another incident.
func (r *receiver) notificationOf(e *entry, l *list) *alerting.Notification {
	present := r.partOf(l.find(readersOf(r.target.format), e.Alert, ""))
	if present == nil || e.Incident.ID == "" || e.Incident.ID == present.Incident.ID {
		return present
	}
	former := r.partOf(l.find(present.Readers, e.Alert, e.Incident.ID))
	isOfTraffic := alerting.IncidentOf(e.Alert) != ""
	switch {
	case e.resolved(), e.isHeld(), isOfTraffic && former == nil, former != nil && present.Incident.Key == "":
		return former
	case !isOfTraffic, !e.open(), former.Incident.Until.IsZero(), !present.Incident.Since.After(former.Incident.Until):
		return present
	}
	// The alert that fires is of the other incident, and is owed from now on.
	e.Ended, e.isReplaced, e.Next = time.Now(), true, new(e.Alert)
	return former
}

// find returns a notification, or nil. l may be nil.
func (l *list) find(readers alerting.Readers, a api.Alert, former string) *alerting.Notification {
	if l == nil {
		return nil
	}
	return l.byKey[keyIn(readers, a, former)]
}

// partOf returns what a notification says of the groups that the receiver's filter admits. n may be nil.
func (r *receiver) partOf(n *alerting.Notification) *alerting.Notification {
	if n == nil || !n.IsShared || n.Readers != alerting.People {
		return n
	}
	admitted := r.groupSet()
	own := slices.DeleteFunc(slices.Clone(n.Incident.Groups), func(g binnacle.Group) bool { return !admitted.Has(g) })
	if len(own) == 0 || len(own) == len(n.Incident.Groups) {
		return n
	}
	if i := slices.IndexFunc(n.Parts, func(part alerting.Notification) bool { return slices.Equal(part.Of, own) }); i >= 0 {
		return &n.Parts[i]
	}
	return nil
}
