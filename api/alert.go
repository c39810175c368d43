package api

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Alerts is the answer of GET /v1/alerts.
type Alerts struct {
	// Firing lists the alerts that fire now, the most severe first.
	Firing    []Alert         `json:"firing"`
	Receivers []AlertReceiver `json:"receivers"`
	// Silent says that a restored manager sends only the alerts of the groups that have reported to it.
	Silent bool `json:"silent,omitempty"`
	// Heard has those groups.
	Heard []binnacle.Group `json:"heard,omitempty"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// Alert is one result of an alert rule. Its labels identify it.
type Alert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	// Since is when the rule first gave this result.
	Since time.Time `json:"since"`
	// Redundant is set by the built-in rules that apply a fixed threshold to what incidents report.
	// Such an alert goes to Alertmanager and JSON webhooks. People are told of it only while its harm lasts,
	// and no incident covers it.
	Redundant bool `json:"redundant,omitempty"`
	// SilencedBy has the ids of the silences that match it now.
	SilencedBy []string `json:"silenced_by,omitempty"`
	// OpenAt names the receivers that have heard of it, and not yet of its end.
	OpenAt []string `json:"open_at,omitempty"`
}

// Name returns the name of the alert's rule.
func (a Alert) Name() string { return a.Labels["alertname"] }

// Summary says in one line what is wrong.
func (a Alert) Summary() string { return cmp.Or(a.Annotations["summary"], a.Name()) }

// Severity returns the label "severity", in any case. The words by which other tools call
// somebody at once count as critical, and any unknown value as a warning.
func (a Alert) Severity() Severity {
	switch strings.ToLower(strings.TrimSpace(a.Labels["severity"])) {
	case "critical", "crit", "error", "page", "fatal", "emergency", "high":
		return Critical
	case "info":
		return Info
	}
	return Warning
}

// AlertReceiver is the state of an Alertmanager, a webhook, a mailbox or a PagerDuty service.
type AlertReceiver struct {
	// Name is the format and a number, such as slack-1, unless it is stored.
	Name string `json:"name"`
	// Host is the host of its URL. The rest of the URL is a secret.
	Host string `json:"host"`
	// Severity is the lowest that it gets, and Groups are those that it hears of, with commas. Empty means all.
	Severity Severity `json:"severity,omitempty"`
	Groups   string   `json:"groups,omitempty"`
	// Services and Environments limit it likewise. An exclamation mark before a name excludes it.
	Services     string `json:"services,omitempty"`
	Environments string `json:"environments,omitempty"`
	// Weekly is when it gets the weekly message, such as "mon 09:00 Europe/Berlin".
	Weekly string `json:"weekly,omitempty"`
	// GroupsLeftOut lists the groups that those names do not select, with commas. A hyphen stands for the unnamed one.
	GroupsLeftOut string `json:"groups_left_out,omitempty"`
	// Hint says what is probably wrong with its URL or its filters.
	Hint string `json:"hint,omitempty"`
	// Waiting counts the alerts that are due and not yet delivered.
	Waiting int `json:"waiting"`
	// Unreached counts the critical ones among them that no receiver has taken for two minutes. They stop the heartbeat.
	Unreached int `json:"unreached,omitempty"`
	// Spared counts those of Unreached whose environment each pager leaves out. They page nobody, and stop no heartbeat.
	Spared int `json:"spared,omitempty"`
	// LastDelivery is when its present address last accepted a message or a test. If Error is empty too, no call was made.
	LastDelivery time.Time `json:"last_delivery,omitzero"`
	// Error says why the last attempt failed. It is empty after a success.
	Error string `json:"error,omitempty"`
	// Notice says what a test message lacked, such as a link. Only the outcome of a test has it.
	Notice string `json:"notice,omitempty"`
	// Format is that of its messages, such as slack or email.
	Format string `json:"format,omitempty"`
	// Flag names the flag that gives it, which may also be a variable or a key of the manager's file. It is empty for a
	// stored receiver.
	Flag string `json:"flag,omitempty"`
}

// Alerts calls GET /v1/alerts.
func (c *Client) Alerts(ctx context.Context) (Alerts, error) {
	return call[Alerts](ctx, c, http.MethodGet, "/v1/alerts", nil)
}

// TestAlert calls POST /v1/alerts/test and returns the outcome for each receiver.
func (c *Client) TestAlert(ctx context.Context) ([]AlertReceiver, error) {
	list, err := call[List[AlertReceiver]](ctx, c, http.MethodPost, "/v1/alerts/test", nil)
	return list.Items, err
}
