package history

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

func TestTheCheckOfProgramsBeginsAtTheEnd(t *testing.T) {
	r := Record{Incident: api.Incident{
		Kind: api.IncidentFailing, Examples: "/requests", Program: "Parcel (Android)", Groups: []binnacle.Group{""},
		Endpoints: []api.IncidentEndpoint{{Method: "GET", Route: "/a/{id}"}, {Method: "POST", Route: "/it's"}}, EndpointCount: 2,
		Until: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
	}}
	want := api.ProgramCheck{
		Question: "Is Parcel (Android) well again?",
		Link:     "/requests?group=-&program=Parcel+%28Android%29&route=GET+%2Fa%2F%7Bid%7D&route=POST+%2Fit%27s&show=programs&since=2026-01-02T03%3A04%3A05Z",
		Command:  `binnacle requests --by version --program 'Parcel (Android)' --group - --route 'GET /a/{id}' --route 'POST /it'\''s' --since '2026-01-02T03:04:05Z'`,
	}
	if got := r.MakeCard().Programs; got == nil || *got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
	r.Kind = api.IncidentNoTraffic
	if got := r.MakeCard().Programs; got != nil {
		t.Errorf("got %+v for requests that are missing; want none", got)
	}
}
