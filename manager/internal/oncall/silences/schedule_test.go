package silences

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// repeatOf takes a text such as "sat,sun 02:00 04:00 UTC".
func repeatOf(text string) api.SilenceRepeat {
	parts := strings.Split(text, " ")
	return api.SilenceRepeat{Weekdays: strings.Split(parts[0], ","), From: parts[1], Until: parts[2], TimeZone: parts[3]}
}

func TestWindows(t *testing.T) {
	const layout = "2006-01-02 15:04"
	f := func(repeat, at, want string) {
		t.Helper()
		w := must(NewSchedule(repeatOf(repeat))).next(must(time.Parse(layout, at)))
		if got := w.From.Format(layout) + " for " + w.Until.Sub(w.From).String(); got != want {
			t.Errorf("%s at %s: got %s; want %s", repeat, at, got, want)
		}
	}
	f("Sundays 2:00 04:00 Europe/Berlin", "2027-01-04 00:00", "2027-01-10 01:00 for 2h0m0s")
	f("sun 02:00 04:00 Europe/Berlin", "2027-07-04 01:59", "2027-07-04 00:00 for 2h0m0s")
	f("sat 22:00 06:00 UTC", "2027-01-03 05:59", "2027-01-02 22:00 for 8h0m0s")
	f("fri-mon 00:00 24:00 UTC", "2027-01-05 00:00", "2027-01-08 00:00 for 24h0m0s")
	// In Berlin, the clocks skip from 02:00 to 03:00 on March 28, and go back from 03:00 to 02:00 on October 31.
	f("sun 02:00 04:00 Europe/Berlin", "2027-03-27 00:00", "2027-03-28 01:00 for 1h0m0s")
	f("sun 02:15 02:45 Europe/Berlin", "2027-03-27 00:00", "2027-03-28 01:00 for 30m0s")
	f("sun 02:15 02:45 Europe/Berlin", "2027-10-30 00:00", "2027-10-31 00:15 for 1h30m0s")
	f("weekend 01:00 04:00 Europe/Berlin", "2027-10-30 12:00", "2027-10-30 23:00 for 4h0m0s")

	for _, bad := range []string{"su 02:00 04:00 UTC", "sun 2 4 UTC", "sun 02:00 02:00 UTC", "sun 24:00 01:00 UTC", "sun 02:00 24:01 UTC", "sun 02:00 04:00 Local", "sun 02:00 04:00 ", "sun 02:00 04:00 Berlin"} {
		if _, err := NewSchedule(repeatOf(bad)); err == nil {
			t.Errorf("%s: got no error", bad)
		}
	}
}

// TestWindowsFollowTheClocks reads the clocks of a zone through a year. On a day without a change, a window holds
// exactly while they show its time. On the others it holds at least then.
func TestWindowsFollowTheClocks(t *testing.T) {
	const step = 15 * time.Minute
	rng := rand.New(rand.NewPCG(1, 2))
	for _, zone := range []string{"Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Asia/Kathmandu", "Pacific/Auckland"} {
		s := &Schedule{zone: must(time.LoadLocation(zone)), from: time.Duration(rng.IntN(16)) * step}
		s.until = s.from + time.Duration(1+rng.IntN(95))*step
		s.days[time.Sunday] = true
		s.days[rng.IntN(week)] = true
		for at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC); at.Year() == 2027; at = at.Add(step) {
			local := at.In(s.zone)
			shown := time.Duration(local.Hour())*time.Hour + time.Duration(local.Minute())*time.Minute
			isToday := s.days[local.Weekday()] && shown >= s.from && shown < s.until
			want := isToday || (s.days[(local.Weekday()+week-1)%week] && shown+day < s.until)
			_, before := local.Add(-day).Zone()
			_, after := local.Add(day).Zone()
			if got := !at.Before(s.next(at).From); got != want && (want || before == after) {
				t.Fatalf("%s at %v: got %v; want %v", s.Repeat(), local, got, want)
			}
		}
	}
}

func TestARepeatingSilenceLastsForAYear(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		r := request("service = shop")
		r.Duration = ""
		r.Repeat = new(repeatOf("sun 02:00 04:00 UTC"))
		created := must(open().Create(t.Context(), r, "me"))
		first := time.Date(2000, 1, 2, 2, 0, 0, 0, time.UTC)
		if created.State != api.SilencePending || !created.Window.From.Equal(first) {
			t.Fatalf("got %+v; want it pending until %v", created, first)
		}
		s := open()
		outage := incidentAt("", api.IncidentFailing)
		for after, want := range map[time.Duration]bool{-1: false, 0: true, 2 * time.Hour: false, day: false, 52 * week * day: true, 53 * week * day: false} {
			if got := s.Set().Matching(SubjectOf(outage.Alert, &outage.in, ""), first.Add(after)) != nil; got != want {
				t.Errorf("%v after the first start: got %v; want %v", after, got, want)
			}
		}
		testkit.Step(time.Minute)
		if err := s.End(t.Context(), created.ID, "me"); err != nil || s.Set().Matching(SubjectOf(outage.Alert, &outage.in, ""), first) != nil {
			t.Errorf("it has not ended: %v", err)
		}
	})
}
