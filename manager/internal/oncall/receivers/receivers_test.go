package receivers

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// A lab is a Store with its notifier. No alert fires, so nothing is sent.
type lab struct {
	*Store
	events []string
}

func openLab(t *testing.T, store *state.Store, flags Flags) *lab {
	l := new(lab)
	settings := notify.Settings{Webhooks: []string{"slack=https://chat.invalid/flag"}}
	n, err := notify.Open(notify.Options{Settings: settings, Dir: t.TempDir(), Log: testkit.Log(t), Metrics: metrics.NewSet()})
	if err != nil {
		t.Fatal(err)
	}
	l.Store, err = Open(t.Context(), Options{
		State: store, Notifier: n, Flags: flags, Log: testkit.Log(t),
		CompleteURL: func(address string) string { return address },
		Record:      func(_ context.Context, e api.Event) { l.events = append(l.events, e.Kind) },
	})
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() { _ = l.run(t.Context()) }) // It returns only nil.
	t.Cleanup(wg.Wait)
	return l
}

func (l *lab) names() (names []string) {
	for _, r := range l.o.Notifier.Receivers() {
		names = append(names, r.Name)
	}
	return names
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("got the error %v; want %q", err, want)
	}
}

func TestNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLab(t, statetest.Memory(t), Flags{})
		add := func(name, path, want string) {
			t.Helper()
			_, err := l.add(t.Context(), api.ReceiverSettings{Name: name, URL: "https://hooks.slack.com/" + path})
			wantError(t, err, want)
			time.Sleep(time.Second)
		}
		add("", "a", "")
		add("", "b", "")
		add("other", "a", "the receiver slack sends there already")
		add("slack", "c", "already")
		add("slack-2", "c", "kept for the receivers of flags")
		add(`a"b`, "c", "name: want")
		if got, want := l.names(), []string{"slack-1", "slack", "slack.2"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
		err := l.remove(t.Context(), "slack-1")
		wantError(t, err, "comes from --alert-webhook")
	})
}

func TestAnotherServerNeedsTheSecretAgain(t *testing.T) {
	mail := api.ReceiverSettings{Format: "email", To: "ops@example.com", Server: "smtp://mail.example.com", User: "a@example.com", Password: "s3cret"}
	pager := api.ReceiverSettings{Format: "pagerduty", Key: strings.Repeat("k", 32)}
	chat := api.ReceiverSettings{Format: "slack", URL: "https://chat.invalid/s3cret"}
	for name, c := range map[string]struct {
		old            api.ReceiverSettings
		change         func(*api.ReceiverSettings)
		isRefused      bool
		event          string
		isAnotherPlace bool
	}{
		"the usual port":   {old: mail, change: func(s *api.ReceiverSettings) { s.Server += ":587" }},
		"a new password":   {old: mail, change: func(s *api.ReceiverSettings) { s.Password = "new" }},
		"another mailbox":  {old: mail, change: func(s *api.ReceiverSettings) { s.To = "b@example.com" }, event: "receiver.removed", isAnotherPlace: true},
		"another port":     {old: mail, change: func(s *api.ReceiverSettings) { s.Server += ":25" }, isRefused: true},
		"another host":     {old: mail, change: func(s *api.ReceiverSettings) { s.Server += ".invalid" }, isRefused: true},
		"other encryption": {old: mail, change: func(s *api.ReceiverSettings) { s.Server = "smtps://mail.example.com:587" }, isRefused: true},
		"another API":      {old: pager, change: func(s *api.ReceiverSettings) { s.Server = "https://other.invalid" }, isRefused: true},
		"another key":      {old: pager, change: func(s *api.ReceiverSettings) { s.Key = strings.Repeat("n", 32) }, event: "receiver.removed", isAnotherPlace: true},
		"another format":   {old: chat, change: func(s *api.ReceiverSettings) { s.Format = "json" }, isRefused: true},
		"an exclusion":     {old: chat, change: func(s *api.ReceiverSettings) { s.Environments = []string{"!staging"} }, event: "receiver.narrowed"},
		"a weekly time":    {old: chat, change: func(s *api.ReceiverSettings) { s.Weekly = "mon 09:00 UTC" }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := openLab(t, statetest.Memory(t), Flags{})
				added, err := l.add(t.Context(), c.old)
				wantError(t, err, "")
				edited := withoutSecrets(added.Settings)
				c.change(edited)
				changed, err := l.change(t.Context(), edited.Name, *edited)
				if c.isRefused {
					wantError(t, err, "again")
					return
				}
				wantError(t, err, "")
				if got := strings.Join(l.events, " "); got != c.event || (changed.ID != added.ID) != c.isAnotherPlace {
					t.Errorf("got the events %q and the IDs %s and %s; want %q, and another ID: %v", got, added.ID, changed.ID, c.event, c.isAnotherPlace)
				}
				time.Sleep(3 * sweepEvery)
				if all := l.receivers.All(); len(all) != 1 || len(l.names()) != 2 {
					t.Errorf("got %d records and the receivers %q; want no trace of the old one", len(all), l.names())
				}
			})
		})
	}
}

