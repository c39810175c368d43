//go:build slow

package truth

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/standby"
)

// A restored manager has the flags of its original, and a heartbeat.
type restored struct {
	*manager
	beats atomic.Int32
}

// RoundTrip takes a heartbeat.
func (r *restored) RoundTrip(*http.Request) (*http.Response, error) {
	r.beats.Add(1)
	return httptest.NewRecorder().Result(), nil
}

// backUp returns a manager that has the present data of m, and has not been started.
func (m *manager) backUp(isConfirmed bool) *restored {
	ctx, dir, store := m.t.Context(), m.t.TempDir(), statetest.Memory(m.t)
	var snapshot bytes.Buffer
	check(m.t, m.state.Snapshot(ctx, &snapshot))
	_, err := store.LoadSnapshot(ctx, &snapshot)
	check(m.t, err)
	check(m.t, os.CopyFS(filepath.Join(dir, "ca"), os.DirFS(filepath.Join(m.dir, "ca"))))
	_, err = m.pipeline.Metrics.Traffic().CopyHistory(ctx, filepath.Join(dir, "metrics", tally.StoreFolder), tally.CopyLimits{MaxBytes: diskSize, Room: diskSize})
	check(m.t, err)
	check(m.t, standby.Prepare(dir, time.Now(), isConfirmed))
	r := &restored{manager: newManagerOn(m.t, dir, store)}
	r.receivers = m.receivers
	return r
}

func (r *restored) start() {
	r.manager.start()
	heart := heartbeat.New(heartbeat.Options{
		Settings: heartbeat.Settings{URL: "http://watchdog.test"}, Transport: r, Log: r.log, Metrics: r.ownMetrics,
		Rules: r.oncall.Rules.Groups, Receivers: r.oncall.Notifier.Receivers, IsSilent: r.oncall.Standby.IsSilent,
		Calls: r.oncall.Notifier.Calls(), Leads: r.state.Leads, CutOffSince: func() time.Time { return time.Time{} },
	})
	ctx, cancel := context.WithCancel(r.t.Context())
	var beating sync.WaitGroup
	beating.Go(func() { check(r.t, heart.Feature().Run(ctx)) })
	stop := r.stop
	r.stop = func() {
		cancel()
		beating.Wait()
		stop()
	}
}

func (r *restored) confirm() {
	response := httptest.NewRecorder()
	check(r.t, r.oncall.Standby.Feature().Routes[0].Handler.Serve(response, httptest.NewRequest(http.MethodPost, "/", nil)))
}

func (r *restored) wantSilence(when string) {
	r.t.Helper()
	got := slices.Concat(r.inboxes.read(chatHost), r.inboxes.read(pagerHost))
	if len(got) > 0 || r.beats.Load() > 0 {
		r.t.Errorf("%s: got %v and %d heartbeats from the copy; want nothing", when, got, r.beats.Load())
	}
	if !r.saysItIsSilent() {
		r.t.Errorf("%s: the status does not say that the copy is silent", when)
	}
}

func (r *restored) saysItIsSilent() bool {
	return slices.ContainsFunc(r.oncall.Status.Attention(r.t.Context()), func(t api.Trouble) bool { return strings.Contains(t.Text, "is silent") })
}

// keysOf returns those of the events with an action that PagerDuty has got.
func (m *manager) keysOf(action string) (keys []string) {
	for _, e := range m.inboxes.read(pagerHost) {
		if e.state == action && !slices.Contains(keys, e.key) {
			keys = append(keys, e.key)
		}
	}
	return keys
}

func (g *stockGateway) reportTo(m *manager) {
	g.link.turn <- struct{}{}
	defer func() { <-g.link.turn }()
	g.link.manager = m
}

func (c *company) failBilling(d time.Duration) {
	c.pass(d, func(int) {
		for range 5 {
			c.billing.serveOne("/invoices", unavailable, ms)
		}
	})
}

func TestACopySpeaksForNobody(t *testing.T) {
	inCompany(t, (*manager).addPagerDuty, func(c *company) {
		c.pass(6*time.Minute, nil)
		drill := c.manager.backUp(false)
		drill.start()
		defer func() { drill.stop() }()
		c.pass(4*time.Minute, nil)
		c.failBilling(3 * time.Minute)
		drill.wantSilence("in an outage")

		// The team tries a healthy staging against the copy, and restarts that.
		c.staging.reportTo(drill.manager)
		drill.stop()
		drill.start()
		c.failBilling(3 * time.Minute)
		drill.wantSilence("with one of three services")
		if outcomes := drill.oncall.Notifier.Test(c.t.Context(), "ann"); outcomes[0].Error != "" || len(drill.inboxes.read(pagerHost)) != 1 {
			c.t.Errorf("got %+v; want a test message", outcomes)
		}

		// Somebody confirms by mistake, and then closes the incidents of the copy.
		drill.confirm()
		c.failBilling(time.Minute)
		for _, in := range drill.oncall.List().Current {
			_, err := drill.silences.Acknowledge(c.t.Context(), in, "ann", "")
			check(c.t, err)
		}
		c.failBilling(time.Minute)
		for _, r := range drill.pipeline.Senders.Reporting() {
			check(c.t, drill.pipeline.Senders.RetireGroup(c.t.Context(), r.Group))
		}
		c.failBilling(12 * time.Minute)
		touched, opened := slices.Concat(drill.keysOf("acknowledge"), drill.keysOf("resolve")), c.manager.keysOf("trigger")
		if len(drill.keysOf("resolve")) == 0 || len(opened) == 0 || slices.ContainsFunc(touched, func(key string) bool { return slices.Contains(opened, key) }) {
			c.t.Errorf("the copy has ended %q, and the original has opened %q; want some, and none of both", touched, opened)
		}
		c.staging.reportTo(c.manager)
	})
}

func TestARestoredManagerTakesOver(t *testing.T) {
	for name, isConfirmed := range map[string]bool{"by its flag": true, "by the reports of its services": false} {
		t.Run(name, func(t *testing.T) {
			inCompany(t, (*manager).addPagerDuty, func(c *company) {
				c.pass(6*time.Minute, nil)
				c.staging.link.cuts.Add(1) // It is not awaited.
				c.failBilling(3 * time.Minute)
				original, heir := c.manager, c.manager.backUp(isConfirmed)
				paged := original.keysOf("trigger")
				for _, g := range []*stockGateway{c.production, c.billing} {
					g.link.cuts.Add(1)
				}
				original.stop()
				heir.start()
				c.manager = heir.manager
				if !isConfirmed {
					c.failBilling(5 * time.Minute)
					heir.wantSilence("before its gateways have found it")
				}
				for _, g := range []*stockGateway{c.production, c.billing} {
					g.reportTo(heir.manager)
					g.link.cuts.Add(-1)
				}
				c.failBilling(3 * time.Minute)
				c.want("the silence, and whether it beats", []bool{heir.saysItIsSilent(), heir.beats.Load() > 0}, []bool{false, true})

				c.staging.reportTo(heir.manager)
				c.staging.link.cuts.Add(-1)
				c.pass(15*time.Minute, nil)
				resolved := heir.keysOf("resolve")
				for _, key := range paged {
					if !slices.Contains(resolved, key) {
						c.t.Errorf("got the ends %q; want that of the original's %s", resolved, key)
					}
				}
				for _, l := range heir.inboxes.read(chatHost) {
					isOfTheWait := l.has("is silent") || (l.topic() == ofSilence && !l.has("staging"))
					if isOfTheWait {
						c.t.Errorf("got %v; want nothing about the time in which it was silent", l)
					}
				}
			})
		})
	}
}
