//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestThePast runs one suite of the features that read the past, with the same
// expected numbers, over the embedded store and over each engine. Beside an engine
// the manager keeps nothing, so every answer is the engine's.
func TestThePast(t *testing.T) {
	testkit.Parallel(t)
	if testing.Short() {
		t.Skip("takes a minute")
	}
	t.Run("embedded", func(t *testing.T) {
		t.Parallel()
		readThePast(t, remoteEngine{}, remoteEngine{})
	})
	t.Run("linked", func(t *testing.T) {
		t.Parallel()
		readThePast(t, startLinkedPrometheus(t), startSecondManager(t))
	})
	for name, start := range realEngines {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := readThePast(t, start(t), startJaeger(t))
			p.gateHolds()
			countedLoad(t, p.nodes)
			p.mixedTraffic()
			checkDashboards(t, p.cluster)
		})
	}
}

// past is a cluster of two nodes under that suite.
type past struct {
	*cluster
	engine   remoteEngine
	backends rolloutBackends
	// served stops the steady load and returns how many requests it sent.
	served func() float64
}

func readThePast(t *testing.T, metrics, traces remoteEngine) past {
	p := past{startManager(t, slices.Concat(metrics.flags, traces.flags)...), metrics, startRolloutBackends(t), nil}
	for _, name := range []string{"edge-1", "edge-2"} {
		p.addNode(name, p.config("own", p.backends.good))
	}
	p.waitStates(testkit.Timeout, map[string]api.NodeState{"edge-1": api.Alive, "edge-2": api.Alive})
	p.push(p.config("base", p.backends.good), "--rollout=all")
	p.numbers()
	p.traces()
	p.diff()
	p.served = countedLoad(t, p.nodes)
	p.gateFails()
	return p
}

// countedLoad sends steady traffic until the result is called, which counts it.
func countedLoad(t *testing.T, nodes []*node) func() float64 {
	load := startSteady(nodes, 40, "", "/a/%d")
	stop := sync.OnceValue(func() (n float64) {
		load.stop()
		for _, sent := range load.requests {
			n += float64(sent)
		}
		return n
	})
	t.Cleanup(func() { stop() })
	return stop
}

// requestsEver counts the requests of all revisions and terms.
const requestsEver = `histogram_count(sum(last_over_time(` + binnacle.RollupGroup + `[1h])))`

// config has /a on the given backend, /b failing and /c slow.
func (p past) config(name, a string) map[string]any {
	var endpoints []any
	for i, host := range []string{a, p.backends.failing, p.backends.slow} {
		endpoints = append(endpoints, map[string]any{
			"endpoint": fmt.Sprintf("/%c/{id}", 'a'+i), "timeout": "30s", "output_encoding": "no-op",
			"backend": []any{map[string]any{"host": []string{host}, "url_pattern": "/", "encoding": "no-op"}},
		})
	}
	return map[string]any{"version": 3, "name": name, "endpoints": endpoints}
}

func (p past) file(conf map[string]any) string {
	file := filepath.Join(p.t.TempDir(), "krakend.json")
	writeJSON(p.t, file, conf)
	return file
}

func (p past) push(conf map[string]any, args ...string) {
	p.t.Helper()
	if _, stderr, code := p.cli(append([]string{"config", "push", p.file(conf)}, args...)...); code != 0 {
		p.t.Fatalf("push: exit code %d: %s", code, stderr)
	}
}

// mixedTraffic sends 166 requests.
func (p past) mixedTraffic() {
	for path, n := range map[string]int{"/a/1": 150, "/b/1": 10, "/c/1": 2, "/nowhere": 4} {
		for i := range n {
			_ = once(http.DefaultClient, "http://"+p.nodes[i%2].addr+path) // some are meant to fail
		}
	}
}

