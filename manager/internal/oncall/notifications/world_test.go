package notifications

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/silences"
)

// noon is far from the present, so a look at the clock would change the results.
var noon = time.Date(2040, 3, 1, 12, 0, 0, 0, time.UTC)

// A world has the facts of a test, and the last list.
type world struct {
	Facts
	t       *testing.T
	control *state.Store
	list    List
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, control: statetest.Memory(t)}
	w.Now = noon
	w.Rules.Unchanged = []string{alerting.IncidentRule, alerting.IncidentWarningRule}
	w.Names.Services = services.Directory{
		{Service: "shop", Environment: "production", Group: "shop"},
		{Service: "shop", Environment: "staging", Group: "staging"},
	}
	return w
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// failing returns the finding of a backend that fails at the endpoint of its name.
func (w *world) failing(id int, g binnacle.Group, backend binnacle.BackendID, isCritical bool) harm.Finding {
	place := harm.Subject{Group: g, Backend: backend}
	f := harm.Finding{Cause: harm.Cause{Place: place, Symptom: harm.Symptom{Class: harm.Failed}, Critical: isCritical}, ID: id, Until: w.Now}
	f.Backends = []harm.Hit{{Subject: place}}
	f.Endpoints = []harm.Hit{{Subject: harm.Subject{Group: g, Method: "GET", Route: "/" + string(backend)}}}
	f.Endpoints[0].Requests, f.Endpoints[0].Harmed = 10, 10
	f.Beginning.Since = noon.Add(-time.Minute)
	return f
}

// tick makes incidents of some facts. Their ids count from 1.
func (w *world) tick(facts episodes.Facts) {
	facts.Now, facts.Names, facts.Marks = w.Now, w.Names, w.Marks
	v := &w.Incidents
	v.State = episodes.Make(v.State, facts)
	v.Current, v.LatestIDs = nil, map[string]string{}
	for i, in := range v.State.Incidents {
		r := in.Record
		r.ID = fmt.Sprint(i + 1)
		r.Incident = r.Show()
		v.LatestIDs[r.Key] = r.ID
		if !in.IsPast {
			v.Current = append(v.Current, r)
		}
	}
}

func (w *world) find(findings ...harm.Finding) { w.tick(episodes.Facts{Findings: findings}) }

func (w *world) markOptional(route string) {
	mark, err := importance.New(api.MarkOptional, route, "")
	w.check(err)
	w.Marks = importance.NewTable(map[binnacle.Group][]importance.Mark{"shop": {mark}}, nil)
}

// store writes a silence or an acknowledgement as a manager does, and reads all again.
func (w *world) store(key string, value any) {
	_, err := state.PutJSON(w.t.Context(), w.control, key, value)
	w.check(err)
	s, err := silences.Open(w.t.Context(), silences.Options{State: w.control, Names: func() wording.Names { return w.Names }, Log: testkit.Log(w.t)})
	w.check(err)
	w.Silences = *s.Set()
}

// silence adds one with the id s1, from now on.
func (w *world) silence(lasting time.Duration, name, value string) {
	w.store("silences/s1", map[string]any{
		"id": "s1", "knows_names": true, "starts_at": w.Now, "ends_at": w.Now.Add(lasting),
		"matchers": []api.Matcher{{Name: name, Op: "=", Value: value}},
	})
}

// record adds a line of the summary to the history.
func (w *world) record(in api.Incident) {
	w.Incidents.Stored = append(w.Incidents.Stored, history.Record{Incident: in})
}

func alertOf(rule string, labels ...string) api.Alert {
	a := api.Alert{Labels: map[string]string{"alertname": rule, "severity": "critical"}, Since: noon}
	for pair := range slices.Chunk(labels, 2) {
		a.Labels[pair[0]] = pair[1]
	}
	a.Redundant = strings.HasSuffix(rule, "Errors")
	return a
}

// hear has the readers remember the alerts that they have now.
func (w *world) hear() {
	w.Recipients.Conversations = nil
	for _, n := range w.list.Notifications {
		if n.State != alerting.Ended {
			c := alerting.Conversation{Alert: n.Alert, Readers: n.Readers, IncidentID: n.Incident.ID, IsOpen: true}
			w.Recipients.Conversations = append(w.Recipients.Conversations, c)
		}
	}
}

// decide also checks that the same facts give the same list.
func (w *world) decide() {
	w.t.Helper()
	list, again := Decide(w.list, w.Facts), Decide(w.list, w.Facts)
	if !reflect.DeepEqual(list.Notifications, again.Notifications) {
		w.t.Fatalf("the same facts gave\n%+v\nand\n%+v", list.Notifications, again.Notifications)
	}
	w.list = list
}

// want decides, and compares the notifications of some readers. Each is a rule without its prefix, a severity, and
// all that is special about it.
func (w *world) want(readers alerting.Readers, want ...string) (all []alerting.Notification) {
	w.t.Helper()
	w.decide()
	var got []string
	for _, n := range w.list.Notifications {
		if n.Readers != readers {
			continue
		}
		words := []string{strings.TrimPrefix(n.Name(), "Binnacle"), n.Labels["severity"]}
		for word, applies := range map[string]bool{
			"ended": n.State == alerting.Ended, "lingering": n.State == alerting.Lingering, "former": n.Former != "",
			"silenced": n.IsSilenced, "covered": n.IsCovered, "acknowledged": n.Incident.Acknowledged != nil,
		} {
			if applies {
				words = append(words, word)
			}
		}
		slices.Sort(words[2:])
		got = append(got, strings.Join(words, " "))
		all = append(all, n)
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("at %s: got %q; want %q", w.Now.Format(time.TimeOnly), got, want)
	}
	return all
}
