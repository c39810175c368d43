package notify

import (
	"sync"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
)

// A story returns what is known of an alert and its incident with an id, or its present one if that is empty.
type story func(a api.Alert, id string) alerting.Notification

// about returns a notification with an incident and its all-clear.
func about(in api.Incident) *alerting.Notification {
	n := &alerting.Notification{Incident: in}
	_, n.AllClear = alerting.AllClearOf(&in)
	return n
}

// storyOf returns a story that knows only incidents.
func storyOf(incidentOf func(api.Alert) api.Incident) story {
	return func(a api.Alert, _ string) alerting.Notification { return *about(incidentOf(a)) }
}

// silencing returns a story in which the alerts of a node are silenced.
func silencing(node string) story {
	return func(a api.Alert, _ string) alerting.Notification {
		return alerting.Notification{IsSilenced: a.Labels["node"] == node}
	}
}

// A feed gives a Notifier the notifications of some alerts. The manager's decision is out of this package's reach.
type feed struct {
	*Notifier

	mu     sync.Mutex // guards what follows
	story  story      // may be nil
	firing []api.Alert
}

// Update replaces the alerts that fire.
func (f *feed) Update(firing []api.Alert) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.firing = firing
	f.Notifier.Update(f.listLocked())
}

// refresh follows a change of the story.
func (f *feed) refresh() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Refresh(f.listLocked())
}

func (f *feed) tell(s story) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.story = s
}

func (f *feed) listLocked() (list []alerting.Notification) {
	add := func(a api.Alert, readers alerting.Readers, state alerting.State, id string) {
		var n alerting.Notification
		if f.story != nil {
			n = f.story(a, id)
		}
		n.Alert, n.Readers, n.State, n.Former = a, readers, state, id
		n.Incident.Key = n.Incident.ID
		n.IsCovered = a.Redundant && readers == alerting.People
		list = append(list, n)
	}
	for _, a := range f.firing {
		add(a, alerting.Programs, alerting.Firing, "")
		add(a, alerting.People, alerting.Firing, "")
	}
	for _, c := range f.Recipients().Conversations {
		add(c.Alert, c.Readers, alerting.Ended, "")
		if c.IncidentID != "" {
			add(c.Alert, c.Readers, alerting.Ended, c.IncidentID)
		}
	}
	return list
}
