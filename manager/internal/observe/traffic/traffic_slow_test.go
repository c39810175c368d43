//go:build slow

package traffic

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	vm "github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote"
	"github.com/binnacle-project/binnacle/internal/telemetry/remote/remotetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

// TestRead asks the same of the embedded store, of Prometheus with native histograms, and of one
// with classic ones.
func TestRead(t *testing.T) {
	// The first store starts a goroutine that never ends, which must not happen in a bubble.
	if err := openStore(t, t.TempDir()).Close(); err != nil {
		t.Fatal(err)
	}
	for _, classic := range testkit.Size([]bool{false, true}, []bool{false}) {
		t.Run(fmt.Sprint("classic=", classic), func(t *testing.T) {
			dir := t.TempDir()
			var begin time.Time
			var mu sync.Mutex
			var sent []byte // protobuf messages merge when they are joined
			synctest.Test(t, func(t *testing.T) {
				begin = time.Now()
				playFleet(t, dir, remote.Writer{Classic: classic, Queue: func(_ int, body []byte) {
					mu.Lock()
					defer mu.Unlock()
					sent = append(sent, body...)
				}})
			})
			store := openStore(t, dir)
			defer store.Close()
			if !classic {
				t.Run("embedded", func(t *testing.T) { checkFleet(t, Reader{Metrics: Embedded{store}}, begin) })
				t.Run("any grouping", func(t *testing.T) { checkGroupings(t, Reader{Metrics: Embedded{store}}, begin) })
				t.Run("recipes of the manual", func(t *testing.T) { checkRecipes(t, store, begin) })
				// A release that did not count by reason wrote the first minutes, or all.
				for _, upgrade := range []time.Duration{250 * time.Second, time.Hour} {
					t.Run(fmt.Sprint("upgraded after ", upgrade), func(t *testing.T) {
						checkFleet(t, Reader{Metrics: upgraded{Embedded{store}, begin.Add(upgrade)}}, begin)
					})
				}
				t.Run("embedded, by PromQL", func(t *testing.T) { checkFleet(t, Reader{Metrics: struct{ measure.Telemetry }{store}}, begin) })
			}

			engine := remoteReader(t, store, sent, classic)
			t.Run("remote", func(t *testing.T) { checkFleet(t, engine, begin) })
			t.Run("remote for what has expired", func(t *testing.T) {
				checkFleet(t, Reader{Metrics: struct {
					tally.Metrics
					tally.Sources
					tally.Stored
				}{engine.Metrics, engine.Metrics.(tally.Sources), expired{store.Traffic(), begin.Add(250 * time.Second)}}}, begin)
			})
		})
	}
}

// checkRecipes counts all but the first minute, over a new revision and a new worker. The fleet has no redirects, so failures stand in.
func checkRecipes(t *testing.T, store *metrics.Store, begin time.Time) {
	manual, err := os.ReadFile("../../../../docs/reference/traffic.md")
	recipes := regexp.MustCompile("(?s)```promql(.*?)```").FindAllStringSubmatch(string(manual), -1)
	if len(recipes) != 2 {
		t.Fatalf("got %d recipes, %v; want 2", len(recipes), err)
	}
	for i, want := range []float64{780 + 96 + 48 + 78 + 702, 120 + 96 + 48 + 78 + 312} {
		expr := "sum(" + strings.NewReplacer("1h", "15m", `reason=""`, `reason!=""`).Replace(recipes[i][1]) + ")"
		if got, err := store.Query(t.Context(), expr, begin.Add(16*time.Minute)); err != nil || len(got) != 1 || got[0].F != want {
			t.Errorf("%s: got %v, %v; want %v", expr, got, err, want)
		}
	}
}

// remoteReader sends an export to an engine, and makes the store read from there alone.
func remoteReader(t *testing.T, store *metrics.Store, sent []byte, classic bool) Reader {
	engine := remotetest.Start(t)
	resp, err := http.Post(engine.URL+"/v1/metrics", "application/x-protobuf", bytes.NewReader(sent))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("the engine responded with %s", resp.Status)
	}
	there := remote.NewMetrics(remote.MetricsOptions{
		Endpoint: remote.Endpoint{URL: engine.URL, Timeout: time.Minute, Log: testkit.Log(t), Metrics: vm.NewSet(), Authorize: func(http.Header) error { return nil }},
		Victoria: classic, Store: store,
		File: filepath.Join(t.TempDir(), "remote.json"), BehindSince: func() time.Time { return time.Time{} },
	})
	store.SetView(there.View())
	return Reader{Metrics: struct {
		measure.Telemetry
		measure.Sources
	}{store, there}}
}

// expired is a store that has nothing before a time.
type expired struct {
	tally.Store
	before time.Time
}

func (e expired) Traffic() tally.Store { return e }
func (e expired) Since() time.Time     { return e.before }

func (e expired) Sum(ctx context.Context, s tally.Selection) ([]tally.Sum, error) {
	if s.Edges[0].Before(e.before) {
		return nil, errors.New("read counts that have expired")
	}
	return e.Store.Sum(ctx, s)
}

