package senders

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A proxy is a replica of the service "front", which is a gateway only by a declaration.
type proxy struct{ id, environment string }

// send returns the group of an export.
func (p proxy) send(t *testing.T, s *Service) binnacle.Group {
	res := wire.Resource{Metrics: []wire.Metric{{Scope: "example.test/proxy", Name: binnacle.MetricServerDuration}}}
	res.Attrs.Put("service.name", "front")
	res.Attrs.Put("service.instance.id", p.id)
	res.Attrs.Put("deployment.environment.name", p.environment)
	_, group := s.Identify(binnacle.Origin{}, &res)
	if _, err := s.WriteMetrics(t.Context(), binnacle.Origin{}, &wire.Metrics{Resources: []wire.Resource{res}}); err != nil {
		t.Fatal(err)
	}
	return group
}

// relay lets proxies export for two minutes, a second apart. It returns their last groups, and those that were
// silent at any time.
func relay(t *testing.T, s *Service, proxies ...proxy) string {
	var groups, silent []binnacle.Group
	for range 12 {
		testkit.Step(10*time.Second - time.Duration(len(proxies))*time.Second)
		groups = nil
		for _, p := range proxies {
			testkit.Step(time.Second)
			groups = append(groups, p.send(t, s))
		}
		for _, r := range s.Reporting() {
			if time.Since(r.Heard) > r.SilentAfter && !slices.Contains(silent, r.Group) {
				silent = append(silent, r.Group)
			}
		}
	}
	return fmt.Sprintf("%v, silent %v", groups, silent)
}

func declareFront(t *testing.T, s *Service, r api.DeclarationRequest) {
	t.Helper()
	if _, err := s.Declare(t.Context(), "front", r); err != nil {
		t.Fatal(err)
	}
}

// openFollower returns a Service that reads the control state and never writes to it.
func openFollower(t *testing.T, store *state.Store) *Service {
	s, err := Open(t.Context(), Options{
		State: store, Addresses: new(addresses.Book), Log: testkit.Log(t),
		Interval: func(binnacle.NodeID) time.Duration { return 10 * time.Second },
		Nodes:    func() []api.Node { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	go s.declarations.Run(t.Context())
	go s.expected.Run(t.Context())
	go s.storedServices.Run(t.Context())
	go s.groups.stored.Run(t.Context())
	go s.holders.Run(t.Context())
	return s
}

var (
	inProduction = proxy{"p", "production"}
	inStaging    = proxy{"s", "staging"}
	inTest       = proxy{"t", "test"}
	inNone       = proxy{"n", ""}
)

func TestDeclaredEnvironmentsStayApart(t *testing.T) {
	both := []proxy{inStaging, inProduction}
	for name, c := range map[string]struct {
		grouping Grouping
		// The service is declared between undeclared and before.
		undeclared, before, after []proxy
		want                      string
	}{
		"production holds the group": {Grouping{}, both, nil, both, "[front-staging front], silent []"},
		"or else the first":          {Grouping{}, []proxy{inTest, inStaging}, nil, []proxy{inStaging, inTest}, "[front-staging front], silent []"},
		"but no ephemeral one":       {Grouping{Ephemeral: []string{"test"}}, []proxy{inTest, inStaging}, nil, []proxy{inTest, inStaging}, "[front-test front], silent []"},
		"a history stays its own":    {Grouping{}, nil, []proxy{inStaging}, both, "[front front-production], silent []"},
		"production dies":            {Grouping{}, both, both, []proxy{inStaging}, "[front-staging], silent [front]"},
		"staging dies":               {Grouping{}, both, both, []proxy{inProduction}, "[front], silent [front-staging]"},
		"staging may vanish":         {Grouping{Ephemeral: []string{"staging"}}, both, both, []proxy{inProduction}, "[front], silent []"},
		"one names no environment":   {Grouping{}, []proxy{inNone, inProduction}, nil, []proxy{inNone, inProduction}, "[front-no-environment front], silent []"},
		"it gains an environment":    {Grouping{}, nil, []proxy{inNone}, []proxy{inProduction}, "[front], silent []"},
		"it gains two":               {Grouping{}, nil, []proxy{inNone, {"m", ""}}, both, "[front-staging front], silent []"},
		"staging starts as it dies":  {Grouping{}, nil, []proxy{inProduction}, []proxy{inStaging}, "[front-staging], silent [front]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openGrouped(t, memory(t), c.grouping)
			relay(t, s, c.undeclared...)
			declareFront(t, s, api.DeclarationRequest{Position: beside})
			relay(t, s, c.before...)
			if got := relay(t, s, c.after...); got != c.want {
				t.Errorf("%s: got %s; want %s", name, got, c.want)
			}
		})
	}
}

func TestDeclaredEnvironmentsFollowTheirDeclaration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		expect := func(when, want string) {
			t.Helper()
			if got := relay(t, s, inStaging, inProduction); got != want+", silent []" {
				t.Errorf("%s: got %s; want %s, and none silent", when, got, want)
			}
		}
		expect("undeclared", "[ ]")
		declareFront(t, s, api.DeclarationRequest{})
		expect("in front of a node", "[proxy:front-staging proxy:front]")
		declareFront(t, s, api.DeclarationRequest{Group: "lb", Position: beside})
		expect("with another group", "[lb-staging lb]")

		selected := s.Directory().Select(services.Named("front", "staging"))
		if !slices.Equal(selected.Groups, []binnacle.Group{"lb-staging"}) || selected.Others != nil {
			t.Errorf("got the selection %+v for staging; want only lb-staging", selected)
		}
		if want := (api.Declaration{Service: "front", Environment: "staging", Group: "lb-staging", Position: api.PositionDerived}); !slices.Contains(s.Groups(), want) {
			t.Errorf("got the groups %+v; want %+v among them", s.Groups(), want)
		}

		if _, err := s.Declare(t.Context(), "lb-staging", api.DeclarationRequest{}); err != nil {
			t.Fatal(err)
		}
		expect("beside a service with its name", "[lb-staging-declared lb]")
		if err := s.Undeclare(t.Context(), "front"); err != nil {
			t.Fatal(err)
		}
		expect("undeclared again", "[ ]")
	})
}

