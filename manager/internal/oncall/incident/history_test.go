package incident

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

func TestMigrateALineThatComesBack(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2030, 1, 1, 10, minute, 0, 0, time.UTC) }
	var list []api.Event
	for _, until := range []time.Time{{}, at(2), at(2), {}, at(5), at(5), {}} {
		data, _ := json.Marshal(history.Record{Incident: api.Incident{Key: "k", Since: at(0), Until: until}})
		list = append(list, api.Event{Kind: events.IncidentUpdated, Data: data})
	}
	var got []string
	f := newFleet(t, 1, 1)
	f.events = list
	f.restart()
	f.run(harm.Tick)
	f.events = nil
	f.restart()
	for _, in := range slices.Backward(f.history()) {
		got = append(got, clock(in.Since)+" "+clock(in.Until))
	}
	if want := []string{"10:00 10:02", "10:02 10:05", "10:05 " + clock(time.Time{})}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestLinesAndAlertsAreRecorded(t *testing.T) {
	f := newFleet(t, 1, 1)
	down := api.Trouble{Key: "node/n-1/state", Severity: api.Critical, Subject: "gw-1", Text: "is down: it has not polled", Since: f.now}
	lines := []api.Trouble{down, {Key: "backend/brief:80", Severity: api.Critical}, {Key: "alert/Mine/1", Severity: api.Warning}}
	alerts := []api.Alert{
		{Labels: map[string]string{"alertname": "Mine", "group": "no name"}, Annotations: map[string]string{"summary": "It hurts"}, Since: f.now.Add(time.Second)},
		{Labels: map[string]string{"alertname": alerting.IncidentRule}, Since: f.now},
	}
	f.status = func(context.Context) ([]api.Trouble, []api.Alert) { return lines, alerts }
	f.run(20 * time.Second)
	lines = []api.Trouble{down}
	f.run(time.Minute)
	lines, alerts = nil, nil
	f.run(time.Minute)

	var got []string
	for _, in := range f.history() {
		got = append(got, fmt.Sprint(in.Kind, " ", clock(in.Until), " ", in.Sentence(clock)))
	}
	if want := []string{"alert 10:01 Alert Mine: It hurts.", "other 10:01 Node gw-1 is down: it has not polled."}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
	for _, r := range [][2]time.Time{{f.now, {}}, {{}, f.start.Add(-time.Second)}} {
		if list, _ := f.watcher.List(t.Context(), r[0], r[1]); len(list) > 0 {
			t.Errorf("from %v to %v: got %+v; want none", r[0], r[1], list)
		}
	}
}

func TestStormLeavesRoomInTheLog(t *testing.T) {
	const maxLines = 100

	f := newFleet(t, 1, 1)
	f.status = func(context.Context) (_ []api.Trouble, alerts []api.Alert) {
		for i := range 500 {
			alerts = append(alerts, api.Alert{Labels: map[string]string{"n": fmt.Sprint(f.now.Unix(), i)}, Since: f.now})
		}
		return nil, alerts
	}
	f.route("/a", 2).fail = f.share(1, noConnection)
	f.run(time.Minute)
	if !slices.ContainsFunc(f.events, func(e api.Event) bool { return strings.Contains(e.Message, "connection refused") }) || len(f.events) > 2*maxLines+5 {
		t.Errorf("got %d events; want about %d, with the incident of the traffic among them", len(f.events), 2*maxLines)
	}
}

// FuzzRecord starts a manager over any record, and has it continue and end the incident.
func FuzzRecord(f *testing.F) {
	sim := newFleet(f, 1, 1)
	sim.route("/a", 2).fail = sim.share(1, noConnection)
	sim.await(1, time.Minute)
	f.Add([]byte(sim.events[0].Data))
	f.Add([]byte(`{"key":"incident/x","since":"0001-01-02T00:00:00Z","groups":["shop"],"trackers":[{"subject":{"route":"/a"},"volume":{"on":true}}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		sim := newFleet(t, 1, 1)
		sim.events = []api.Event{{ID: 1, Kind: events.IncidentStarted, Data: json.RawMessage(data)}}
		sim.restart()
		sim.route("/a", 1)
		sim.run(20 * time.Second)
		sim.history()
	})
}
