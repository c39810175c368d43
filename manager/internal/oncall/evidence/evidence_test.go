package evidence

import (
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

func TestManagersStartIsNoChangeBeforeFailedRequests(t *testing.T) {
	since := time.Date(2026, 11, 23, 2, 50, 0, 0, time.UTC)
	list := []api.Event{
		{Kind: events.ManagerStarted, Time: since.Add(-2 * time.Minute)},
		{Kind: events.DeployStarted, Time: since.Add(-time.Minute)},
		{Kind: events.ManagerStarted, Time: since.Add(time.Minute)},
	}
	for kind, want := range map[api.IncidentKind][]string{
		api.IncidentFailing:   {events.DeployStarted},
		api.IncidentNoTraffic: {events.ManagerStarted, events.DeployStarted},
	} {
		before, after := around(&api.Incident{Kind: kind, Since: since}, list)
		var got []string
		for _, e := range before {
			got = append(got, e.Kind)
		}
		if !slices.Equal(got, want) || len(after) != 1 {
			t.Errorf("%s: got the changes %q and %d later events; want %q and 1", kind, got, len(after), want)
		}
	}
}