func TestAGainedEnvironmentKeepsAllItsCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		s := openGrouped(t, store, Grouping{})
		declareFront(t, s, api.DeclarationRequest{Position: beside})
		relay(t, s, inNone)
		relay(t, s, inProduction)
		want := []services.Member{{Service: "front", Environment: "production", Group: "front", Former: []binnacle.Group{"front-production"}, IsDeclared: true}}
		for name, s := range map[string]*Service{"the leader": s, "a new manager": openFollower(t, store)} {
			if got := s.Directory().Select(services.Named("front", "")).Members; !reflect.DeepEqual(got, want) {
				t.Errorf("%s: got the members %#v; want %#v", name, got, want)
			}
		}
		if got := relay(t, s, inNone); got != "[front], silent []" {
			t.Errorf("after a rollback: got %s; want the declared group, and none silent", got)
		}
	})
}

func TestManagersAgreeOnTheDeclaredGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		leader := openGrouped(t, store, Grouping{})
		follower := openFollower(t, store)
		declareFront(t, leader, api.DeclarationRequest{Position: beside})
		testkit.Step(time.Second)
		inStaging.send(t, follower)
		relay(t, leader, inTest, inStaging)

		restarted := openGrouped(t, store, Grouping{}, activity.Sender{ID: "s", Service: "front", Gateway: true, Group: "front-staging", LastSeen: time.Now()})
		if got := restarted.Others()[0].Group; got != "front-staging" {
			t.Errorf("got the group %s for staging before its first export after a restart; want front-staging", got)
		}
		for name, s := range map[string]*Service{"a follower": follower, "a restarted manager": restarted} {
			got := fmt.Sprint([]binnacle.Group{inProduction.send(t, s), inStaging.send(t, s), inTest.send(t, s)})
			if want := "[front-production front-staging front]"; got != want {
				t.Errorf("%s: got the groups %s; want %s", name, got, want)
			}
		}
	})
}

// Version 0.9 counted all environments in the declared group.
func TestAnOlderDeclarationStaysWithProduction(t *testing.T) {
	put := func(ctx context.Context, store *state.Store, key, value string) error {
		return store.Txn(ctx, nil, []state.Op{state.OpPut(key, []byte(value))})
	}
	synctest.Test(t, func(t *testing.T) {
		store := memory(t)
		for key, value := range map[string]string{
			"declared-gateways/front":                     `{"group":"front","position":"beside","since":"1999-12-01T00:00:00Z"}`,
			"expected-gateways/services/front/dev":        `{"service":"front","environment":"dev","gateways":{"d":{"silent_after":60000000000}}}`,
			"expected-gateways/services/front/production": `{"service":"front","environment":"production","gateways":{"p":{"silent_after":60000000000}}}`,
		} {
			if err := put(t.Context(), store, key, value); err != nil {
				t.Fatal(err)
			}
		}
		inDev := proxy{"d", "dev"}
		const want = "[front-dev front], silent []"
		if got := relay(t, openFollower(t, store), inDev, inProduction); got != want {
			t.Errorf("under an older leader: got %s; want %s", got, want)
		}
		s := openGrouped(t, store, Grouping{})
		if got := relay(t, s, inDev, inProduction); got != want {
			t.Errorf("as the leader: got %s; want %s", got, want)
		}
		if err := s.RetireGroup(t.Context(), "front"); err != nil {
			t.Fatal(err)
		}
		if got := inDev.send(t, openFollower(t, store)); got != "front-dev" {
			t.Errorf("after a restart without production: got the group %s; want front-dev", got)
		}
	})
}

func TestDeclaredEnvironmentsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openGrouped(t, memory(t), Grouping{})
		declareFront(t, s, api.DeclarationRequest{Position: beside})
		groups := map[binnacle.Group]bool{inProduction.send(t, s): true}
		for i := range 2 * maxEnvironments {
			groups[proxy{"a", "Vorschau <ü> " + strconv.Itoa(i)}.send(t, s)] = true
		}
		if len(groups) != maxEnvironments+1 || !groups["front-other-environments"] {
			t.Errorf("got the groups %v; want %d, and front-other-environments", groups, maxEnvironments)
		}
		for group := range groups {
			if err := binnacle.CheckName("group", string(group)); err != nil {
				t.Error(err)
			}
		}
		testkit.Step(makesRoomAfter + time.Minute)
		if got := relay(t, s, inStaging, inProduction); !strings.HasPrefix(got, "[front-staging front]") {
			t.Errorf("after a day: got %s; want room for staging", got)
		}
	})
}
