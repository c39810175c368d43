package manager

import (
	"context"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/logs/eventsink"
	"github.com/binnacle-project/binnacle/manager/health"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/receivers"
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

// openSetup opens the heartbeat, what admins set through the API, and the list of what is still missing.
func (m *Manager) openSetup(ctx context.Context) (err error) {
	m.receivers, err = receivers.Open(ctx, receivers.Options{
		State:       m.store,
		Notifier:    m.notifier,
		Flags:       m.alertFlags(),
		CompleteURL: m.prefix.Complete,
		Silence:     m.standby.Explain,
		Record:      eventsink.Sink{Events: m.events, Log: m.log}.Record,
		Log:         m.opts.Log,
	})
	if err != nil {
		return err
	}
	m.heart = heartbeat.New(heartbeat.Options{
		Settings:    m.opts.Heartbeat.settings(),
		Stored:      m.receivers.Watchdog,
		Rules:       m.ruleGroups,
		Receivers:   m.notifier.Receivers,
		Calls:       m.notifier.Calls(),
		IsSilent:    m.standby.IsSilent,
		Leads:       m.store.Leads,
		CutOffSince: m.group.CutOffSince,
		Log:         m.opts.Log,
		Metrics:     m.set,
	})
	m.setup, err = setup.Open(ctx, m.store, m.setupFacts, m.log)
	return err
}

func (m *Manager) alertFlags() receivers.Flags {
	o, watchdog := m.opts.Alerts, m.opts.Heartbeat.settings()
	flags := receivers.Flags{Only: o.FlagsOnly, PageURL: o.PageURL, HasPageURL: o.HasPageURL || o.PageURL != ""}
	flags.HeartbeatHost = watchdog.Host()
	switch {
	case watchdog.URLFile != "":
		flags.HeartbeatFlag = "--alert-heartbeat-url-file"
	case watchdog.IsSet(), o.HasHeartbeat:
		flags.HeartbeatFlag = "--alert-heartbeat-url"
	}
	return flags
}

func (m *Manager) setupFacts() setup.Facts {
	all := m.notifier.Receivers()
	f := setup.Facts{
		Receivers:       all,
		Unheard:         map[binnacle.Group]string{},
		Settings:        m.receivers.Settings(m.heart),
		HasManagedNodes: m.seatsHeld() > 0,
		HasBackup:       m.opts.backsUpElsewhere() || m.safekeeping.WasDownloaded(),
		Prefix:          string(m.prefix),
	}
	directory := m.senders.Directory()
	for _, expected := range m.senders.Reporting() {
		if health.IsUnheard(all, expected.Group) {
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