func (p past) numbers() {
	p.mixedTraffic()
	const raw = "http_server_request_duration_seconds"
	for query, want := range map[string]float64{
		`histogram_count(sum(` + binnacle.RollupGroup + `{revision="1"}))`:              166,
		`sum(` + binnacle.RollupGroup + `_count{outcome="error"})`:                      10,
		`max(histogram_count(sum by (instance) (` + binnacle.RollupNode + `)))`:         83,
		`sum(` + binnacle.RollupEndpoint + `_bucket{http_route="/a/{id}",le="16"})`:     150,
		`histogram_count(sum(` + binnacle.RollupBackend + `))`:                          162,
		`sum(` + raw + `_count{group="default",http_response_status_code="404"})`:       4,
		`histogram_count(sum(` + raw + `{job="binnacle-gateway"}))`:                     166,
		`count(count by (instance) (` + raw + `) and on (instance) binnacle_node_info)`: 2,
	} {
		p.expectNumber(query, want, want)
	}
	p.expectNumber(`histogram_quantile(0.25, sum(rate(`+binnacle.RollupEndpoint+`{http_route="/c/{id}"}[5m])))`, 0.7, 2)
	p.expectText("/prometheus/api/v1/label/outcome/values?match[]="+binnacle.RollupGroup, `["client_error","error","ok"]`)
	if !p.engine.classic {
		p.expectText("/prometheus/api/v1/query_exemplars?query="+raw, "trace_id")
	}
	if out, stderr, _ := p.cli("query", "histogram_count(sum("+binnacle.RollupNode+"))"); !strings.Contains(out, "166") {
		p.t.Errorf("binnacle query: got %s%s; want 166", out, stderr)
	}
}

func (p past) traces() {
	fine, failed := fmt.Sprintf("%032x", 0xf1), strings.Repeat("ab", 16)
	p.sendTrace(fine, 100*time.Second, false)
	p.sendTrace(failed, 200*time.Second, true)
	for path, want := range map[string][]string{
		"/" + fine:                                    {fine},
		"?lookback=1h&minDuration=90s":                {fine, failed},
		"?lookback=1h&minDuration=150s":               {failed},
		"?lookback=1h&minDuration=90s&tag=error:true": {failed},
	} {
		testkit.WaitFor(p.t, "traces"+path, func() error {
			var out struct{ Data []jaegerapi.Trace }
			err := p.get("/jaeger/api/traces"+path, p.token("reader.token"), &out)
			if !slices.EqualFunc(out.Data, want, func(t jaegerapi.Trace, id string) bool { return t.TraceID == id }) {
				return fmt.Errorf("got %+v, %v; want %v", out.Data, err, want)
			}
			return nil
		})
	}
	p.expectText("/jaeger/api/services", binnacle.ServiceManager)
	p.expectText("/jaeger/api/services/"+binnacle.ServiceManager+"/operations", "/v1/nodes")
	if p.hasTrace(strings.Repeat("cd", 16)) {
		p.t.Error("a trace that nobody sent is found")
	}
}

func (p past) diff() {
	conf := p.config("without /b", p.backends.good)
	conf["endpoints"] = slices.Delete(conf["endpoints"].([]any), 1, 2)
	out, stderr, _ := p.cli("config", "diff", "-o", "json", p.file(conf))
	var d struct{ Endpoints []api.EndpointDiff }
	if err := json.Unmarshal([]byte(out), &d); err != nil || len(d.Endpoints) != 1 || d.Endpoints[0].Traffic == nil {
		p.t.Fatalf("diff: got %s%s", out, stderr)
	}
	// increase() extrapolates.
	if got := d.Endpoints[0].Traffic; got.Requests < 9.9 || got.Requests > 25 || got.ErrorRatio != 1 || time.Since(got.LastSeen) > 5*time.Minute {
		p.t.Errorf("traffic of the removed endpoint: got %+v; want 10 failed requests, just now", got)
	}
}

// rollout waits until the newest rollout is as wanted.
func (p past) rollout(what string, is func(api.Rollout) bool) (ro api.Rollout) {
	p.t.Helper()
	testkit.WaitFor(testkit.Within(p.t, 3*time.Minute), what, func() error {
		all, err := p.client.Rollouts(p.t.Context())
		if err != nil {
			return err
		}
		if ro, err = p.client.Rollout(p.t.Context(), all[len(all)-1].ID); err != nil || !is(ro) {
			return fmt.Errorf("%s: %s: %v", ro.State, ro.Reason, err)
		}
		return nil
	})
	return ro
}

