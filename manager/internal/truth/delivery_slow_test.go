//go:build slow && !race

package truth

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/heartbeat"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/receivers"
)

// onInternet gives a manager stored receivers and a heartbeat, in site of its inboxes.
func onInternet(n *internet) func(*manager) {
	return func(m *manager) {
		m.receivers.Webhooks, m.network = nil, n
		m.openMore = func(ctx context.Context) {
			store, err := receivers.Open(ctx, receivers.Options{
				State: m.state, Notifier: m.oncall.Notifier, Log: m.log,
				CompleteURL: func(address string) string { return address },
				Record:      func(context.Context, api.Event) {},
			})
			check(m.t, err)
			heart := heartbeat.New(heartbeat.Options{
				Stored: store.Watchdog, Transport: n, Log: m.log, Metrics: m.ownMetrics,
				Rules: m.oncall.Rules.Groups, Receivers: m.oncall.Notifier.Receivers, Calls: m.oncall.Notifier.Calls(),
				Leads: m.state.Leads, CutOffSince: func() time.Time { return time.Time{} },
			})
			m.api.Add(heart.Feature(), store.Feature(heart))
		}
	}
}

func (c *company) setHeartbeat() {
	call[api.AlertSettings](c.manager, "changeAlertSettings", api.AlertSettingsChange{HeartbeatURL: new(watchdogURL)})
}

func (c *company) stateOf(s *standIn) api.AlertReceiver {
	return only(c.manager.oncall.Notifier.Receivers(), func(r api.AlertReceiver) bool { return r.Name == s.name })[0]
}

func (c *company) restart() {
	c.manager.stop()
	c.manager.start()
}

func statesOf(lines []line) (states []string) {
	for _, l := range lines {
		states = append(states, l.state)
	}
	return states
}

// The kinds of mail need sockets, and so have an end-to-end test.
func TestEachKindFromItsCreationToTheAllClear(t *testing.T) {
	n := new(internet)
	for format := range kinds {
		n.add(format)
	}
	inCompany(t, onInternet(n), func(c *company) {
		for _, s := range n.standIns {
			added := call[api.Receiver](c.manager, "addReceiver", s.settings())
			c.want(s.format+" when it is new", []any{added.Format, added.LastDelivery.IsZero(), added.Error}, []any{s.format, true, ""})
			s.set(func() { s.throttles = 2 })
		}
		c.serveFor(10*time.Minute, c.billing)
		c.failFor(2*time.Minute, unavailable, slices.Repeat([]*stockGateway{c.billing}, 6)...)
		delivered := c.stateOf(n.standIns[0]).LastDelivery
		c.restart()
		c.want("the last delivery after a restart", c.stateOf(n.standIns[0]).LastDelivery, delivered)
		c.failFor(time.Minute, unavailable, slices.Repeat([]*stockGateway{c.billing}, 6)...)
		for _, s := range n.standIns {
			c.want(s.format+" has a page", len(s.openPages()) > 0, s.format == "pagerduty" || s.format == "json")
		}
		c.serveFor(12*time.Minute, c.billing)

		for _, s := range n.standIns {
			told := statesOf(s.heard("/parcels"))
			if s.format == "json" { // It gets each alert, and so the warning before the outage.
				told = slices.Compact(only(told, func(state string) bool { return state != "WARNING" }))
			}
			c.want(s.format, []any{told, s.openPages(), s.faults}, []any{[]string{"CRITICAL", "RESOLVED"}, []string{}, []string{}})

			s.set(func() { s.isRemoved = true })
			refusal := call[api.AlertReceiver](c.manager, "testReceiver", api.ReceiverSettings{Name: s.name, Server: s.settings().Server}).Error
			if !strings.Contains(refusal, kinds[s.format].reason) || strings.Contains(refusal, "s3cret") || strings.Contains(refusal, "internal") {
				t.Errorf("%s: got %q; want %q, and no secret", s.format, refusal, kinds[s.format].reason)
			}
			c.want("the state of "+s.format, c.stateOf(s).Error, refusal)
		}
	})
}

// A site is a service in an environment.
type site struct {
	service, environment string
	gateway              *stockGateway
}

func (p site) name() string { return p.service + " (" + p.environment + ")" }

func selects(s api.ReceiverSettings, p site) bool {
	return (s.Services == nil || s.Services[0] == p.service) && (s.Environments == nil || s.Environments[0] == p.environment)
}

