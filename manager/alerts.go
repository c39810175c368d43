package manager

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/alerting/evaluator"
	"github.com/binnacle-project/binnacle/alerting/notify"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
	tsmetrics "github.com/binnacle-project/binnacle/telemetry/metrics"
)

// AlertOptions say which alert rules the manager evaluates and whom it tells.
type AlertOptions struct {
	notify.Settings
	// RulesFile replaces the built-in rules; empty keeps them.
	RulesFile string
	// Interval is the time between evaluations; 0 means the default.
	Interval time.Duration
	// Cluster is the label "cluster" of the alerts that are sent; empty means the
	// cluster's id.
	Cluster string
}

func defaultAlertOptions() AlertOptions {
	return AlertOptions{Settings: notify.Settings{Repeat: notify.DefaultRepeat, Timeout: notify.DefaultTimeout, PagerDutyURL: notify.DefaultPagerDutyURL}, Interval: ownInterval}
}

// The bounds of AlertOptions.Interval. After a restart an alert is back with the
// fourth evaluation at the latest, and the notifier waits two minutes for it.
const minAlertInterval, maxAlertInterval = 100 * time.Millisecond, 30 * time.Second

func (o AlertOptions) validate() error {
	err := o.Validate()
	if o.Interval != 0 && (o.Interval < minAlertInterval || o.Interval > maxAlertInterval) {
		err = errors.Join(err, fmt.Errorf("--alert-interval %v: want %v to %v", o.Interval, minAlertInterval, maxAlertInterval))
	}
	return err
}

// openAlerts connects the rule engine to the stores and to the receivers.
func (m *Manager) openAlerts() (err error) {
	o := m.opts.Alerts
	if m.notifier, err = notify.Open(notify.Options{
		Settings: o.Settings, Dir: filepath.Join(m.opts.DataDir, "alerts"),
		Labels: map[string]string{"cluster": m.clusterLabel()}, Store: m.store,
		Leads: m.store.Leads, CutOffSince: m.group.CutOffSince, Instance: m.name,
		// The history and the silences open later, since they read the rules.
		Incident: func(a api.Alert, id string) (api.Incident, bool) {
			in, ok := m.silences.Incident(a, id)
			if cause := m.incidents.CauseOf(a); cause != "" && id == "" { // the history may not have the alert yet
				in.Kind, in.Cause, ok = api.IncidentAlert, cause, true
			}
			return in, ok
		},
		Silenced: func(a api.Alert, in api.Incident, at time.Time) bool { return m.silences.Matching(a, in, at) != nil },
		Covered:  func(a api.Alert) bool { return m.incidents.Covers(a) },
		Sent: func(ctx context.Context, id, text string) error {
			return m.incidents.Append(ctx, id, api.TimelineEntry{Kind: "notified", Text: text})
		},
		Damaged: m.damaged, Log: m.opts.Log, Metrics: m.set,
	}); err != nil {
		return fmt.Errorf("set up the alert receivers: %w", err)
	}
	if m.alerts, err = evaluator.New(evaluator.Options{
		RulesFile: o.RulesFile, Interval: cmp.Or(o.Interval, ownInterval), PageURL: o.PageURL,
		Query: m.queryForAlerts, WriteOwn: m.writeMetrics,
		OwnLabels:  labels.FromStrings(binnacle.LabelJob, binnacle.ServiceManager, binnacle.LabelInstance, m.name),
		Appendable: ruleResults{m}, Queryable: m.metrics.Queryable(),
		Notify: m.notifier.Update, Hold: m.notifier.Hold, Log: m.opts.Log, Metrics: m.set,
	}); err != nil {
		return fmt.Errorf("--alert-rules: %w", err)
	}
	m.set.RegisterMetricsWriter(m.writeSituation)
	return nil
}

func (m *Manager) clusterLabel() string {
	return cmp.Or(m.opts.Alerts.Cluster, string(m.authority.Cluster()))
}

func (m *Manager) openSilences(ctx context.Context) (err error) {
	m.silences, err = silences.Open(ctx, silences.Options{
		State: m.store, History: m.incidents, Firing: m.alerts.Firing, Cluster: m.clusterLabel(), Log: m.opts.Log.With("component", "alerts"),
		NodeName: func(id binnacle.NodeID) string {
			rec, _ := m.registry.Record(id)
			return cmp.Or(rec.Name, string(id))
		},
	})
	return err
}

// ruleGroups serves the metrics store, which opens before the rules.
func (m *Manager) ruleGroups() []*rules.Group { return m.alerts.Groups() }

// queryForAlerts fails while the store takes nothing. The missing data would resolve
// every alert about traffic otherwise.
func (m *Manager) queryForAlerts(ctx context.Context, expr string, at time.Time) (promql.Vector, error) {
	if m.metrics.ReadOnly() {
		return nil, tsmetrics.ErrReadOnly
	}
	return m.metrics.Query(ctx, expr, at)
}

// writeSituation writes the metrics that exist for alert rules to read.
func (m *Manager) writeSituation(w io.Writer) {
	m.operatorAPI.WriteGauges(w) // it opens later, and before anything reads the metrics

	// Binnacle renews all other certificates by itself.
	if m.opts.TLSCert != "" && m.pageTLS != nil {
		if cert, err := m.pageTLS.GetCertificate(&tls.ClientHelloInfo{}); err == nil && cert.Leaf != nil {
			fmt.Fprintln(w, "binnacle_certificate_expiry_timestamp_seconds", cert.Leaf.NotAfter.Unix())
		}
	}
}