// upgraded has no counters before a time.
type upgraded struct {
	Embedded
	at time.Time
}

func (upgraded) Traffic() tally.Store                     { return nil }
func (u upgraded) CountedSince() time.Time                { return u.at }
func (upgraded) IncompleteSince(binnacle.Group) time.Time { return time.Time{} }

func (u upgraded) Increases(ctx context.Context, selector string, since, until time.Time) ([]tally.Increase, error) {
	if name, _, _ := strings.Cut(selector, "{"); strings.Contains(name, ":") && strings.HasSuffix(name, "_total") && since.Before(u.at) {
		return nil, errors.New("read a counter before it was written")
	}
	return u.Embedded.Increases(ctx, selector, since, until)
}

func checkFleet(t *testing.T, r Reader, begin time.Time) {
	r.services = map[binnacle.NodeID]bool{"users": true}
	for _, c := range []struct {
		name     string
		q        api.TrafficQuery
		from, to int // seconds
		want     string
	}{
		{"the first failures count in full", api.TrafficQuery{By: api.ByEndpoint, Group: "edge"}, 110, 130,
			"edge GET /users/{id}: 20 0 10 map[401:10]; 10 unknown_key 401 [new] []"},
		{"over a new revision and a new worker", api.TrafficQuery{By: api.ByEndpoint, Group: "edge"}, 60, 300, `
			edge GET /users/{id}: 240 0 120 map[401:120]; 120 unknown_key 401 [new] []
			edge GET /orders: 12 12 0 map[500:12]; 12 connection_refused 500 [new] [orders:81]
			edge GET /home: 6 0 0 map[]; 6 incomplete 200 [new] [orders:81]`},
		{"a revision that returns after a pause", api.TrafficQuery{By: api.ByEndpoint, Route: "/users/{id}"}, 660, 840,
			"edge GET /users/{id}: 180 0 0 map[200:180]"},
		{"from before the first data", api.TrafficQuery{By: api.ByGroup}, -600, 840, `
			edge: 984 96 120 map[401:120 500:96]; 120 unknown_key 401 [new] []; 96 connection_refused 500 [new] [orders:81]; 48 incomplete 200 [new] [orders:81]
			: 756 252 84 map[401:84 500:252]; 168 ~backend_timeout 500 [stock] [items]; 84 ~no_response 500 [stock] [items]; 84 ~token_invalid 401 [stock] []
			legacy: 84 84 0 map[500:84]; 84 ~tls 500 [old] [bank:81]`},
		{"a KrakenD that restarts twice", api.TrafficQuery{By: api.ByEndpoint, Node: "stock", Method: "GET", Route: "/items/{id}"}, 300, 600,
			"GET /items/{id}: 270 90 30 map[200:150 401:30 500:90]; 60 ~backend_timeout 500 [stock] [items]; 30 ~no_response 500 [stock] [items]; 30 ~token_invalid 401 [stock] []"},
		{"backends", api.TrafficQuery{By: api.ByBackend}, 240, 300, `
			users:81: 66 0 0 map[]
			items: 18 18 0 map[0:18]; 12 ~backend_timeout 0 [stock] [items]; 6 ~no_response 0 [stock] [items]
			orders:81: 18 18 0 map[0:18]; 18 connection_refused 0 [new] [orders:81]
			bank:81: 6 6 0 map[0:6]; 6 ~tls 0 [old] [bank:81]`},
		{"the calls of one route", api.TrafficQuery{By: api.ByNodeBackend, Backend: "users:81", Route: "/home"}, 240, 300,
			"new users:81: 6 0 0 map[200:6]"},
		{"one node", api.TrafficQuery{By: api.ByNode, Node: "new"}, 0, 60, "new: 60 0 0 map[200:60]"},
		{"an excluded node adds no service", api.TrafficQuery{Filters: "not_node=stock&not_node=old"}, 0, 60, ": 60 0 0 map[]"},
		{"several groups", api.TrafficQuery{Filters: "group=edge&group=legacy"}, 0, 60, ": 66 6 0 map[500:6]; 6 ~tls 500 [old] [bank:81]"},
		{"prefixes and a class", api.TrafficQuery{Filters: "route_prefix=/items/{id}&route_prefix=/u&route=/pay&status=2xx"}, 60, 120, ": 90 0 0 map[200:90]"},
		{"excluded endpoints", api.TrafficQuery{Filters: "not_group=legacy&not_route=GET+/items/{id}&not_route_prefix=POST+/u"}, 0, 60, ": 60 0 0 map[]"},
		{"excluded backends", api.TrafficQuery{Filters: "not_backend=items&not_backend=bank:81"}, 0, 60, ": 60 0 0 map[]"},
		{"the top and the rest", api.TrafficQuery{By: api.ByEndpoint, Group: "edge", Top: 1, Step: time.Minute}, 240, 300, `
			edge GET /users/{id}: 60 0 0 map[]
			: 18 12 0 map[500:12]; 12 connection_refused 500 [new] [orders:81]; 6 incomplete 200 [new] [orders:81]`},
		{"text stays text", api.TrafficQuery{Group: `"} or vector(1) #`, Route: "/(ü\\"}, 0, 60, ""},
	} {
		c.q.Since, c.q.Until = begin.Add(time.Duration(c.from)*time.Second), begin.Add(time.Duration(c.to)*time.Second)
		want := strings.TrimSpace(strings.ReplaceAll(c.want, "\t", ""))
		if list, err := r.Read(t.Context(), c.q); err != nil || describe(list) != want {
			t.Errorf("%s: Read: got\n%s\n%v; want\n%s", c.name, describe(list), err, want)
		}
	}

	// Only revision 2 has failures. The oldest data cannot leave them out, and must say so.
	list, err := r.Read(t.Context(), api.TrafficQuery{Group: "edge", Filters: "not_revision=2", Since: begin, Until: begin.Add(3 * time.Minute)})
	if err != nil || len(list.Rows) != 1 || list.Rows[0].Requests != 120 || (list.Rows[0].Failures > 0) != slices.Contains(list.Unsplit, noRevisions) {
		t.Errorf("without revision 2: got %+v, %v; want 120 requests, and failures only with a note", list, err)
	}

	for route, want := range map[string]api.LatencySplit{"/users/{id}": {Backends: 0.008, Gateway: 0.002}, "/home": {Backends: 0.075, Gateway: 0.025}} {
		list, err := r.Read(t.Context(), api.TrafficQuery{By: api.ByEndpoint, Route: route, Since: begin.Add(240 * time.Second), Until: begin.Add(260 * time.Second)})
		if err != nil || len(list.Rows) != 1 || list.Rows[0].Split == nil || list.Rows[0].Latency == nil {
			t.Fatalf("%s: got %+v, %v; want one row with latency and split", route, list, err)
		}
		if got := *list.Rows[0].Split; math.Abs(got.Backends-want.Backends)+math.Abs(got.Gateway-want.Gateway) > 1e-9 {
			t.Errorf("%s: got %+v; want %+v", route, got, want)
		}
		if p50, took := list.Rows[0].Latency.P50, want.Backends+want.Gateway; p50 < took/1.5 || p50 > took*1.5 {
			t.Errorf("%s: got p50 %v; want about %v", route, p50, took)
		}
	}
}

