package incident

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestIncidentOutlivesItsSources(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 5)
	r.consumer = "acme"
	f.run(time.Minute)
	for _, rollout := range []string{"r1", "r2"} {
		f.rollouts = append(f.rollouts, api.Rollout{ID: rollout, Group: simGroup, Started: f.now, Confirmed: []binnacle.NodeID{"gw-1"}})
		f.run(harm.ExportInterval)
		r.fail = f.share(1, noConnection)
		f.await(1, time.Minute)
		f.run(10 * time.Second)
		f.restart()
		if got := f.watcher.Current(); len(got) != 1 || got[0].ID != "1" || got[0].Rollout != rollout {
			t.Fatalf("after a restart: got %+v; want incident 1 of rollout %s", got, rollout)
		}
		f.run(time.Minute)
		r.fail = nil
		f.run(4 * time.Minute)
	}
	f.events = []api.Event{{Kind: events.NodeDrained, Time: f.start}, {Kind: events.NodeDrained, Time: f.start, Group: "other"}}
	f.watcher.o.Requests = func(context.Context, api.RequestQuery) (api.RequestList, error) {
		return api.RequestList{Items: []api.KeptRequest{{Path: "/a/7", Consumer: "acme", Client: "192.0.2.1", Error: "acme: http://orders/item/7"}}}, nil
	}
	if err := errors.Join(f.watcher.Append(t.Context(), "1", api.TimelineEntry{Time: f.now, Kind: "note", Actor: "admin"}), f.watcher.keeper.tidy(t.Context(), f.now)); err != nil {
		t.Fatal(err)
	}

	f.events = nil
	f.restart()
	f.watcher.o.Consumers = func() []string { return []string{"acme", "globex"} }
	d, err := f.watcher.Detail(t.Context(), "1")
	if err != nil || len(d.Consumers) != 1 || d.Consumers[0].Name != "acme" || len(d.ExampleRequests) != 1 || len(d.Changes) != 1 {
		t.Fatalf("got %+v, %v; want acme, an example and a change", d, err)
	}
	var kinds []string
	for _, e := range d.Timeline {
		if e.Kind != "updated" && e.Kind != "escalated" {
			kinds = append(kinds, e.Kind)
		}
	}
	f.want(strings.Join(kinds, " "), "^started detected ended reopened ended note$")
	f.want(d.Title, "^Failed requests to GET /a$")
	all, _ := f.store.List(t.Context(), "")
	for _, kv := range all {
		if slices.ContainsFunc([]string{"acme", "192.0.2.1", "/7"}, func(s string) bool { return strings.Contains(string(kv.Value), s) }) {
			t.Errorf("%s tells the caller: %s", kv.Key, kv.Value)
		}
	}
}