// gateFails rolls out a slow revision, which only the buckets of histograms give away.
func (p past) gateFails() {
	p.push(p.config("slow", p.backends.slow), "--rollout=steps", "--wait=false", "--steps", "1/30s,100%/30s")
	ro := p.rollout("the rollout ends", func(ro api.Rollout) bool { return ro.State.Ended() })
	slower := func(c api.Comparison) bool {
		return strings.HasPrefix(c.What, "slower_than_") && c.Result == api.VerdictFail
	}
	if v := ro.Steps[0].Verdict; ro.State != api.RolloutFailed || v == nil || !slices.ContainsFunc(v.Comparisons, slower) {
		p.t.Errorf("got %s: %s; want it failed as slow", ro.State, ro.Reason)
	}
}

// gateHolds takes the engine away from a gate that was about to pass.
func (p past) gateHolds() {
	p.push(p.config("good", p.backends.good), "--rollout=steps", "--wait=false", "--steps", "1/45s,100%/10s")
	p.rollout("the gate is content", func(ro api.Rollout) bool {
		return ro.Steps[0].Verdict != nil && ro.Steps[0].Verdict.Result == api.VerdictPass
	})
	p.engine.down()
	p.rollout("the gate holds", func(ro api.Rollout) bool {
		return ro.Step == 0 && strings.Contains(ro.Reason, "cannot be read") && ro.Steps[0].Verdict.Result == api.VerdictInconclusive
	})
	p.expectText("/v1/cluster", "remote/metrics/behind")
	p.engine.up()
	// The last step has only its past to compare with, which a busy machine fails.
	p.must("rollout", "promote", p.rollout("the step passes", func(ro api.Rollout) bool { return ro.Steps[1].State == api.StepBaking }).ID)
	p.rollout("it completes, with a report", func(ro api.Rollout) bool { return ro.State == api.RolloutCompleted && ro.Report != nil })

	p.engine.down()
	p.push(p.config("to all", p.backends.good), "--rollout=all")
	p.engine.up()
	n := 166 + p.served()
	p.expectNumber(requestsEver, n, n)
	p.expectNumber(`histogram_count(sum(rate(`+binnacle.RollupGroup+`[1h]))) * 3600`, 0.95*n, 1.05*n)
}

// TestRemoteGroup kills the leader of three managers that write to one engine.
func TestRemoteGroup(t *testing.T) {
	e := startPrometheus(t)
	p := past{cluster: startManager(t, append(e.flags, "--name", "a")...), backends: startRolloutBackends(t)}
	g := newManagerGroup(p.cluster)
	g.invite("b", p.cluster, e.flags...)
	g.invite("c", p.cluster, e.flags...)
	leader := g.await("any one may fail", g.except()...)
	for _, name := range []string{"edge-1", "edge-2"} {
		p.addNode(name, p.config("own", p.backends.good))
	}
	p.waitStates(testkit.Timeout, map[string]api.NodeState{"edge-1": api.Alive, "edge-2": api.Alive})
	served, survivor := countedLoad(t, p.nodes), g.by[g.except(leader)[0]]
	survivor.expectNumber(requestsEver, 1000, 1e9)
	g.by[leader].manager.kill(t)
	survivor.expectNumber(`count(count by (rollup_term) (`+binnacle.RollupGroup+`))`, 2, 9)
	g.by[leader].runManager()
	n := served()
	survivor.expectNumber(`histogram_count(sum(http_server_request_duration_seconds{job="binnacle-gateway"}))`, n, n)
	survivor.expectNumber(`histogram_count(sum(rate(`+binnacle.RollupGroup+`[15s])))`, 0, 0)
	// One tick of two seconds may have been in the queue of the leader that died.
	survivor.expectNumber(requestsEver, n-200, n+200)
	t.Logf("%v requests were sent; the engine has %s", n, strings.Fields(survivor.must("query", requestsEver)))
}
