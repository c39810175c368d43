//go:build drill

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDrillDistributed is `make drill-distributed`. It kills the leader of three managers and one of
// three processes of Cortex, in the middle of an outage of the backend.
func TestDrillDistributed(t *testing.T) {
	const perSecond = 10
	const exportInterval = 10 * time.Second
	ring := startCortexRing(t)
	r := startRegion(t, ring, "eu", 0)
	// A crash may repeat the roll-ups of one tick, and lose the spans that were not yet on disk:
	// at most a batch of each gateway.
	const tickSeconds, batchSeconds = 2, 5
	rate := float64(perSecond * len(r.gateways))

	stop := r.drive(perSecond)
	time.Sleep(3 * exportInterval) // Real time: healthy traffic before the faults.
	r.outage.Store(true)
	leader := r.await("any one may fail", r.except()...)
	// Nodes export at each multiple of the interval, so most data is on its way just after one.
	export := time.Now().Truncate(exportInterval).Add(2 * exportInterval)
	time.Sleep(time.Until(export) + rand.N(time.Second))
	ring.processes[0].down()
	r.by[leader].manager.kill(t)
	t.Logf("cortex-1 and the leader %s were killed at %s", leader, time.Now().Format("15:04:05.000"))
	time.Sleep(exportInterval) // Real time: the outage lasts through the election.
	r.outage.Store(false)
	time.Sleep(3 * exportInterval) // Real time: healthy traffic under the new leader.
	stop()

	compare := func(managers []string) {
		for _, name := range managers {
			r.expectLogged("/v1/traffic of "+name, func() (responseCounts, error) { return trafficCounts(r.by[name]) })
		}
		r.expectLogged("the gateways' series in Cortex", r.engineCounts)
		r.expectTotals(tickSeconds * rate)
		r.expectSpans(batchSeconds * rate)
	}
	t.Logf("the clients' log: %v", r.logged())
	compare(r.except(leader))

	// The process that returns lacks the samples of its absence, so only one replica of them is left.
	ring.processes[0].up()
	r.by[leader].runManager()
	r.await("any one may fail", r.except()...)
	time.Sleep(exportInterval) // The former leader sends what its queues hold.
	ring.processes[1].down()
	t.Log("both have returned, and cortex-2 was killed")
	compare(r.except())
	for _, name := range r.except() {
		for _, trouble := range must(r.by[name].client.Cluster(t.Context())).Health.Attention {
			if trouble.Key == "remote/metrics/lost" {
				t.Errorf("%s reports that the engine %s; want no loss", name, trouble.Text)
			}
		}
	}
}

// expectLogged waits until some counts equal the clients' log.
func (r *region) expectLogged(what string, read func() (responseCounts, error)) {
	r.t.Helper()
	var got responseCounts
	testkit.WaitFor(r.t, what+" equals the clients' log", func() (err error) {
		got, err = read()
		if err == nil && !maps.Equal(got, r.logged()) {
			return fmt.Errorf("got %v; want %v", got, r.logged())
		}
		return err
	})
	r.t.Logf("%s: %v", what, got)
}

// trafficCounts returns what a manager's page shows.
func trafficCounts(c *cluster) (responseCounts, error) {
	list, err := c.client.Traffic(c.t.Context(), api.TrafficQuery{By: "group,status", Last: time.Hour})
	counts := responseCounts{}
	for _, row := range list.Rows {
		kind := responseKind{nodeService, row.Status}
		if row.Group == stockService {
			kind.service = stockService
		}
		counts[kind] += int(row.Requests)
	}
	return counts, err
}

// engineCounts reads the series that the gateways themselves export.
func (r *region) engineCounts() (responseCounts, error) {
	counts := responseCounts{}
	for service, expr := range map[string]string{
		nodeService:  `histogram_count(sum by (http_response_status_code) (last_over_time(http_server_request_duration_seconds{job="binnacle-gateway"}[1h])))`,
		stockService: `sum by (code) (last_over_time(traefik_entrypoint_request_duration_seconds_count[1h]))`,
	} {
		samples, err := r.ring.query(r.tenant, expr)
		if err != nil {
			return nil, err
		}
		for _, s := range samples {
			for _, status := range s.Metric {
				counts[responseKind{service, must(strconv.Atoi(string(status)))}] = int(s.Value)
			}
		}
	}
	return counts, nil
}

// expectSpans compares the traces in Jaeger with the clients' log. The gateways trace every request.
func (r *region) expectSpans(slack float64) {
	r.t.Helper()
	var traces, spans int
	distinct := map[string]bool{}
	for _, service := range []string{nodeService, stockService} {
		var found struct{ Data []jaegerapi.Trace }
		body := must(askEngine(r.jaeger.read+"/api/traces?limit=100000&service="+service, ""))
		if err := json.Unmarshal(body, &found); err != nil {
			r.t.Fatal(err)
		}
		traces += len(found.Data)
		for _, trace := range found.Data {
			spans += len(trace.Spans)
			for _, span := range trace.Spans {
				distinct[span.SpanID] = true
			}
		}
	}
	requests, _ := r.logged().totals()
	r.t.Logf("Jaeger has %d traces of %v requests, with %d spans, of which %d are repeated", traces, requests, spans, spans-len(distinct))
	if want := (bounds{requests - slack, requests}); !want.contain(float64(traces)) {
		r.t.Errorf("got %d traces; want %v", traces, want)
	}
}
