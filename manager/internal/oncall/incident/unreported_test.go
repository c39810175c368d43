package incident

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/senders"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A site is a manager's list of senders and its Watcher, with gateways that export to them in virtual time.
type site struct {
	t         *testing.T
	store     *state.Store
	dir       string
	exporters map[string]*exporter
	intervals sync.Map // by the IDs of all gateways that have run

	senders   *senders.Service
	addresses *addresses.Book // nil while the manager is away
	watcher   *Watcher
	stop      func()
}

type exporter struct {
	binnacle.Origin
	every           time.Duration
	last            time.Time
	rate            float64
	refused, failed bool
}

func withSite(t *testing.T, play func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, store: statetest.Memory(t), dir: t.TempDir(), exporters: map[string]*exporter{}}
		s.start()
		defer func() { s.stop() }()
		play(s)
	})
}

func (s *site) start() {
	ctx, cancel := context.WithCancel(s.t.Context())
	quiet := slog.New(slog.DiscardHandler)
	log, err := events.Open(ctx, events.Options{Store: s.store, Log: quiet})
	if err != nil {
		s.t.Fatal(err)
	}
	interval := func(id binnacle.NodeID) time.Duration {
		every, _ := s.intervals.Load(id)
		return every.(time.Duration)
	}
	s.addresses = new(addresses.Book)
	list, err := senders.Open(ctx, senders.Options{State: s.store, Addresses: s.addresses, Interval: interval, Nodes: func() []api.Node { return nil }, Log: quiet})
	if err != nil {
		s.t.Fatal(err)
	}
	yes := func() bool { return true }
	w, err := Open(ctx, Options{
		Dir: s.dir, Store: s.store, Events: log, Gateways: list, Incomplete: func(binnacle.Group) time.Time { return time.Time{} },
		Names:    noNames,
		Rollouts: func(context.Context) ([]api.Rollout, error) { return nil, nil },
		Ready:    yes, Leads: yes, CutOff: func() bool { return false }, Changed: func(bool) {}, Log: quiet, Metrics: metrics.NewSet(),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = log.Run(ctx) }) // they end only with ctx
	running.Go(func() { _ = list.Run(ctx) })
	running.Go(func() { _ = w.Run(ctx, noStatus) })
	s.senders, s.watcher = list, w
	s.stop = func() {
		cancel()
		running.Wait()
		s.senders = nil
	}
}

// gateway starts a gateway with eight requests a second. It is a node if it has a group.
func (s *site) gateway(name string, group binnacle.Group, every time.Duration) *exporter {
	e := &exporter{every: every, last: time.Now(), rate: 8}
	e.Origin = binnacle.Origin{Managed: group != "", Group: group, Node: binnacle.NodeID(name), Peer: netip.AddrFrom4([4]byte{10, 0, 0, name[0]})}
	s.exporters[name] = e
	s.intervals.Store(e.Node, every)
	return e
}

func (s *site) export(e *exporter, since time.Time) {
	if e.refused {
		s.senders.Refused(otlp.Refused{Peer: e.Peer, Signal: "metrics", Reason: "unauthenticated"})
		return
	}
	res := wire.Resource{Metrics: []wire.Metric{{Scope: binnacle.ScopeGateway, Name: binnacle.MetricServerDuration}}}
	res.Attrs.Put("service.name", "edge")
	res.Attrs.Put("service.instance.id", string(e.Node))
	s.addresses.NoteMetrics(meaning.AddressKey(e.Origin, res.Names()), e.Peer)
	if _, err := s.senders.WriteMetrics(s.t.Context(), e.Origin, &wire.Metrics{Resources: []wire.Resource{res}}); err != nil {
		s.t.Fatal(err)
	}
	x := &tally.Export{Group: e.Group, Node: e.Node, Since: since, Until: e.last}
	count := tally.Count{Key: tally.Key{Method: "GET", Route: "/a", Status: 200, Outcome: binnacle.OK}, N: e.rate * e.every.Seconds()}
	if e.failed {
		count.Status = 500
		count.Outcome = binnacle.Error
		count.Reason = reason.ScriptError
		x.Irregular = []tally.Count{count}
	}
	x.Responses = []tally.Timed{{Count: count}}
	s.watcher.Observe(x)
}

