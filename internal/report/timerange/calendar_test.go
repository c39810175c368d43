package timerange

import (
	"errors"
	"testing"
	"time"
	_ "time/tzdata"
)

func inZone(t *testing.T, zone, text string) time.Time {
	location, zoneErr := time.LoadLocation(zone)
	at, err := time.Parse(time.RFC3339, text)
	if err := errors.Join(zoneErr, err); err != nil {
		t.Fatal(err)
	}
	return at.In(location)
}

func TestEndOfStep(t *testing.T) {
	f := func(zone, at string, step, want time.Duration) {
		t.Helper()
		start := inZone(t, zone, at)
		if got := EndOfStep(start, step).Sub(start); got != want {
			t.Errorf("EndOfStep(%v, %v): got %v later; want %v", start, step, got, want)
		}
	}
	f("Europe/Berlin", "2024-03-31T00:00:00+01:00", day, 23*time.Hour)
	f("Europe/Berlin", "2024-03-31T00:00:00+01:00", 6*time.Hour, 5*time.Hour)
	f("Europe/Berlin", "2024-03-31T00:00:00+01:00", 2*time.Hour, 2*time.Hour)
	f("Europe/Berlin", "2024-10-27T00:00:00+02:00", 3*time.Hour, 4*time.Hour)
	f("Europe/Berlin", "2024-10-27T02:00:00+02:00", time.Hour, time.Hour)
	f("Asia/Kathmandu", "2024-10-27T02:10:00+05:45", time.Hour, 50*time.Minute)
	f("America/Havana", "2024-11-03T00:00:00-04:00", day, 25*time.Hour) // Its midnight came twice.
}

func TestYesterday(t *testing.T) {
	since, until, err := Parse("yesterday", "today", inZone(t, "America/Asuncion", "2023-10-02T00:30:00-03:00"))
	if err != nil || since.Format(time.DateTime) != "2023-10-01 01:00:00" || until.Sub(since) != 23*time.Hour {
		t.Errorf("got %v to %v, %v; want the day whose midnight was skipped", since, until, err)
	}
}
