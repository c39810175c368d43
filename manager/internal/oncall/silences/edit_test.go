package silences

import (
	"fmt"
	"net/http"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/outages"
)

// plannedMinutes returns how much of an outage of a backend was planned. from and to count minutes after start.
func plannedMinutes(s *Store, backend binnacle.BackendID, start time.Time, from, to time.Duration) int {
	harm := timerange.Span{Since: start.Add(from * time.Minute), Until: start.Add(to * time.Minute)}
	in := api.Incident{Key: "backend/" + string(backend), Kind: api.IncidentFailing, Since: harm.Since, Backends: []binnacle.BackendID{backend}}
	var planned time.Duration
	for _, w := range s.Planned(outages.Episode{Incident: in, Spans: timerange.Spans{harm}})[0].Planned.Within(harm) {
		planned += w.Until.Sub(w.Since)
	}
	return int(planned.Round(time.Minute).Minutes())
}

// TestAnEditExcusesOnlyLaterHarm edits an hour's silence of the backend db in its 30th minute.
func TestAnEditExcusesOnlyLaterHarm(t *testing.T) {
	// Each backend has an outage from minute 10 to 80, and in another history one from minute 40 to 80.
	type planned struct{ earlyDB, lateDB, earlyCache, lateCache int }
	for name, c := range map[string]struct {
		edit api.SilenceRequest
		want planned
	}{
		"reworded":  {api.SilenceRequest{Reason: "other words"}, planned{50, 20, 0, 0}},
		"extended":  {api.SilenceRequest{Duration: "2h"}, planned{50, 40, 0, 0}},
		"shortened": {api.SilenceRequest{Duration: "15m"}, planned{35, 5, 0, 0}},
		"widened":   {api.SilenceRequest{Matchers: request("backend =~ db|cache").Matchers}, planned{50, 20, 0, 20}},
		"moved":     {api.SilenceRequest{Matchers: request("backend = cache").Matchers}, planned{20, 0, 0, 20}},
		"too long":  {api.SilenceRequest{Duration: "30d"}, planned{50, 20, 0, 0}},
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			start, s := time.Now(), open()
			created := must(s.Create(t.Context(), request("backend = db"), "ann"))
			testkit.Step(30 * time.Minute)
			must(s.Edit(t.Context(), created.ID, c.edit, "bob"))
			testkit.Step(time.Hour)

			s = open()
			got := planned{
				earlyDB: plannedMinutes(s, "db", start, 10, 80), lateDB: plannedMinutes(s, "db", start, 40, 80),
				earlyCache: plannedMinutes(s, "cache", start, 10, 80), lateCache: plannedMinutes(s, "cache", start, 40, 80),
			}
			if got != c.want {
				t.Errorf("%s: got the planned minutes %+v; want %+v", name, got, c.want)
			}
		})
	}
}

func TestAnEditKeepsWhatItLeavesOut(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		s := open()
		begun, pending, weekly := request("backend = db"), request("backend = db"), request("backend = db")
		pending.StartsAt = time.Now().Add(time.Hour)
		weekly.Repeat = &api.SilenceRepeat{Weekdays: []string{"sun"}, From: "02:00", Until: "04:00", TimeZone: "UTC"}
		weekly.Duration = "60d"
		for _, r := range []api.SilenceRequest{begun, pending, weekly} {
			want := must(s.Get(must(s.Create(t.Context(), r, "ann")).ID))
			testkit.Step(time.Minute)
			must(s.Edit(t.Context(), want.ID, api.SilenceRequest{Reason: "other words"}, "bob"))
			got := must(open().Get(want.ID))
			if got.Version == want.Version {
				t.Errorf("the version is still %s", got.Version)
			}
			want.Reason, want.EditedBy, want.EditedAt, want.Version = "other words", "bob", time.Now().UTC(), got.Version
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v; want %+v", got, want)
			}
		}
	})
}

func TestAnEditLeavesOneSilence(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		s := open()
		id := must(s.Create(t.Context(), request("backend = db"), "ann")).ID
		// A negative matcher moves a silence to where older managers do not read it.
		for _, matchers := range []string{"group = billing, endpoint != /pay", "backend = db"} {
			must(s.Edit(t.Context(), id, request(matchers), "bob"))
			if got := open().List(); len(got) != 1 || !sameMatchers(got[0].Matchers, request(matchers).Matchers) {
				t.Errorf("got %+v; want one silence with %s", got, matchers)
			}
		}
		var err error
		for hours := 2; err == nil; hours++ {
			_, err = s.Edit(t.Context(), id, api.SilenceRequest{Duration: strconv.Itoa(hours) + "h"}, "bob")
		}
		if stored, _ := s.stored(id); len(stored.Former) != maxEdits || httpkit.ProblemOf(err).Status != http.StatusConflict {
			t.Errorf("got %v after %d edits; want 409 after %d", err, len(stored.Former), maxEdits)
		}
	})
}

func TestAPastStartDoesNotMoveTheEnd(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		s, r, now := open(), request("backend = db"), time.Now()
		r.StartsAt, r.Duration = now.Add(-time.Hour), "2h"
		got := must(s.Create(t.Context(), r, "ann"))
		if !got.StartsAt.Equal(now) || !got.EndsAt.Equal(now.Add(time.Hour)) || plannedMinutes(s, "db", now, -30, 30) != 0 {
			t.Errorf("got %+v; want the hour from now, and no excuse for a running outage", got)
		}
		r.Duration = "30m"
		if _, err := s.Create(t.Context(), r, "ann"); httpkit.ProblemOf(err).Status != http.StatusBadRequest {
			t.Errorf("a silence that is over: got %v; want 400", err)
		}
	})
}

// TestALongSilenceIsPlannedOnlyOnceDeclared has outages from minute 10 and from minute 40 to minute 80.
func TestALongSilenceIsPlannedOnlyOnceDeclared(t *testing.T) {
	for name, c := range map[string]struct {
		duration  string
		isPlanned bool
		edit      api.SilenceRequest
		want      string
	}{
		"short":          {"1d", false, api.SilenceRequest{}, "true true 70 40"},
		"long":           {"2d", false, api.SilenceRequest{}, "false false 0 0"},
		"declared":       {"7d", true, api.SilenceRequest{Reason: "other words"}, "true true 70 40"},
		"declared later": {"2d", false, api.SilenceRequest{Planned: true}, "false true 0 40"},
		"extended":       {"2d", true, api.SilenceRequest{Duration: "3d"}, "true true 70 40"},
		"overextended":   {"2d", true, api.SilenceRequest{Duration: "30d"}, "true false 70 40"},
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			start, s, r := time.Now(), open(), request("backend = db")
			r.Duration, r.Planned = c.duration, c.isPlanned
			created := must(s.Create(t.Context(), r, "ann"))
			testkit.Step(30 * time.Minute)
			must(s.Edit(t.Context(), created.ID, c.edit, "bob"))
			testkit.Step(time.Hour)

			s = open()
			early, late := plannedMinutes(s, "db", start, 10, 80), plannedMinutes(s, "db", start, 40, 80)
			if got := fmt.Sprint(created.Planned, s.List()[0].Planned, early, late); got != c.want {
				t.Errorf("%s: got %s; want %s", name, got, c.want)
			}
			if _, err := s.Edit(t.Context(), created.ID, api.SilenceRequest{Duration: "7d", Planned: true}, "bob"); err == nil {
				t.Errorf("%s: an edit has declared over seven days", name)
			}
		})
	}
}
