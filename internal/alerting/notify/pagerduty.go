package notify

import (
	"maps"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/brief"
)

// DefaultPagerDutyURL is the Events API v2 of PagerDuty's US region.
const DefaultPagerDutyURL = "https://events.pagerduty.com/v2/enqueue"

// The limits of the Events API.
const (
	maxDedupKey      = 255
	maxSummary       = 1024
	routingKeyLength = 32
	// maxDetails keeps an event below 512 KB, however JSON escapes its texts.
	maxDetails = 50
	// pagerDutyPause keeps to 120 events a minute.
	pagerDutyPause = 500 * time.Millisecond
)

// pagerDuty is one event. An escalation, a return and a new page each have a key of their own. PagerDuty
// notifies nobody of a trigger for an incident that was acknowledged there, and the manager does
// not learn of such an acknowledgement.
//
// Source: PagerDuty's Events API v2, "Send an Alert Event", "Event Action Behavior".
func (m message) pagerDuty() any {
	n := m.alerts[0]
	severity, _ := n.says()
	it := m.itemOf(n)
	action, key := "trigger", n.pageKey()
	switch n.step {
	case stepAcknowledge:
		action = "acknowledge"
	case stepEnd:
		action = "resolve"
	}
	details := object{"description": short(n.Annotations["description"])}
	for _, name := range slices.Sorted(maps.Keys(n.Labels))[:min(len(n.Labels), maxDetails)] {
		details[short(name)] = short(n.Labels[name])
	}
	for _, l := range it.Lines {
		details[string(l.Label)] = short(brief.Text(l.Text, m.clock))
	}
	payload := object{
		"summary": clip(m.sentence(it.Brief), maxSummary), "severity": severity, "source": clip(m.title(), maxDedupKey),
		"timestamp": n.Since.UTC().Format(time.RFC3339), "class": short(n.Name()), "custom_details": details,
	}
	if group := n.Labels["group"]; group != "" {
		payload["group"] = short(group)
	}
	event := object{"routing_key": m.routingKey, "event_action": action, "dedup_key": key, "payload": payload, "client": "Binnacle"}
	if link := m.link(n.target()); link != "" {
		event["client_url"], event["links"] = link, []object{{"href": link, "text": linkLabel(n.target())}}
	}
	return event
}
