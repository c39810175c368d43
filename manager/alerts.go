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

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
	"github.com/binnacle-project/binnacle/manager/internal/oncall"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/marking"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/objectives"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/thresholds"
	"github.com/binnacle-project/binnacle/manager/operatorapi"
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
	// Marks has those of vital and optional endpoints, each as in "vital POST /orders service=shop".
	Marks []string
	// Thresholds has alerts on traffic, each as in "requests below 10 in 5m route=POST /checkout service=shop".
	Thresholds []string
	// FlagsOnly turns off the receivers, the heartbeat and the address for links that are set through the API.
	FlagsOnly bool
	// HasPageURL and HasHeartbeat say that PageURL and Options.Heartbeat win over those of the API even if they are empty.
	HasPageURL, HasHeartbeat bool
}

func defaultAlertOptions() AlertOptions {
	return AlertOptions{Settings: notify.Settings{Repeat: notify.DefaultRepeat, Timeout: notify.DefaultTimeout, PagerDutyURL: notify.DefaultPagerDutyURL}, Interval: ownInterval}
}

// The bounds of AlertOptions.Interval. After a restart an alert is back with the
// fourth evaluation at the latest, and the notifier waits two minutes for it.
const minAlertInterval, maxAlertInterval = 100 * time.Millisecond, 30 * time.Second

func (o AlertOptions) validate() error {
	err := errors.Join(o.Validate(), marking.CheckFlags(o.Marks), thresholds.CheckFlags(o.Thresholds))
	if o.Interval != 0 && (o.Interval < minAlertInterval || o.Interval > maxAlertInterval) {
		err = errors.Join(err, fmt.Errorf("--alert-interval %v: want %v to %v", o.Interval, minAlertInterval, maxAlertInterval))
	}
	return err
}

// openOnCall opens the incidents, the operator API, the alert rules and the receivers.
func (m *Manager) openOnCall(ctx context.Context, status operatorapi.Options) error {
	o := m.opts.Alerts
	s, err := oncall.Open(ctx, oncall.Options{
		Incidents: m.incidentOptions(),
		Status:    status,
		Rules: evaluator.Options{
			RulesFile: o.RulesFile, Interval: cmp.Or(o.Interval, ownInterval), PageURL: o.PageURL,
			WriteOwn: m.writeMetrics, Appendable: ruleResults{m},
		},
		Receivers: notify.Options{
			Settings: o.Settings, Dir: filepath.Join(m.opts.DataDir, "alerts"),
			Leads: m.store.Leads, CutOffSince: m.group.CutOffSince,
			Damaged: m.damaged,
		},
		Marks:      marking.Options{Flags: o.Marks},
		Thresholds: thresholds.Options{Flags: o.Thresholds},
		Pipeline:   m.pipeline,
		Objectives: objectives.Options{Store: m.consumers, Fleet: &m.exporters, Traffic: func() traffic.Reader {
			return traffic.Reader{Metrics: m.evidence(), Unreplicated: m.replication.MissingCounts, NodeName: m.nodeName}
		}},
		Log:     m.opts.Log,
		DataDir: m.opts.DataDir,
		Cluster: cmp.Or(o.Cluster, string(m.authority.Cluster())),
		Metrics: m.set,
	})
	if err != nil {
		return err
	}
	m.incidents = s.Incidents
	m.objectives = s.Objectives
	m.operatorAPI = s.API
	m.alerts = s.Rules
	m.notifier = s.Notifier
	m.silences = s.Silences
	m.standby = s.Standby
	m.backendFollowers = s.BackendFollowers()
	m.set.RegisterMetricsWriter(m.writeCertificateExpiry)
	return nil
}

// ruleGroups serves the metrics store, which opens before the rules.
func (m *Manager) ruleGroups() []*rules.Group { return m.alerts.Groups() }

// writeCertificateExpiry writes the metric that an alert rule reads.
func (m *Manager) writeCertificateExpiry(w io.Writer) {
	// Binnacle renews all other certificates by itself.
	if m.opts.TLSCert != "" && m.pageTLS != nil {
		if cert, err := m.pageTLS.GetCertificate(&tls.ClientHelloInfo{}); err == nil && cert.Leaf != nil {
			fmt.Fprintln(w, "binnacle_certificate_expiry_timestamp_seconds", cert.Leaf.NotAfter.Unix())
		}
	}
}
