package notify

import (
	"maps"
	"strings"
	"time"
)

// The formats of receivers.
const (
	formatAlertmanager = "alertmanager"
	formatJSON         = "json"
	formatSlack        = "slack"
	formatTeams        = "teams"
)

// formats make the JSON body of a request.
var formats = map[string]func(message) any{
	formatAlertmanager: message.alertmanager,
	formatJSON:         message.json,
	formatSlack:        message.slack,
	formatTeams:        message.teams,
}

// message is what one request tells.
type message struct {
	receiver string
	page     string  // the manager's page; may be empty
	alerts   []entry // at least one; firing ones first
	now      time.Time
}

type object = map[string]any

// link returns the address of the alerts on the page, or "".
func (m message) link() string {
	if m.page == "" {
		return ""
	}
	return strings.TrimRight(m.page, "/") + "/alerts"
}

const (
	// Alertmanager keeps alerts in memory only and expects to hear of them again and
	// again. It resolves an alert by itself when its lifetime has passed.
	alertmanagerRepeat   = time.Minute
	alertmanagerLifetime = 4 * alertmanagerRepeat
)

type wireAlert struct {
	Status       string            `json:"status,omitempty"`
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL,omitempty"`
	Fingerprint  string            `json:"fingerprint,omitempty"`
}

func (m message) wire(e entry) wireAlert {
	return wireAlert{Labels: e.Labels, Annotations: e.Annotations, StartsAt: e.Since, EndsAt: e.Ended, GeneratorURL: m.link()}
}

// alertmanager is the body of POST /api/v2/alerts.
func (m message) alertmanager() any {
	var list []wireAlert
	for _, e := range m.alerts {
		a := m.wire(e)
		if !e.resolved() {
			a.EndsAt = m.now.Add(alertmanagerLifetime)
		}
		if a.EndsAt.Before(a.StartsAt) { // the clock was set back; Alertmanager would refuse it for ever
			a.StartsAt = a.EndsAt
		}
		list = append(list, a)
	}
	return list
}

// json has the shape of Alertmanager's own webhooks, version 4, which many services
// read already.
func (m message) json() any {
	var list []wireAlert
	labels, annotations := maps.Clone(m.alerts[0].Labels), maps.Clone(m.alerts[0].Annotations)
	for _, e := range m.alerts {
		a := m.wire(e)
		a.Status, a.Fingerprint = "firing", fingerprint(e.Alert).String()
		if e.resolved() {
			a.Status = "resolved"
		}
		list = append(list, a)
		maps.DeleteFunc(labels, func(k, v string) bool { return e.Labels[k] != v })
		maps.DeleteFunc(annotations, func(k, v string) bool { return e.Annotations[k] != v })
	}
	return object{
		"version": "4", "receiver": m.receiver, "status": list[0].Status, "alerts": list,
		"groupLabels": object{}, "commonLabels": labels, "commonAnnotations": annotations, "externalURL": m.page,
	}
}
