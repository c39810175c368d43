package senders

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func memory(t *testing.T) *state.Store {
	store := statetest.Memory(t)
	return store
}

func open(t *testing.T, store *state.Store, nodes ...api.Node) *Service {
	t.Helper()
	s, err := Open(t.Context(), Options{
		State: store, Addresses: new(addresses.Book), Interval: func(binnacle.NodeID) time.Duration { return 0 },
		Nodes: func() []api.Node { return nodes }, Receiver: func() (r api.OTLPReceiver) { return r }, Log: testkit.Log(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Resume(nil)
	go s.Run(t.Context())
	return s
}

func export(t *testing.T, s *Service, service, scope string) {
	res := wire.Resource{Metrics: []wire.Metric{{Scope: scope, Name: binnacle.MetricServerDuration}}}
	res.Attrs.Put("service.name", service)
	res.Attrs.Put("service.instance.id", service+"@host")
	if _, err := s.WriteMetrics(t.Context(), binnacle.Origin{}, &wire.Metrics{Resources: []wire.Resource{res}}); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyOneLayerAddsToTheTotal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		s := open(t, store)
		expect := func(when, want string) {
			t.Helper()
			if got := fmt.Sprint(s.Group("traefik"), " ", s.Group("My Envoy")); got != want {
				t.Errorf("%s: got the groups %q; want %q", when, got, want)
			}
		}
		declare := func(service, position string) {
			testkit.Step(time.Second)
			if _, err := s.Declare(t.Context(), service, api.DeclarationRequest{Position: position}); err != nil {
				t.Fatal(err)
			}
		}
		export(t, s, "traefik", dialect.Traefik.Scope)
		export(t, s, "My Envoy", "")
		expect("at first", " ")
		declare("traefik", "")
		declare("My Envoy", "")
		expect("declared", "traefik proxy:my-envoy")
		export(t, s, "shop", binnacle.ScopeGateway)
		expect("with our gateway", "proxy:traefik proxy:my-envoy")
		declare("My Envoy", beside)
		s = open(t, store, api.Node{ID: "n-1", Group: "edge"})
		expect("after a restart with a node", "proxy:traefik my-envoy")

		export(t, s, "traefik", dialect.Traefik.Scope)
		for service, r := range map[string]api.DeclarationRequest{
			"edge": {}, "traefik@host": {}, "a\nb": {}, "!": {}, binnacle.ServiceManager: {}, "a": {Position: "behind"}, "b": {Group: "proxy:b"},
		} {
			if _, err := s.Declare(t.Context(), service, r); err == nil {
				t.Errorf("Declare(%q, %+v) succeeded", service, r)
			}
		}
	})
}

func TestListsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, memory(t))
		export(t, s, "shop", binnacle.ScopeGateway)
		for i := range 2 * maxSenders {
			testkit.Step(time.Millisecond)
			export(t, s, fmt.Sprint("service-", i), "")
			s.Refused(otlp.Refused{Peer: netip.IPv6Loopback(), UserAgent: fmt.Sprint(i), Message: strings.Repeat("x", 10_000)})
		}
		list := s.List()
		if len(list.Items) != maxSenders || len(list.Refused) != maxRefusals || len(list.Refused[0].Message) != maxMessage || !list.Truncated {
			t.Errorf("got %d senders and %d refusals, truncated %v", len(list.Items), len(list.Refused), list.Truncated)
		}
		if !slices.ContainsFunc(list.Items, func(s api.Sender) bool { return s.Counted }) {
			t.Error("other services have pushed the gateway off the list")
		}
		testkit.Step(listedFor + time.Second)
		if list := s.List(); len(list.Items)+len(list.Refused) > 0 || list.Truncated {
			t.Errorf("after a day: got %+v", list)
		}
	})
}

func TestAdviceIsSomethingTheSenderCanDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, memory(t))
		for service, tt := range map[string]struct{ metric, want string }{
			"kong":    {"http.server.request.count", "spanmetrics"},
			"traefik": {"traefik_router_request_duration_seconds", "metrics.otlp"},
		} {
			if _, err := s.Declare(t.Context(), service, api.DeclarationRequest{}); err != nil {
				t.Fatal(err)
			}
			res := wire.Resource{Metrics: []wire.Metric{{Scope: "prometheusreceiver", Name: tt.metric}}}
			res.Attrs.Put("service.name", service)
			if _, err := s.WriteMetrics(t.Context(), binnacle.Origin{}, &wire.Metrics{Resources: []wire.Resource{res}}); err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(s.Others(), func(one api.Sender) bool {
				return one.Service == service && !one.Counted && strings.Contains(one.Advice, tt.want)
			}) {
				t.Errorf("got %+v; want advice for %s with %s", s.Others(), service, tt.want)
			}
		}
		if got := s.Reporting(); len(got) > 0 {
			t.Errorf("got %+v; want no uncounted gateway to be expected", got)
		}
	})
}
