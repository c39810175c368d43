package deploys

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

// passedDeploy returns a deploy of 40 endpoints, whose figures are as irregular as measured ones.
func passedDeploy(dice *rand.Rand, n int, started time.Time) api.Deploy {
	traffic := func() api.DeployTraffic {
		p50 := dice.Float64() / 10
		return api.DeployTraffic{Requests: float64(dice.IntN(5000)), Latency: &api.Latency{P50: p50, P95: p50 * (2 + dice.Float64()), P99: p50 * (4 + dice.Float64())}}
	}
	d := api.Deploy{
		Service: "shop", Version: fmt.Sprint("1.", n+1), PreviousVersion: fmt.Sprint("1.", n), Started: started, Detected: started.Add(20 * time.Second),
		Result: api.VerdictPass, Decided: started.Add(3 * time.Minute), Reason: "no endpoint fails or is slow more often than before", Control: "before",
		Seen: &api.DeploySeen{Text: "All of the 40 usual endpoints were called.", Before: traffic(), After: traffic()},
	}
	for i := range 40 {
		d.Seen.Endpoints = append(d.Seen.Endpoints, api.DeployEndpoint{Endpoint: fmt.Sprintf("GET /orders/v%d/{id}", i), Before: traffic(), After: traffic()})
	}
	return d
}

func TestAYearOfDeploysCostsWhatIsAsked(t *testing.T) {
	const count, every = 900, 10 * time.Hour

	ctx, store, dice := t.Context(), statetest.Memory(t), rand.New(rand.NewPCG(1, 1))
	log := must(events.Open(ctx, events.Options{Store: store}))
	w := New(Options{Events: log, Leads: func() bool { return true }})
	first := time.Now().UTC().Truncate(time.Hour).Add(-count * every)
	var all []api.Deploy
	var plainBytes int
	for n := range count {
		d := passedDeploy(dice, n, first.Add(time.Duration(n)*every))
		mark := api.Deploy{Service: d.Service, Version: d.Version, PreviousVersion: d.PreviousVersion, Started: d.Started, Detected: d.Detected}
		d.ID = uint64(2*n + 1)
		must(0, w.record(ctx, mark, events.DeployStarted, d.Started, "shop was deployed"))
		must(0, w.record(ctx, d, events.DeployPassed, d.Decided, "the deploy of shop passed: "+d.Reason))
		all = append([]api.Deploy{d}, all...)
		plainBytes += len(must(json.Marshal(d)))
	}
	get := func(query string) []api.Deploy {
		return must(w.listDeploys(httptest.NewRequest(http.MethodGet, "/v1/deploys?"+query, nil)))
	}

	if got := must(w.List(ctx, time.Time{}, time.Time{})); !reflect.DeepEqual(got, all) {
		t.Errorf("without a limit: got %d deploys; want all %d with all their fields", len(got), count)
	}
	if got := must(w.List(ctx, all[501].Started, all[500].Started)); !reflect.DeepEqual(got, all[500:502]) {
		t.Errorf("in a range: got %d deploys; want those two that started in it", len(got))
	}
	// Decoding one deploy allocates some hundred times.
	if n := testing.AllocsPerRun(1, func() { get("since=1m") }); n > 300 {
		t.Errorf("an empty list took %v allocations; want no deploy to be decoded", n)
	}
	page := get("limit=250&brief=true")
	pageBytes := len(must(json.Marshal(page)))
	if len(page) != 250 || page[0].ID != all[0].ID || page[0].Reason != all[0].Reason || pageBytes > 150_000 {
		t.Errorf("the page's list: got %d deploys in %d bytes; want the newest 250 in 150 kB", len(page), pageBytes)
	}

	var plain, compressed bytes.Buffer
	must(0, store.Snapshot(ctx, &plain))
	must(0, store.CompressedSnapshot(ctx, &compressed))
	t.Logf("%d bytes of JSON take %d in the state, and %d in a backup; the page loads %d", plainBytes, plain.Len(), compressed.Len(), pageBytes)
	if plain.Len() > plainBytes*2/3 || compressed.Len() > plainBytes/3 {
		t.Error("want the state to have under two thirds of the JSON, and a backup under one third")
	}
}
