package senders

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var replicaHost = netip.MustParseAddr("192.0.2.1")

// A replica is a stock KrakenD. It is idle if it has no route. Its service may have a namespace before a slash.
type replica struct{ id, service, environment, route string }

// send returns the group of an export.
func (r replica) send(t *testing.T, s *Service, metricNames ...string) binnacle.Group {
	return r.sendVersion(t, s, "", metricNames...)
}

func (r replica) sendVersion(t *testing.T, s *Service, version string, metricNames ...string) binnacle.Group {
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	stated, isQualified := identity.ParseQualified(r.service)
	if !isQualified {
		stated = identity.Service{Name: r.service}
	}
	rm.Resource().Attributes().PutStr("service.name", stated.Name)
	rm.Resource().Attributes().PutStr("service.namespace", stated.Namespace)
	rm.Resource().Attributes().PutStr("service.instance.id", r.id)
	rm.Resource().Attributes().PutStr("deployment.environment", r.environment)
	rm.Resource().Attributes().PutStr("service.version", version)
	if r.route != "" && metricNames == nil {
		metricNames = []string{binnacle.MetricKrakendServerDuration}
	}
	for _, name := range metricNames {
		scope := rm.ScopeMetrics().AppendEmpty()
		scope.Scope().SetName("io.krakend.krakend-otel")
		m := scope.Metrics().AppendEmpty()
		m.SetName(name)
		m.SetEmptyHistogram().DataPoints().AppendEmpty().Attributes().PutStr("http.route", r.route)
	}
	batch, err := wire.FromPdata(md)
	if err != nil {
		t.Fatal(err)
	}
	s.o.Addresses.NoteMetrics(addresses.OfService(binnacle.NodeID(r.id), r.service), replicaHost)
	_, group := s.Identify(binnacle.Origin{Peer: replicaHost}, &batch.Resources[0])
	if _, err := s.WriteMetrics(t.Context(), binnacle.Origin{Peer: replicaHost}, batch); err != nil {
		t.Fatal(err)
	}
	return group
}

func openGrouped(t *testing.T, store *state.Store, grouping Grouping, known ...activity.Sender) *Service {
	s, err := Open(t.Context(), Options{
		State: store, Addresses: new(addresses.Book), Grouping: grouping, Log: testkit.Log(t),
		Interval: func(binnacle.NodeID) time.Duration { return 10 * time.Second },
		Nodes:    func() []api.Node { return []api.Node{{ID: "n-1", Group: "edge"}} },
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Resume(known)
	go s.Run(t.Context())
	return s
}

// serve lets some replicas export for two minutes. It returns their groups, and those that are silent then.
func serve(t *testing.T, s *Service, replicas ...replica) string {
	var groups, silent []binnacle.Group
	for range 12 {
		testkit.Step(10 * time.Second)
		groups, silent = nil, nil
		for _, r := range replicas {
			groups = append(groups, r.send(t, s))
		}
		for _, r := range s.Reporting() {
			if time.Since(r.Heard) > r.SilentAfter {
				silent = append(silent, r.Group)
			}
		}
	}
	return fmt.Sprintf("%q, silent %q", groups, silent)
}

var (
	production = replica{"a", "shop", "production", "/orders"}
	staging    = replica{"b", "shop", "staging", "/orders"}
)

func TestServicesAndEnvironmentsStayApart(t *testing.T) {
	for name, c := range map[string]struct {
		grouping      Grouping
		before, after []replica
		want          string
	}{
		"production dies":     {Grouping{}, []replica{production, staging}, []replica{staging}, `["shop-staging"], silent [""]`},
		"staging dies":        {Grouping{}, []replica{production, staging}, []replica{production}, `[""], silent ["shop-staging"]`},
		"staging may vanish":  {Grouping{Ephemeral: []string{"stag*"}}, []replica{production, staging}, []replica{production}, `[""], silent []`},
		"a single group":      {Grouping{Single: true}, []replica{production, staging}, []replica{staging}, `[""], silent []`},
		"a rename":            {Grouping{}, []replica{production}, []replica{{"c", "store", "production", "/orders"}}, `[""], silent []`},
		"staging starts":      {Grouping{}, []replica{production}, []replica{staging}, `["shop-staging"], silent [""]`},
		"another one starts":  {Grouping{}, []replica{production}, []replica{{"c", "My API", "production", "/x"}}, `["my-api-production"], silent [""]`},
		"an idle replacement": {Grouping{}, []replica{production}, []replica{{"c", "shop", "production", ""}}, `[""], silent []`},
		"a group of nodes":    {Grouping{}, nil, []replica{production, {"c", "edge", "", "/x"}}, `["" "edge-unmanaged"], silent []`},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), c.grouping)
			serve(t, s, c.before...)
			if got := serve(t, s, c.after...); got != c.want {
				t.Errorf("%s: got %s; want %s", name, got, c.want)
			}
		})
	}
}

func TestTheEmptyGroupOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		serve(t, openGrouped(t, store, Grouping{}), production, staging)
		if got := staging.send(t, openGrouped(t, store, Grouping{})); got != "shop-staging" {
			t.Errorf("got the group %q for the first export after a restart; want shop-staging", got)
		}
	})
}

func TestDerivedGroupsAreBoundedAndValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		production.send(t, s)
		groups := map[binnacle.Group]bool{}
		for i := range 2 * maxDerivedGroups {
			group := replica{"a", strings.Repeat("店 <b>", i), "", "/"}.send(t, s)
			groups[replica{"a", "x", strconv.Itoa(i), "/"}.send(t, s)] = true
			groups[group] = true
			if err := binnacle.CheckName("group", string(group)); err != nil {
				t.Fatal(err)
			}
		}
		if len(groups) != maxDerivedGroups || !groups[overflowGroup] {
			t.Errorf("got %d named groups; want %d, with %s", len(groups), maxDerivedGroups, overflowGroup)
		}
	})
}

func TestOnlyAMissedReplicaIsListed(t *testing.T) {
	second, third := production, production
	second.id, third.id = "b", "c"
	for isListed, after := range map[bool][]replica{true: {second}, false: {second, third}} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			serve(t, s, production, second)
			serve(t, s, after...)
			list := s.WithoutReplaced(s.Complete(nil))
			if got := slices.ContainsFunc(list, func(g activity.Sender) bool { return g.ID == "a" }); got != isListed {
				t.Errorf("with %v running: got %v", after, list)
			}
		})
	}
}

func TestReplacedGatewaysLeaveTheList(t *testing.T) {
	// A phase has gateways such as "a1", which is the name a with version 1.
	type phase struct {
		gateways string
		exports  int
	}
	for name, tt := range map[string]struct {
		phases []phase
		want   string
	}{
		"40 s after a deploy":          {[]phase{{"a1", 12}, {"a1 b2", 1}, {"b2", 4}}, "b"},
		"a rollback to the first name": {[]phase{{"a1", 12}, {"a1 b2", 1}, {"b2", 40}, {"a1 b2", 1}, {"a1", 9}}, "a"},
		"two deploys within a minute":  {[]phase{{"a1", 2}, {"b2", 2}, {"a3", 9}}, "a"},
		"names return without version": {[]phase{{"a0", 12}, {"b0", 40}, {"a0", 9}}, "a"},
		"one never returns in place":   {[]phase{{"a1 b1", 40}, {"a2 b1", 2}, {"a2", 9}}, "a b"},
		"one restarts, the other dies": {[]phase{{"a1 b1", 40}, {"b1", 5}, {"a1", 9}}, "a b"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			for _, p := range tt.phases {
				for range p.exports {
					testkit.Step(10 * time.Second)
					for _, g := range strings.Fields(p.gateways) {
						replica{g[:1], "shop", "production", "/orders"}.sendVersion(t, s, g[1:])
					}
					replica{"z", "shop", "staging", "/orders"}.send(t, s)
				}
			}
			var names []string
			for _, g := range s.WithoutReplaced(s.Complete(nil)) {
				names = append(names, string(g.ID))
			}
			if got := strings.Join(names, " "); got != tt.want+" z" {
				t.Errorf("%s: got the gateways %q; want %q", name, got, tt.want+" z")
			}
		})
	}
}

func TestAdviceNamesTheDisabledLayer(t *testing.T) {
	const server, calls = binnacle.MetricKrakendServerDuration, binnacle.MetricKrakendClientDuration
	for key, sent := range map[string][]string{
		"":                                  {server, krakend.MetricProxy, krakend.MetricBackend, calls},
		"layers.global.disable_metrics":     {krakend.MetricProxy, krakend.MetricBackend, calls},
		"layers.proxy.disable_metrics":      {server, krakend.MetricBackend, calls},
		"layers.backend.metrics.round_trip": {server, krakend.MetricProxy, krakend.MetricBackend},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			production.send(t, s, sent...)
			got := s.Others()[0]
			if !strings.Contains(got.Advice, key) || (key == "") != (got.Advice == "") || got.Counted != slices.Contains(sent, server) {
				t.Errorf("with %v: got %+v; want advice on %q", sent, got, key)
			}
		})
	}
}

func TestOnlyARefusalThatBeginsWithASilenceExplainsIt(t *testing.T) {
	const sec = time.Second
	for name, c := range map[string]struct {
		// refusals are relative to the last export.
		refusals    []time.Duration
		isRetryable bool
		want        Cause
	}{
		"in place of the next export": {[]time.Duration{10 * sec}, false, CauseRefusal},
		"later":                       {[]time.Duration{120 * sec}, false, CauseUnknown},
		"while it was heard":          {[]time.Duration{-5 * sec, 5 * sec}, false, CauseUnknown},
		"again after a long pause":    {[]time.Duration{-600 * sec, 10 * sec}, false, CauseRefusal},
		"by an overloaded manager":    {[]time.Duration{-10 * sec, 10 * sec}, true, CauseRefusal},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), Grouping{})
			last := time.Now().Add(time.Hour)
			time.AfterFunc(time.Hour, func() { production.send(t, s) })
			for _, after := range c.refusals {
				testkit.Step(time.Until(last.Add(after)))
				s.Refused(otlp.Refused{Peer: replicaHost, Reason: "any", Retryable: c.isRetryable})
			}
			if got := s.Reporting()[0]; got.Cause != c.want || got.Refusal == nil {
				t.Errorf("%s: got %+v; want a refusal, and the cause %v", name, got, c.want)
			}
			if got := s.RefusalOf("a"); (got != nil) != (c.want == CauseRefusal) {
				t.Errorf("%s: got %+v as the gateway's refusal; want the cause %v", name, got, c.want)
			}
		})
	}
}
