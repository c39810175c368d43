package manager

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/health"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/setup"
)

// HeartbeatOptions name the watchdog to which the manager proves that it can alert.
type HeartbeatOptions struct {
	// URL is called each minute; empty means no heartbeat. URLFile holds it instead.
	URL, URLFile string
	// TokenFile holds a bearer token for the watchdog. It may be empty.
	TokenFile string
}

func (o HeartbeatOptions) settings() heartbeat.Settings { return heartbeat.Settings(o) }

func (m *Manager) heartbeatFeature() feature.Feature {
	return heartbeat.Feature(heartbeat.Options{
		Settings:    m.opts.Heartbeat.settings(),
		Rules:       m.ruleGroups,
		Receivers:   m.notifier.Receivers,
		Leads:       m.store.Leads,
		CutOffSince: m.group.CutOffSince,
		Log:         m.opts.Log,
		Metrics:     m.set,
	})
}

func (m *Manager) openSetup(ctx context.Context) (err error) {
	m.setup, err = setup.Open(ctx, m.store, m.setupFacts, m.log)
	return err
}

func (m *Manager) setupFacts() setup.Facts {
	receivers := m.notifier.Receivers()
	f := setup.Facts{
		HasReceiver:     len(receivers) > 0,
		Unheard:         map[binnacle.Group]string{},
		HasPageURL:      m.opts.Alerts.PageURL != "",
		HasHeartbeat:    m.opts.Heartbeat.settings().IsSet(),
		HasManagedNodes: m.seatsHeld() > 0,
		Prefix:          string(m.prefix),
	}
	directory := m.senders.Directory()
	for _, expected := range m.senders.Reporting() {
		if health.IsUnheard(receivers, expected.Group) {
			f.Unheard[expected.Group] = directory.NameOf(expected.Group)
		}
	}
	for _, sender := range m.senders.WithoutReplaced(m.activity.Unmanaged()) {
		if sender.Gateway {
			f.Versions = append(f.Versions, sender.Version)
		}
	}
	return f
}
