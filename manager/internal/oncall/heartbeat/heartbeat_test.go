package heartbeat

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/teststorage"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/evaluator"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
)

// service is a watchdog or a receiver without a socket.
type service struct {
	isDown atomic.Bool
	calls  atomic.Int64 // that it has accepted
}

// network routes requests to services by their host.
type network map[string]*service

func (n network) RoundTrip(r *http.Request) (*http.Response, error) {
	s := n[r.URL.Host]
	if s.isDown.Load() {
		return nil, errors.New("connection refused")
	}
	s.calls.Add(1)
	return httptest.NewRecorder().Result(), nil
}

// wantCalls lets time pass, and counts the calls in that time.
func (s *service) wantCalls(t *testing.T, within time.Duration, want int64) {
	t.Helper()
	before := s.calls.Load()
	testkit.Step(within)
	if got := s.calls.Load() - before; got != want {
		t.Fatalf("got %d calls within %v; want %d", got, within, want)
	}
}

// manager has the real rule engine and notifier. Its own rule fires while isAlerting is set.
type manager struct {
	feature.Feature
	follows, isCutOff, isAlerting atomic.Bool
	storeFails, storeHangs        atomic.Bool
	// stored takes the place of the flag, if it is set before the start.
	stored atomic.Pointer[Stored]
	heart  *Heart
}

const testRules = `groups:
- name: binnacle-manager
  rules:
  - {alert: Own, expr: broken > 0}
- name: traffic
  rules:
  - {alert: Works, expr: works}
- name: mistake
  rules:
  - {alert: Fails, expr: fails}
`

func (m *manager) query(ctx context.Context, expr string, _ time.Time) (promql.Vector, error) {
	if m.storeHangs.Load() && expr == "works" {
		<-ctx.Done()
	}
	if m.storeFails.Load() || expr == "fails" {
		return nil, errors.New("no result")
	}
	return nil, nil
}

func (m *manager) writeOwn(w io.Writer) {
	if m.isAlerting.Load() {
		_, _ = io.WriteString(w, "broken 1\n")
	}
}

func (m *manager) cutOffSince() (since time.Time) {
	if m.isCutOff.Load() {
		return time.Now()
	}
	return since
}

// start returns when the rules have run, and halfway between two heartbeats.
func (m *manager) start(t *testing.T, net network, webhooks ...string) {
	t.Helper()
	log, set, store := testkit.Log(t), metrics.NewSet(), teststorage.New(t)
	leads := func() bool { return !m.follows.Load() }
	notifier, err := notify.Open(notify.Options{
		Settings: notify.Settings{Webhooks: webhooks}, Dir: t.TempDir(), Leads: leads, Transport: net, Log: log, Metrics: set,
	})
	if err != nil {
		t.Fatal(err)
	}
	evaluated := make(chan struct{}, 1)
	rules, err := evaluator.New(evaluator.Options{
		RulesFile: file(t, testRules), Interval: 10 * time.Second, Query: m.query, WriteOwn: m.writeOwn,
		Appendable: store, Queryable: store, Log: log, Metrics: set,
		Evaluated: func() {
			select {
			case evaluated <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	o := Options{
		Settings: Settings{URL: "http://watchdog/s3cret"}, Rules: rules.Groups, Receivers: notifier.Receivers, Calls: notifier.Calls(),
		Leads: leads, CutOffSince: m.cutOffSince, Transport: net, Log: log, Metrics: set,
	}
	if m.stored.Load() != nil {
		o.Settings = Settings{}
		o.Stored = func() Stored { return *m.stored.Load() }
	}
	m.heart = New(o)
	m.Feature = m.heart.Feature()
	tell := func(ctx context.Context) error {
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-evaluated:
			}
			facts := notifications.Facts{Now: time.Now(), Rules: rules.Results(), Recipients: notifier.Recipients()}
			notifier.Update(notifications.Decide(notifications.List{}, facts).Notifications)
		}
	}
	var wg sync.WaitGroup
	for _, run := range []func(context.Context) error{notifier.Run, rules.Run, tell, m.Run} {
		wg.Go(func() { _ = run(t.Context()) })
	}
	t.Cleanup(wg.Wait)
	testkit.Step(25 * time.Second)
}

func (m *manager) wantLine(t *testing.T, key string, severity api.Severity) {
	t.Helper()
	var got api.Trouble
	if lines := m.Attention(nil); len(lines) > 0 {
		got = lines[0]
	}
	if got.Key != key || got.Severity != severity {
		t.Fatalf("got the line %+v; want %q as %q", got, key, severity)
	}
}

func TestBeatsWithoutReceivers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		var watchdog service
		m.isAlerting.Store(true)
		m.start(t, network{"watchdog": &watchdog})
		watchdog.wantCalls(t, 10*time.Minute, 10)
		m.wantLine(t, "", "")
	})
}

func TestStopsWhileEveryReceiverIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		var watchdog, chat, pager service
		chat.isDown.Store(true)
		m.start(t, network{"watchdog": &watchdog, "chat": &chat, "pager": &pager}, "http://chat", "http://pager")
		pager.wantCalls(t, 5*time.Minute, 0) // Receivers get no probes.

		m.isAlerting.Store(true)
		watchdog.wantCalls(t, 5*time.Minute, 5)

		pager.isDown.Store(true)
		m.isAlerting.Store(false)
		watchdog.wantCalls(t, 2*time.Minute, 2)
		watchdog.wantCalls(t, 10*time.Minute, 0)
		m.wantLine(t, "heartbeat/withheld", api.Info)

		pager.isDown.Store(false)
		testkit.Step(70 * time.Second)
		watchdog.wantCalls(t, 5*time.Minute, 5)
		m.wantLine(t, "", "")
	})
}

func TestStopsWhileRulesAreNotEvaluated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		var watchdog service
		m.start(t, network{"watchdog": &watchdog})
		m.storeFails.Store(true)
		watchdog.wantCalls(t, 5*time.Minute, 0)
		m.wantLine(t, "heartbeat/withheld", api.Warning)

		m.storeFails.Store(false)
		watchdog.wantCalls(t, 5*time.Minute, 5)

		m.storeHangs.Store(true)
		testkit.Step(80 * time.Second)
		watchdog.wantCalls(t, 5*time.Minute, 0)
	})
}

func TestOnlyWhoDeliversBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		var watchdog service
		m.follows.Store(true)
		m.start(t, network{"watchdog": &watchdog})
		watchdog.wantCalls(t, 5*time.Minute, 0)
		m.follows.Store(false)
		watchdog.wantCalls(t, checkEvery, 1)

		m.follows.Store(true)
		m.isCutOff.Store(true)
		watchdog.wantCalls(t, 5*time.Minute, 5)
	})
}

func TestFailingWatchdogIsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		var watchdog service
		m.start(t, network{"watchdog": &watchdog})
		watchdog.isDown.Store(true)
		testkit.Step(time.Minute)
		m.wantLine(t, "", "")
		testkit.Step(retryAfter)
		m.wantLine(t, "heartbeat/watchdog", api.Warning)
		watchdog.isDown.Store(false)
		watchdog.wantCalls(t, retryAfter, 1)
		m.wantLine(t, "", "")
	})
}

func TestANewWatchdogHasAcceptedNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m manager
		m.stored.Store(&Stored{URL: "https://watchdog/first"})
		m.start(t, network{"watchdog": new(service)})
		if got := m.heart.Last(); got.Accepted.IsZero() {
			t.Fatalf("got %+v; want an accepted heartbeat", got)
		}
		m.stored.Store(&Stored{URL: "https://watchdog/second"})
		if got := m.heart.Last(); !got.Accepted.IsZero() {
			t.Errorf("before its first call: got %+v; want nothing", got)
		}
	})
}
