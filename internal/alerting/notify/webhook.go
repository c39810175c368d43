package notify

import (
	"crypto/sha256"
	"fmt"
	"maps"

	"github.com/prometheus/common/model"
)

// This file writes Alertmanager's webhooks, version 4, as one that groups by all labels would send them. Pagers open
// and close a page by what they find at the top of a request: Grafana OnCall by groupKey, and GoAlert by the common
// summary. So a request has one alert, and both stay the same from its start to its end.

// A page is what a pager knows a conversation by.
type page struct {
	GroupKey string `json:"group_key"`
	Summary  string `json:"summary"`
}

// pageOf returns the page of a notice. Labels return with each incident of one cause, and a restored copy has them
// too. The key therefore ends with that of PagerDuty, which tells those apart.
func (m message) pageOf(n notice) page {
	if n.Page != (page{}) {
		return n.Page
	}
	labels := model.LabelSet{}
	for name, value := range n.Labels {
		labels[model.LabelName(name)] = model.LabelValue(value)
	}
	key := "{}:" + labels.String() + ":" + n.dedupKey()
	summary := m.wire(n).Annotations["summary"]
	if summary == "" {
		summary = n.Name()
	}
	sum := sha256.Sum256([]byte(key))
	return page{GroupKey: key, Summary: fmt.Sprintf("%s [%x]", short(summary), sum[:4])}
}

// namePages stores the pages of new conversations before their first attempt. That may arrive although it fails,
// and the next would have a summary with other figures.
func (r *receiver) namePages(batch []notice) {
	var isChanged bool
	r.mu.Lock()
	for i, n := range batch {
		if e := r.queue[keyOf(n.Alert, formatJSON)]; e != nil && n.Page == (page{}) {
			e.Page = r.message(batch).pageOf(n)
			batch[i].Page = e.Page
			isChanged = true
		}
	}
	r.mu.Unlock()
	if isChanged {
		r.save()
	}
}

// json is the body for a webhook.
func (m message) json() any {
	n := m.alerts[0]
	a, p := m.wire(n), m.pageOf(n)
	a.Status, a.Fingerprint = "firing", fingerprint(n.Labels)
	if n.resolved() {
		a.Status = "resolved"
	}
	common := map[string]string{}
	maps.Copy(common, a.Annotations)
	common["summary"] = p.Summary
	return object{
		"version": "4", "receiver": m.receiver, "status": a.Status, "alerts": []wireAlert{a}, "truncatedAlerts": 0,
		"groupKey": p.GroupKey, "groupLabels": n.Labels, "commonLabels": n.Labels, "commonAnnotations": common, "externalURL": m.page,
	}
}