// describe prints each row as "key: requests errors client-errors statuses; reasons". A tilde
// marks a derived reason.
func describe(list api.TrafficList) string {
	var lines []string
	for _, r := range list.Rows {
		key := strings.Join(strings.Fields(fmt.Sprintln(r.Group, r.Node, r.Backend, r.Method, r.Route)), " ")
		line := fmt.Sprintf("%s: %d %d %d %v", key, r.Requests, r.Errors, r.ClientErrors, r.Statuses)
		for _, c := range r.Reasons {
			if c.Derived {
				c.Reason.Reason = "~" + c.Reason.Reason
			}
			line += fmt.Sprintf("; %d %s %d %v %v", c.Count, c.Reason.Reason, c.Status, c.Nodes, c.Backends)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func checkGroupings(t *testing.T, r Reader, begin time.Time) {
	for _, c := range []struct {
		q    api.TrafficQuery
		want string
	}{
		{api.TrafficQuery{By: "revision"}, "r2 744, r1 240"},
		{api.TrafficQuery{By: "status,revision", Route: "/users/{id}"}, "r2 200 480, r1 200 240, r2 401 120"},
		{api.TrafficQuery{By: "reason"}, "720 untimed, unknown_key 120, connection_refused 96, incomplete 48 untimed, unsplit latency"},
		{api.TrafficQuery{By: "node,endpoint", Reason: "unknown_key"}, "new /users/{id} 120"},
		{api.TrafficQuery{By: "endpoint", Status: 200, Revision: 2}, "/users/{id} 480, /home 48"},
		{api.TrafficQuery{By: "endpoint", Backend: "orders:81"}, "/orders 96, /home 48"},
		{api.TrafficQuery{By: "backend,reason"}, "users:81 768, orders:81 connection_refused 144"},
		{api.TrafficQuery{Status: 500, Step: 5 * time.Minute}, "0s 12, 5m0s 60, 10m0s 24"},
	} {
		c.q.Group, c.q.Since, c.q.Until = "edge", begin, begin.Add(14*time.Minute)
		list, err := r.Read(t.Context(), c.q)
		var rows []string
		for _, row := range list.Rows {
			words := strings.Fields(fmt.Sprintln("r"+row.Revision.String(), row.Node, row.Route, row.Backend, row.Status, row.Reason, row.Requests))
			words = slices.DeleteFunc(words, func(w string) bool { return w == "r0" || w == "0" })
			if c.q.Step != 0 {
				words = slices.Insert(words, 0, row.Time.Sub(begin).String())
			}
			if row.Latency == nil {
				words = append(words, "untimed")
			}
			rows = append(rows, strings.Join(words, " "))
		}
		for _, u := range list.Unsplit {
			rows = append(rows, "unsplit "+u.What)
		}
		if got := strings.Join(rows, ", "); err != nil || got != c.want {
			t.Errorf("%+v: got %s, %v; want %s", c.q, got, err, c.want)
		}
	}
}