func TestNarrowsNames(t *testing.T) {
	f := func(old, changed string, want bool) {
		t.Helper()
		if got := narrowsNames(strings.Fields(old), strings.Fields(changed)); got != want {
			t.Errorf("narrowsNames(%q, %q): got %v; want %v", old, changed, got, want)
		}
	}
	f("", "a", true)
	f("a b", "a", true)
	f("a", "b", true)
	f("!a", "!a !b", true)
	f("a", "a b", false)
	f("a", "!b", false)
	f("!a", "", false)
}

func TestFlagsWin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := statetest.Memory(t)
		l := openLab(t, store, Flags{})
		chat := api.ReceiverSettings{URL: "https://ntfy.sh/topic"}
		both := api.AlertSettingsChange{PageURL: new("https://page.example.com"), HeartbeatURL: new("https://watchdog.invalid/s3cret")}
		_, err := l.add(t.Context(), chat)
		wantError(t, err, "")
		_, _, err = l.changeSettings(t.Context(), both)
		wantError(t, err, "")

		if again := openLab(t, store, Flags{}); len(again.names()) != 2 || again.PageURL() != *both.PageURL || again.Watchdog().URL != *both.HeartbeatURL {
			t.Errorf("another manager: got %q and %+v; want all that is stored", again.names(), again.stored())
		}
		for want, flags := range map[string]Flags{
			"wins even if it is empty": {HasPageURL: true, HeartbeatFlag: "--alert-heartbeat-url"},
			onlyFlag:                   {Only: true},
		} {
			other := openLab(t, store, flags)
			_, _, err = other.changeSettings(t.Context(), both)
			wantError(t, err, want)
			if other.PageURL() != "" || other.Watchdog().URL != "" || slices.Contains(other.names(), "ntfy") == flags.Only {
				t.Errorf("%+v: got %q and %+v; want the flags to win", flags, other.names(), other.stored())
			}
		}
	})
}

func TestTheTimeZoneIsCheckedAndKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := statetest.Memory(t)
		l := openLab(t, store, Flags{})
		for _, change := range []api.AlertSettingsChange{{TimeZone: new(" Europe/Berlin ")}, {PageURL: new("https://page.example.com")}} {
			_, _, err := l.changeSettings(t.Context(), change)
			wantError(t, err, "")
		}
		for _, zone := range []string{"Berlin", "Local", "../etc/passwd", "+01:00"} {
			_, _, err := l.changeSettings(t.Context(), api.AlertSettingsChange{TimeZone: &zone})
			wantError(t, err, "is no time zone")
		}
		if got := openLab(t, store, Flags{}).stored().TimeZone; got != "Europe/Berlin" {
			t.Errorf("another manager has the zone %q; want Europe/Berlin", got)
		}
	})
}

func TestGoogleChatWaitsForAllManagers(t *testing.T) {
	l := openLab(t, statetest.Memory(t), Flags{})
	chat := api.ReceiverSettings{URL: "https://chat.googleapis.com/v1/spaces/A/messages?key=k&token=t"}
	managers := []api.Manager{{Name: "a", Version: binnacle.Version}, {Name: "b", Version: "0.9.0"}}
	ctx := feature.WithCall(t.Context(), &feature.Call{Managers: func() []api.Manager { return managers }})
	_, err := l.add(ctx, chat)
	wantError(t, err, "b runs 0.9.0")

	managers[1].Version = "0.10.0"
	if added, err := l.add(ctx, chat); err != nil || added.Settings.Format != "googlechat" {
		t.Errorf("after the upgrade: got %+v, %v; want a receiver for Google Chat", added, err)
	}
}
