package episodes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// failing returns the finding that a backend fails the endpoint with its name. It has begun with no other.
func failing(id int, g binnacle.Group, backend binnacle.BackendID) harm.Finding {
	place := harm.Subject{Group: g, Backend: backend}
	f := harm.Finding{Cause: harm.Cause{Place: place, Symptom: harm.Symptom{Class: harm.Failed}}, ID: id, Until: noon}
	f.Backends = []harm.Hit{{Subject: place}}
	f.Endpoints = []harm.Hit{{Subject: harm.Subject{Group: g, Method: "GET", Route: "/" + string(backend)}}}
	f.Endpoints[0].Harmed = 10
	f.Beginning.Since, f.Beginning.Gap = noon.Add(-harm.ExportInterval), time.Minute
	return f
}

func keysOf(s State) (keys []string) {
	for _, in := range s.Incidents {
		keys = append(keys, in.Key)
	}
	return keys
}

func TestNoGroupUsesUpTheIncidentsOfAnother(t *testing.T) {
	facts := Facts{Now: noon}
	for i := range history.MaxOpen + 1 {
		facts.Findings = append(facts.Findings, failing(i+1, "staging", binnacle.BackendID(fmt.Sprint("b", i))))
	}
	s := Make(State{}, facts)
	if len(s.Incidents) != history.MaxOpen {
		t.Errorf("got %d incidents for staging; want %d", len(s.Incidents), history.MaxOpen)
	}
	s = Make(s, Facts{Now: noon, Findings: []harm.Finding{failing(-1, "production", "b1")}})
	if want := "incident/failing/backend/b1/group/production"; !slices.Contains(keysOf(s), want) {
		t.Errorf("got the keys %q; want %s among them", keysOf(s), want)
	}
}

// The leader has seen production fail first, and this manager staging.
func TestManagersAgreeOnTheKeysOfTwoGroups(t *testing.T) {
	const plain, ofStaging = "incident/failing/backend/orders", "incident/failing/backend/orders/group/staging"
	findings := []harm.Finding{failing(1, "staging", "orders"), failing(2, "production", "orders")}
	stored := map[string]history.Record{}
	for i, key := range []string{ofStaging, plain} {
		f := findings[i]
		stored[key] = history.Record{Group: f.Place.Group, Incident: api.Incident{Key: key}, Causes: []harm.Cause{f.Cause}}
	}
	s := Make(Make(State{}, Facts{Now: noon, Findings: findings}), Facts{Now: noon.Add(harm.Tick), Stored: stored})
	if got, want := keysOf(s), []string{ofStaging, plain}; !slices.Equal(got, want) {
		t.Errorf("got the keys %q; want %q", got, want)
	}
}

// An endpoint was slow when the leader stored its incident, and fails when another manager sees it.
func TestManagersAgreeOnAKey(t *testing.T) {
	const key = "incident/slow/backend/db"
	findings := []harm.Finding{failing(1, "shop", "db"), failing(2, "shop", "other")}
	slowness := history.Record{Group: "shop", Causes: []harm.Cause{{Symptom: harm.Symptom{Class: harm.Slow}}}}
	slowness.Key, slowness.Endpoints = key, []api.IncidentEndpoint{findings[0].Endpoints[0].Endpoint()}
	s := Make(State{}, Facts{Now: noon, Findings: findings, Stored: map[string]history.Record{key: slowness}})
	if got, want := keysOf(s), []string{key, "incident/failing/backend/other"}; !slices.Equal(got, want) {
		t.Errorf("got the keys %q; want %q", got, want)
	}
}

// Version 0.7 has stored one incident for both groups, with the label of the first.
func TestStoredIncidentOfTwoGroupsGoesOn(t *testing.T) {
	r := history.Record{Group: "staging", Incident: api.Incident{Key: "incident/failing/backend/orders", Severity: api.Critical, Since: noon}}
	for _, g := range []binnacle.Group{"staging", "production"} {
		r.Groups = append(r.Groups, g)
		r.Causes = append(r.Causes, failing(0, g, "orders").Cause)
	}
	var id int
	s := Resume([]*history.Stored{{Record: r, Written: noon}}, noon, func(c harm.Cause, _ float64, _ time.Time) harm.Finding {
		id++
		return harm.Finding{Cause: c, ID: id, IsRestored: true}
	})
	s = Make(s, Facts{Now: noon.Add(harm.Tick)})
	if len(s.Incidents) != 1 || s.Incidents[0].Key != r.Key || len(s.Incidents[0].ByGroup()) != len(r.Groups) {
		t.Fatalf("got %+v; want the stored incident, with an alert for each group", s.Incidents)
	}
}

func TestNoBoundDropsACauseThatBeginsWithOthers(t *testing.T) {
	const causes = maxJoined + 5

	facts := Facts{Now: noon}
	for i := range causes {
		f := failing(i+1, "shop", binnacle.BackendID(fmt.Sprint("b", i)))
		f.Beginning.Gap = time.Second
		facts.Findings = append(facts.Findings, f)
	}
	var strands []int
	for _, in := range Make(State{}, facts).Incidents {
		strands = append(strands, len(in.Strands()))
	}
	if want := []int{maxJoined, causes - maxJoined}; !slices.Equal(strands, want) {
		t.Errorf("got incidents with %v causes; want %v", strands, want)
	}
}
