package main

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestOutagesOfABackend(t *testing.T) {
	minute := func(n int) time.Time { return time.Date(2026, time.November, 1, 0, n, 0, 0, time.UTC) }
	got := outagesOf([]api.Incident{
		{Kind: api.IncidentFailing, Since: minute(95)},
		{Kind: api.IncidentFailing, Since: minute(22), Until: minute(31)}, // Another service calls it too.
		{Kind: api.IncidentFailing, Since: minute(20), Until: minute(30)},
		{Kind: api.IncidentFailing, Since: minute(-5), Until: minute(2)},
		{Kind: api.IncidentFailing, Since: minute(40), Until: minute(50), Reason: "rate_limit"},
		{Kind: api.IncidentSlow, Since: minute(60), Until: minute(70)},
	}, minute(0), minute(100)).String()
	if want := "was down or failing 3 times, for about 18m0s in all, and was slow in 1 incident."; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestStagingsNameSelectsNoIncidentOfProduction(t *testing.T) {
	all := []api.TrafficRow{{Group: "production", Backend: "billing"}, {Group: "staging", Backend: "billing"}}
	for group, want := range map[binnacle.Group]bool{"production": true, "staging": false, "renamed": false} {
		if got := isOfOtherProgram(api.Incident{Groups: []binnacle.Group{group}}, all, all[1:]); got != want {
			t.Errorf("%s: got %v; want %v", group, got, want)
		}
	}
}
