package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestATimeKeepsItsHourInTheNewYear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outage := time.Date(2000, time.December, 31, 23, 40, 0, 0, time.Local)
		time.Sleep(time.Until(outage.Add(time.Hour)))
		if got, want := clock(outage), "2000 Dec 31 23:40"; got != want {
			t.Errorf("clock(%v): got %q; want %q", outage, got, want)
		}
	})
}