func TestACriticalAlertIsTakenOrTheHeartbeatStops(t *testing.T) {
	for seed := range testkit.Bulk[uint64](16, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playDeliveries(t, rand.New(rand.NewPCG(seed, 147))) })
	}
}

func playDeliveries(t *testing.T, rng *rand.Rand) {
	const lasting = 8 * time.Minute

	n := new(internet)
	settings := map[*standIn]api.ReceiverSettings{}
	for range 1 + rng.IntN(4) {
		s := n.add(pick(rng, slices.Sorted(maps.Keys(kinds))...))
		s.isRemoved = rng.IntN(2) == 0
		r := s.settings()
		r.Services = pick(rng, nil, nil, []string{"shop"}, []string{"billing"})
		r.Environments = pick(rng, nil, []string{"production"}, []string{"staging"})
		r.Severity = pick(rng, "", api.Critical)
		settings[s] = r
		t.Logf("%s is %s, removed: %v, for %v %v %v", s.name, s.format, s.isRemoved, r.Services, r.Environments, r.Severity)
	}
	inCompany(t, onInternet(n), func(c *company) {
		sites := []site{{"shop", "production", c.production}, {"shop", "staging", c.staging}, {"billing", "production", c.billing}}
		rng.Shuffle(len(sites), func(i, j int) { sites[i], sites[j] = sites[j], sites[i] })
		failing := sites[:1+rng.IntN(2)]
		var gateways []*stockGateway
		for _, p := range failing {
			t.Log(p.name(), "fails")
			gateways = append(gateways, p.gateway)
		}
		for _, s := range n.standIns {
			call[api.Receiver](c.manager, "addReceiver", settings[s])
		}
		c.setHeartbeat()
		c.serveFor(5*time.Minute, gateways...)
		began := time.Now()
		c.failFor(lasting/2, unavailable, slices.Repeat(gateways, 6)...)
		if rng.IntN(3) == 0 {
			t.Log("the manager restarts")
			c.restart()
		}
		c.failFor(lasting/2, unavailable, slices.Repeat(gateways, 6)...)
		ended := time.Now()
		c.serveFor(4*time.Minute, gateways...)

		// unreached has the receivers that are owed an outage which no other can take.
		// paging has those among them that are owed one of an environment which a pager takes, or all without a pager.
		called, unreached, paging := map[*standIn]bool{}, map[*standIn]bool{}, map[*standIn]bool{}
		pagers := only(n.standIns, func(s *standIn) bool { return s.format == "pagerduty" || s.format == "json" })
		for _, p := range failing {
			selecting := only(n.standIns, func(s *standIn) bool { return selects(settings[s], p) })
			isTaken := slices.ContainsFunc(selecting, func(s *standIn) bool { return !s.isRemoved })
			isSpared := len(pagers) > 0 && !slices.ContainsFunc(pagers, func(s *standIn) bool {
				return selects(api.ReceiverSettings{Environments: settings[s].Environments}, p)
			})
			for _, s := range selecting {
				called[s], unreached[s] = true, unreached[s] || !isTaken
				paging[s] = paging[s] || (!isTaken && !isSpared)
				c.want(s.name+" hears of "+p.name(), slices.Contains(statesOf(s.heard(p.name())), "CRITICAL"), !s.isRemoved)
			}
		}
		isUnreached := slices.Contains(slices.Collect(maps.Values(paging)), true)
		isBlocked := !slices.ContainsFunc(n.standIns, func(s *standIn) bool { return !s.isRemoved })
		beats := n.beatsIn(began.Add(3*time.Minute), ended)
		if isUnreached && beats > 0 || !isUnreached && beats < 5 {
			t.Errorf("got %d heartbeats in the last five minutes of the outage; a critical alert has reached nobody: %v", beats, isUnreached)
		}
		c.want("the heartbeat after the outage", n.beatsIn(ended.Add(3*time.Minute), time.Now()) > 0, !isBlocked || !isUnreached)

		for _, s := range only(n.standIns, func(s *standIn) bool { return !s.isRemoved }) {
			for _, p := range sites {
				if !selects(settings[s], p) {
					c.want(s.name+" on "+p.name(), s.heard(p.name()), []line{})
				}
			}
			for _, dead := range only(n.standIns, func(s *standIn) bool { return s.isRemoved && called[s] }) {
				checkWordOfReceiver(c, s, dead, paging[dead] || (unreached[dead] && !slices.Contains(pagers, s)))
			}
			c.want("the faults of "+s.name, s.faults, []string{})
		}
	})
}