func (s *site) run(d time.Duration) {
	for range d / time.Second {
		testkit.Step(time.Second)
		for _, e := range s.exporters {
			if since := e.last; time.Since(since) >= e.every {
				e.last = time.Now()
				if s.senders != nil {
					s.export(e, since)
				}
			}
		}
	}
}

// want lets time pass, and matches the whole history, the latest incident first.
func (s *site) want(after time.Duration, pattern string) {
	s.t.Helper()
	s.run(after)
	list, err := s.watcher.List(s.t.Context(), time.Time{}, time.Time{})
	if err != nil {
		s.t.Fatal(err)
	}
	var lines []string
	for _, in := range list {
		lines = append(lines, strings.TrimSpace(fmt.Sprint(in.Severity, " ", in.Sentence(clock), " ", in.Ending)))
	}
	if got := strings.Join(lines, "\n"); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
		s.t.Fatalf("got the history\n%s\nwant\n%s", got, pattern)
	}
}

const stillSilent, silentNoMore = `critical .*: no gateway reports \(since .*`, `critical .*: no gateway reported \(.* only of the telemetry\.( It came and went\.)?`

func TestSilentGatewaysPageOnce(t *testing.T) {
	for _, group := range []binnacle.Group{"", "shop"} {
		for every, silentAfter := range map[time.Duration]time.Duration{2 * time.Second: time.Minute, 10 * time.Second: time.Minute, time.Minute: 3 * time.Minute} {
			withSite(t, func(s *site) {
				s.gateway("a", group, every)
				s.gateway("b", group, every)
				s.want(4*every, "")
				clear(s.exporters)
				s.want(silentAfter, "")
				s.want(10*time.Second, `critical .*: no gateway reports \(since 00:0\d\): an outage of a and b, or only of the telemetry\. Check that they run, .* To retire .* nodes forget NAME\.`)
				s.stop()
				s.start()
				s.want(10*time.Minute, stillSilent)
				s.gateway("a", group, every)
				s.want(every+10*time.Second, silentNoMore)
			})
		}
	}
}

func TestGatewaysThatComeAndGoAreQuiet(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "", 10*time.Second).rate = 4
		b := s.gateway("b", "", 10*time.Second)
		b.rate = 4
		s.want(time.Minute, "")
		delete(s.exporters, "a") // a replica leaves
		b.rate = 8
		s.want(5*time.Minute, "")
		delete(s.exporters, "b") // the last one is replaced
		s.want(30*time.Second, "")
		s.gateway("c", "", 10*time.Second)
		s.want(2*time.Minute, "")

		s.stop()
		s.run(20 * time.Minute)
		s.start()
		s.exporters["c"].last = time.Now().Add(2 * time.Minute) // its exporter has backed off
		s.want(5*time.Minute, "")

		delete(s.exporters, "c") // it joins the cluster
		s.gateway("c-node", "shop", 10*time.Second)
		s.want(5*time.Minute, "")
	})
}

func TestGatewayThatDiesWhileTheManagerIsAway(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "shop", 10*time.Second)
		s.run(time.Minute)
		s.stop()
		clear(s.exporters)
		s.run(20 * time.Second)
		s.start()
		s.want(2*time.Minute, stillSilent)
	})
}

func TestGroupsThatFallSilentTogetherAreOneIncident(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "shop", 10*time.Second)
		s.gateway("b", "partners", 30*time.Second)
		s.run(3 * time.Minute)
		clear(s.exporters)
		s.want(2*time.Minute, `critical partners and shop: no gateway reports .*`)
		covers := func(g binnacle.Group) bool {
			return slices.ContainsFunc(s.watcher.Silences(), func(one Silence) bool {
				return one.Group == g && time.Now().After(one.Since) && (one.Until.IsZero() || time.Now().Before(one.Until))
			})
		}
		if !covers("shop") || covers("other") {
			s.t.Error("want the incident to stand for the alerts of its nodes, and for no others")
		}
		s.gateway("a", "shop", 10*time.Second)
		s.want(time.Minute, `critical partners: no gateway reports .*`)
		if err := s.senders.RetireGroup(s.t.Context(), "partners"); err != nil {
			s.t.Fatal(err)
		}
		s.run(15 * time.Second)
		if !covers("partners") {
			s.t.Error("a retirement sends the alerts that the rules have yet to resolve")
		}
		s.run(time.Minute)
		if covers("shop") {
			s.t.Error("the incident still stands for a node that has stayed down")
		}
	})
}

