package backenddeploys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/holders"
)

// start runs a Service whose two environments have had no traffic. Package truth tests it with the real counts.
func start(t *testing.T, store *state.Store, leads func() bool) *Service {
	log := testkit.LogAt(t, slog.LevelError)
	eventLog, err := events.Open(t.Context(), events.Options{Store: store})
	if err != nil {
		t.Fatal(err)
	}
	book, err := holders.Open(t.Context(), store, "holders/", log)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(t.Context(), Options{
		Traces: new(Traces), Holders: book, State: store, Events: eventLog, Leads: leads, Log: log,
		Traffic: func(context.Context, api.TrafficQuery) (api.TrafficList, error) { return api.TrafficList{}, nil },
		Spread:  func(binnacle.Group) time.Duration { return 0 },
		Names:   func() *backendnames.Directory { return nil },
		Services: func() services.Directory {
			return services.Directory{{Service: "shop", Environment: "production"}, {Service: "shop", Environment: "staging", Group: "shop-staging"}}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = eventLog.Run(t.Context()) }()
	go s.deploys.Run(t.Context())
	go s.versions.Run(t.Context())
	go book.Run(t.Context())
	return s
}

func always() bool { return true }

func all(s *Service) []api.BackendDeploy { return s.Within(time.Time{}, time.Time{}) }

func statusOf(err error) int {
	if err == nil {
		return http.StatusCreated
	}
	return httpkit.ProblemOf(err).Status
}

func TestBadRecordsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, statetest.Memory(t), always)
		f := func(field string, change func(*api.NewBackendDeploy)) {
			t.Helper()
			request := api.NewBackendDeploy{Backend: "billing", Version: "1", Environment: "production"}
			change(&request)
			_, err := s.Record(t.Context(), request, "ci")
			if statusOf(err) != http.StatusBadRequest || !strings.Contains(err.Error(), field) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%+v: got %v; want a 400 about the %s", request, err, field)
			}
		}
		for _, backend := range []string{"", "<b>billing", "two words", "http://u:secret@billing"} {
			f("backend", func(r *api.NewBackendDeploy) { r.Backend = backend })
		}
		for _, version := range []string{"", " ", "1\n2", "\x1b[31m", strings.Repeat("1", 101)} {
			f("version", func(r *api.NewBackendDeploy) { r.Version = version })
		}
		for _, link := range []string{"javascript:alert(1)", "//ci.test", "https://", "https://u:secret@ci.test", `https://ci.test/"><b>`, "https://ci.test/" + strings.Repeat("a", 500)} {
			f("link", func(r *api.NewBackendDeploy) { r.Link = link })
		}
		for _, after := range []time.Duration{-25 * time.Hour, time.Hour} {
			f("started", func(r *api.NewBackendDeploy) { r.Started = time.Now().Add(after) })
		}
		for _, environment := range []string{"", "prodution"} {
			f("environment", func(r *api.NewBackendDeploy) { r.Environment = environment })
		}
		if stored := all(s); len(stored) > 0 {
			t.Errorf("got %v; want no deploy", stored)
		}
	})
}

func TestRecordsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, statetest.Memory(t), always)
		record := func(backend string, version int) error {
			_, err := s.Record(t.Context(), api.NewBackendDeploy{Backend: backend, Version: fmt.Sprint(version), Environment: "staging"}, "ci")
			return err
		}
		if err := errors.Join(record("orders", 1), record("orders", 1)); err != nil || len(all(s)) != 1 {
			t.Fatalf("a repeated call: got %d deploys and the error %v; want one", len(all(s)), err)
		}
		for n := range 2 * maxKeptOfOne {
			want := http.StatusCreated
			if n%(maxPerHour+1) == maxPerHour {
				want = http.StatusTooManyRequests
			}
			if got := statusOf(record("billing", n)); got != want {
				t.Fatalf("deploy %d: got status %d; want %d", n, got, want)
			}
			if want != http.StatusCreated {
				testkit.Step(time.Hour)
			}
		}
		if kept := all(s); len(kept) != maxKeptOfOne+1 || kept[0].Backend != "orders" {
			t.Errorf("got %d deploys, the first of %s; want %d of billing after the one of orders", len(kept), kept[0].Backend, maxKeptOfOne)
		}
	})
}

// A leader of version 0.9 stores no deploy of a backend, and a later one may have stored it already.
func TestTheNextLeaderStoresWhatItHasSeenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := statetest.Memory(t)
		var leader atomic.Int32
		managers := []*Service{
			start(t, store, func() bool { return leader.Load() == 1 }),
			start(t, store, func() bool { return leader.Load() == 2 }),
		}
		round := func(version string) {
			testkit.Step(time.Second)
			for _, m := range managers {
				m.follow([]sighting{{process: process{service: identity.Service{Name: "billing"}, version: version}, at: time.Now()}}, time.Now())
				if err := m.round(t.Context(), time.Now()); err != nil {
					t.Fatal(err)
				}
			}
		}
		for range 10 {
			round("1")
		}
		for _, want := range []int{0, 1, 1} {
			round("2")
			if got := all(managers[1]); len(got) != want {
				t.Errorf("under leader %d: got %v; want %d deploys", leader.Load(), got, want)
			}
			leader.Add(1)
		}
		if marks, _ := managers[1].o.Events.List(t.Context(), events.Filter{Kind: events.BackendDeployed}); len(marks) != 1 {
			t.Errorf("got the events %v; want one", marks)
		}
	})
}

func TestATokenLeavesTheRecordsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, statetest.Memory(t), always)
		record := func(by, link string) api.RecordedDeploys {
			answer, err := s.Record(t.Context(), api.NewBackendDeploy{Backend: "billing", Version: "1", Link: link, Environment: "staging"}, by)
			if err != nil {
				t.Fatal(err)
			}
			return answer
		}
		record("admin", "https://ci.test/7?run=7&access_token=hidden")
		answer := record("ci", "https://other.test")
		const want = "https://ci.test/7?run=7&access_token=REDACTED"
		if d := all(s)[0]; d.Link != want || d.RecordedBy != "admin" || !strings.Contains(fmt.Sprint(answer.Warnings), "another's record") {
			t.Errorf("got %+v with the warnings %q; want the link %s of admin", d, answer.Warnings, want)
		}
	})
}

func TestOnlyItsOwnerMakesRoomForADeploy(t *testing.T) {
	var kept []api.BackendDeploy
	add := func(n int, d api.BackendDeploy) {
		for i := range n {
			one := d
			one.ID = uint64(len(kept) + 1)
			one.Backend += fmt.Sprint(i / (maxKeptOfOne / 2))
			kept = append(kept, one)
		}
	}
	add(1, api.BackendDeploy{Backend: "quiet"})
	add(maxKept-2, api.BackendDeploy{Backend: "traced"})
	add(1, api.BackendDeploy{Backend: "ran", RecordedBy: "ci", Traces: api.TracesSeen})
	add(1, api.BackendDeploy{Backend: "theirs", RecordedBy: "admin"})
	add(maxKept, api.BackendDeploy{Backend: "flood", RecordedBy: "ci"})
	for by, want := range map[string]string{"": "traced0", "ci": "flood0", "admin": ""} {
		got, found := displacedBy(api.BackendDeploy{Backend: "new", RecordedBy: by}, nil, kept)
		if found != (want != "") || found && got.Backend != want {
			t.Errorf("a deploy by %q: got room from %s (%t); want it from %q", by, got.Backend, found, want)
		}
	}
}

func TestANoisyBackendHidesNoDeploy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, statetest.Memory(t), always)
		of := func(name, version string) sighting {
			return sighting{process: process{service: identity.Service{Name: name}, version: version}, at: time.Now()}
		}
		for range 10 {
			testkit.Step(time.Second)
			s.follow([]sighting{of("search", "1"), of("orders", "1")}, time.Now())
		}
		var noise []sighting
		for i := range 3000 {
			noise = append(noise, of("search", fmt.Sprint("noise", i)))
		}
		s.follow(append(noise, of("orders", "2")), time.Now())
		if err := s.round(t.Context(), time.Now()); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(all(s), func(d api.BackendDeploy) bool { return d.Backend == "orders" }) {
			t.Errorf("got %d deploys; want that of orders among them", len(all(s)))
		}
	})
}

func TestNamesakesAtOneEndpointPartIfBothGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := start(t, statetest.Memory(t), always)
		plain, qualified := identity.Service{Name: "api"}, identity.Service{Namespace: "catalog", Name: "api"}
		serve := func(minutes int, running ...identity.Service) string {
			for range minutes {
				testkit.Step(time.Minute)
				for _, one := range running {
					s.follow([]sighting{{process: process{service: one}, endpoint: "GET /home", at: time.Now()}}, time.Now())
				}
			}
			return s.o.Holders.Table().NameOf("", plain) + " " + s.o.Holders.Table().NameOf("", qualified)
		}
		serve(5, plain)
		got := []string{serve(5, plain, qualified), serve(20, qualified), serve(20, plain), serve(20, plain, qualified)}
		if want := []string{"api api", "api api", "api api", "api catalog/api"}; !slices.Equal(got, want) {
			t.Errorf("in a deploy, after it, after its rollback, and side by side: got %q; want %q", got, want)
		}
	})
}

func TestIsSameVersion(t *testing.T) {
	const commit = "4f9e2d1b6a0c83e57d2f4a19c6b0e8d3a7f51c24"
	for pair, want := range map[[2]string]bool{
		{"1.2", "1.2"}: true, {"4f9e2d1", commit}: true, {commit, "4F9E2D1B6A0C"}: true, {"4f9e2d1", "4f9e2d1b6a0c"}: true,
		{"4f9e2d", commit}: false, {"4f9e2d2", commit}: false, {"1234567", "12345678"}: false, {"1.20.10", "1.20.100"}: false,
	} {
		if got := isSameVersion(pair[0], pair[1]); got != want {
			t.Errorf("%q: got %t; want %t", pair, got, want)
		}
	}
}