// checkWordOfReceiver checks what a receiver that works has heard of one that does not.
func checkWordOfReceiver(c *company, s, dead *standIn, isUnreached bool) {
	got := statesOf(s.heard("eceiver " + dead.name))
	what := s.name + " on " + dead.name
	switch isPager := s.format == "pagerduty"; {
	case s.format == "json": // It gets the warning as its filter says.
		c.want(what, slices.Contains(got, "CRITICAL"), isUnreached)
	case isPager && isUnreached:
		c.want(what, got, []string{"CRITICAL", "RESOLVED"})
	case isPager:
		c.want(what, got, []string{})
	case isUnreached:
		c.want(what, got, []string{"CRITICAL"})
	default:
		c.want(what, got, []string{"WARNING"})
	}
}

func TestTheHeartbeatResumes(t *testing.T) {
	for how, remedy := range map[string]func(*company, *internet){
		"taken":        func(_ *company, n *internet) { n.standIns[0].set(func() { n.standIns[0].isRemoved = false }) },
		"rerouted":     func(c *company, n *internet) { call[api.Receiver](c.manager, "addReceiver", n.standIns[2].settings()) },
		"silenced":     func(c *company, _ *internet) { c.silence("billing", "1h") },
		"acknowledged": func(c *company, _ *internet) { (&team{t: c.t, manager: c.manager}).acknowledge() },
	} {
		t.Run(how, func(t *testing.T) {
			n := new(internet)
			dead, other, _ := n.add("slack"), n.add("discord"), n.add("ntfy")
			dead.isRemoved = true
			inCompany(t, onInternet(n), func(c *company) {
				ofStaging := other.settings()
				ofStaging.Environments = []string{"staging"}
				call[api.Receiver](c.manager, "addReceiver", dead.settings())
				call[api.Receiver](c.manager, "addReceiver", ofStaging)
				c.setHeartbeat()
				c.serveFor(5*time.Minute, c.billing)
				fail := func(d time.Duration) (beats int) {
					from := time.Now()
					c.failFor(d, unavailable, slices.Repeat([]*stockGateway{c.billing}, 6)...)
					return n.beatsIn(from, time.Now())
				}
				fail(3 * time.Minute)
				c.want("the heartbeats before", fail(2*time.Minute), 0)
				c.want("the critical alerts that have reached nobody", c.stateOf(dead).Unreached, 1)
				c.want("why the heartbeat is withheld", call[api.AlertSettings](c.manager, "getAlertSettings", nil).HeartbeatWithheld,
					"a critical alert has reached nobody for two minutes")
				remedy(c, n)
				fail(80 * sec)
				c.want("the heartbeats after", fail(3*time.Minute), 3)
			})
		})
	}
}

// A receiver that dies during an outage is still owed its end when the next one begins.
func TestADeadReceiverHasTakenNoLaterOutage(t *testing.T) {
	for format, restarts := range map[string]bool{"slack": true, "pagerduty": false, "json": true} {
		t.Run(format, func(t *testing.T) {
			n := new(internet)
			dying, other := n.add(format), n.add("ntfy")
			inCompany(t, onInternet(n), func(c *company) {
				ofStaging := other.settings()
				ofStaging.Environments = []string{"staging"}
				call[api.Receiver](c.manager, "addReceiver", dying.settings())
				call[api.Receiver](c.manager, "addReceiver", ofStaging)
				c.setHeartbeat()
				fail := func(d time.Duration) (beats int) {
					from := time.Now()
					c.failFor(d, unavailable, slices.Repeat([]*stockGateway{c.billing}, 6)...)
					return n.beatsIn(from, time.Now())
				}
				c.serveFor(5*time.Minute, c.billing)
				fail(2 * time.Minute)
				dying.set(func() { dying.throttles = math.MaxInt })
				c.serveFor(20*time.Minute, c.billing)
				fail(2 * time.Minute)
				if restarts {
					c.restart()
				}
				fail(time.Minute)
				c.want("the heartbeats in the second outage", fail(3*time.Minute), 0)

				dying.set(func() { dying.throttles = 0 })
				fail(2 * time.Minute)
				told := slices.Compact(only(statesOf(dying.heard("/parcels")), func(state string) bool { return state != "WARNING" }))
				c.want("the messages", told, []string{"CRITICAL", "RESOLVED", "CRITICAL"})
				c.want("the heartbeats after the repair", fail(2*time.Minute), 2)
			})
		})
	}
}