func TestRefusedExportsAreToldAsThat(t *testing.T) {
	withSite(t, func(s *site) {
		a := s.gateway("a", "", 10*time.Second)
		s.run(time.Minute)
		a.refused = true
		s.want(80*time.Second, `critical .*, with exports refused by the manager \(.*\): unauthenticated from 10.0.0.97\. .*`)
	})
}

// wantOutage checks the time in outage of all groups, to within two exports.
func (s *site) wantOutage(want time.Duration) {
	s.t.Helper()
	var got time.Duration
	for _, e := range s.watcher.Episodes(timerange.Span{Since: time.Now().Add(-time.Hour), Until: time.Now()}) {
		for _, span := range e.Spans {
			got += span.Until.Sub(span.Since)
		}
	}
	if (got - want).Abs() > 20*time.Second {
		s.t.Errorf("got %v in outage; want %v", got, want)
	}
}

func (s *site) restart() {
	s.stop()
	s.start()
}

func TestDeadGatewayBesideARefusedSenderIsAnOutage(t *testing.T) {
	const outage = `critical .*: no gateway reports \(since [^,]*: an outage of .*, or only of the telemetry; the manager has refused exports from 10.0.0.97 .*`
	for _, group := range []binnacle.Group{"", "shop"} {
		withSite(t, func(s *site) {
			s.gateway("a", group, 10*time.Second)
			s.gateway("a-neighbor", "", 7*time.Second).refused = true
			s.run(time.Minute)
			delete(s.exporters, "a")
			s.want(3*time.Minute, outage)
			s.wantOutage(3 * time.Minute)

			s.restart()
			s.want(3*time.Minute, outage)
			s.wantOutage(6 * time.Minute)
		})
	}
}

func TestRefusedExportsAreNoOutage(t *testing.T) {
	const refusal = `critical .*, with exports refused by the manager.*`
	withSite(t, func(s *site) {
		a := s.gateway("a", "", 10*time.Second)
		s.run(time.Minute)
		a.refused = true
		s.want(3*time.Minute, refusal)
		s.restart()
		s.want(3*time.Minute, refusal)
		s.wantOutage(0)
	})
}

func TestARefusalKeepsTheOutageBeforeIt(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "", 10*time.Second)
		s.run(time.Minute)
		clear(s.exporters)
		s.run(3 * time.Minute)
		a := s.gateway("a", "", 10*time.Second)
		s.run(30 * time.Second)
		a.refused = true
		s.want(3*time.Minute, `critical .*, with exports refused by the manager.*`)
		s.wantOutage(3*time.Minute + 10*time.Second)
	})
}

func TestIdleGatewayThatFallsSilentIsAWarning(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "", 10*time.Second).rate = 0
		s.run(time.Minute)
		clear(s.exporters)
		s.want(80*time.Second, `warning .*: no gateway reports .*`)
	})
}

func TestRetiredGatewaysHaveNotRecovered(t *testing.T) {
	withSite(t, func(s *site) {
		retire := func(id binnacle.NodeID) {
			if err := s.senders.RetireGateway(s.t.Context(), id); err != nil {
				s.t.Fatal(err)
			}
		}
		s.gateway("a", "", 10*time.Second)
		s.gateway("b", "", 10*time.Second)
		s.run(time.Minute)
		clear(s.exporters)
		s.run(2 * time.Minute)
		retire("a")
		s.want(10*time.Second, stillSilent)
		retire("b")
		s.want(10*time.Second, silentNoMore+" "+harm.EndingRetired)
		s.stop()
		s.start()
		s.want(15*time.Minute, silentNoMore+" "+harm.EndingRetired)
	})
}

func TestOutageOutlastsItsGateway(t *testing.T) {
	withSite(t, func(s *site) {
		a := s.gateway("a", "shop", 10*time.Second)
		s.run(time.Minute)
		a.failed = true
		s.run(time.Minute)
		clear(s.exporters)
		s.want(15*time.Minute, stillSilent+"\ncritical About 100 % of requests .* fail .*")
	})
}

func TestDeclaredGatewaysHaveNoKnownChanges(t *testing.T) {
	f := newFleet(t, 1, 1)
	f.watcher.o.IsDeclared = func(g binnacle.Group) bool { return g == simGroup }
	f.route("/a", 5).fail = f.share(1, scriptError)
	f.want(f.await(1, time.Minute)[0], `script error\.$`)
}
