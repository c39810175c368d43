package incident

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

func failingIn(g binnacle.Group, backend binnacle.BackendID) *harm.Finding {
	place := harm.Subject{Group: g, Backend: backend}
	return &harm.Finding{Cause: harm.Cause{Place: place, Symptom: harm.Symptom{Class: harm.Failed}}, Backends: []harm.Hit{{Subject: place}}}
}

func TestNoGroupUsesUpTheIncidentsOfAnother(t *testing.T) {
	f := newFleet(t, 1, 1)
	for i := range history.MaxOpen {
		f.watcher.start(failingIn("staging", binnacle.MakeBackendID("b", i+1)), f.now)
	}
	if f.watcher.start(failingIn("staging", "orders"), f.now) != nil {
		t.Error("staging got an incident beyond its limit")
	}
	in := f.watcher.start(failingIn("production", "b:1"), f.now)
	if want := "incident/failing/backend/b:1/group/production"; in == nil || in.Key != want {
		t.Errorf("got %+v for production; want an incident with the key %s", in, want)
	}
}

// The leader has seen production fail first, and this manager staging.
func TestManagersAgreeOnTheKeysOfTwoGroups(t *testing.T) {
	const plain = "incident/failing/backend/orders"
	f := newFleet(t, 1, 1)
	var incidents []*incident
	for _, g := range []binnacle.Group{"staging", "production"} {
		in := f.watcher.start(failingIn(g, "orders"), f.now)
		in.keys["backend/orders"] = true
		incidents = append(incidents, in)
	}
	stored := func(key string, g binnacle.Group) history.Stored {
		return history.Stored{Record: history.Record{Group: g, Incident: api.Incident{Key: key}}}
	}
	ofStaging := plain + "/group/staging"
	f.watcher.agree(map[string]history.Stored{plain: stored(plain, "production"), ofStaging: stored(ofStaging, "staging")})
	if incidents[0].Key != ofStaging || incidents[1].Key != plain {
		t.Errorf("got the keys %s and %s; want %s and %s", incidents[0].Key, incidents[1].Key, ofStaging, plain)
	}
}

// Version 0.7 has stored one incident for both groups, with the label of the first.
func TestStoredIncidentOfTwoGroupsGoesOn(t *testing.T) {
	const key = "incident/failing/backend/orders"
	f := newFleet(t, 1, 1)
	r := history.Record{Group: "staging", Incident: api.Incident{Key: key, Severity: api.Critical, Since: f.now}}
	for _, g := range []binnacle.Group{"staging", "production"} {
		r.Groups = append(r.Groups, g)
		r.Causes = append(r.Causes, failingIn(g, "orders").Cause)
	}
	f.watcher.resume(history.Stored{Record: r, Written: f.now}, f.now)
	f.run(harm.Tick)
	if got := f.watcher.Current(); len(got) != 1 || got[0].Key != key || !slices.Equal(got[0].Groups, r.Groups) {
		t.Fatalf("got %+v; want the stored incident", got)
	}
	var gauge strings.Builder
	f.watcher.writeMetrics(&gauge)
	for _, g := range r.Groups {
		if want := fmt.Sprintf(`{incident="failing/backend/orders",group=%q,severity="critical"`, g); !strings.Contains(gauge.String(), want) {
			t.Errorf("got the gauge %q; want a series with %s", &gauge, want)
		}
	}
}

func TestSilentGroupsKeepTheirOwnStates(t *testing.T) {
	withSite(t, func(s *site) {
		s.gateway("a", "", 10*time.Second).rate = 0
		s.run(6 * time.Second)
		s.gateway("b", "shop", 10*time.Second)
		s.gateway("c", "partners", 10*time.Second)
		s.run(3 * time.Minute)
		delete(s.exporters, "a")
		delete(s.exporters, "b")
		s.run(time.Minute)
		delete(s.exporters, "c")
		s.run(2 * time.Minute)

		in := s.watcher.Current()[0]
		isAnnounced := func(e api.IncidentEpisode) bool { return !e.Announced.IsZero() }
		if i := slices.IndexFunc(in.Episodes, isAnnounced); len(in.Episodes) != 3 || i != 2 || in.News().Groups[0] != "partners" {
			t.Fatalf("got the episodes %+v; want three, of which only that of partners is news", in.Episodes)
		}
		if idle := s.watcher.PartOf(in, []binnacle.Group{""}); idle.Severity != api.Warning || in.Severity != api.Critical {
			t.Errorf("got %s for the idle gateway, and %s for all; want a warning in a critical incident", idle.Severity, in.Severity)
		}

		s.gateway("b", "shop", 10*time.Second)
		s.run(time.Minute)
		s.stop()
		s.start()
		s.run(time.Minute)
		in = s.watcher.Current()[0]
		shop := s.watcher.PartOf(in, []binnacle.Group{"shop"})
		if !in.Until.IsZero() || shop.Until.IsZero() || !strings.HasPrefix(shop.Sentence(clock), "No gateway of group shop reported from") {
			t.Errorf("got %q beside %q; want only shop to be back", shop.Sentence(clock), in.Sentence(clock))
		}
	})
}
