package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestMonth(t *testing.T) {
	f := func(month, zone, want string) {
		t.Helper()
		since, until, err := (&periodFlags{month: month, zone: zone}).times()
		if got := fmt.Sprint(since.UTC().Format("01-02T15:04 "), until.UTC().Format("01-02T15:04 "), err); !strings.Contains(got, want) {
			t.Errorf("%s in %s: got %s; want %s", month, zone, got, want)
		}
	}
	f("2024-10", "Europe/Berlin", "09-30T22:00 10-31T23:00")
	f("2024-12", "Asia/Kolkata", "11-30T18:30 12-31T18:30")
	f("2023-10", "America/Asuncion", "10-01T04:00 11-01T03:00") // Its first midnight was skipped.
	f("2024-13", "UTC", "want a year and a month")
	f("2024-12", "Berlin", "want a name")
	f("9999-01", "UTC", "has not begun")
}

func TestRequireFinal(t *testing.T) {
	o := periodFlags{month: "2024-11", zone: "Europe/Berlin", requireFinal: true}
	since, until, _ := o.times()
	for want, p := range map[string]api.Period{
		"":                              {Since: since, Until: until, Finality: api.Finality{Final: true}},
		"cover 2024-10-31 01:00:00 CET": {Since: since.Truncate(24 * time.Hour), Until: until, Finality: api.Finality{Final: true}},
		"gw-1: reports are late":        {IncompleteSince: since, Finality: api.Finality{Gaps: []api.UsageGap{{Node: "n-1", NodeName: "gw-1", Cause: api.GapLate}}}},
		"cover 2024-10-31 23:59:57 CET": {Since: since.Add(-3 * time.Second), Until: until, Finality: api.Finality{Final: true}},
		"begins before the counts":      {},
	} {
		var stderr strings.Builder
		if err := o.conclude(&stderr, o.warnings(p, since, until)); (err == nil) != (want == "") || !strings.Contains(stderr.String(), want) {
			t.Errorf("%+v: got %q, %v; want %q", p, &stderr, err, want)
		}
	}
}
