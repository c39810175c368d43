//go:build slow && e2e

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/krakend"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// A stockScene is one endpoint that is healthy at first. A node and a stock KrakenD must tell the same of it.
type stockScene struct {
	name string
	// endpoint and backend are further members of those objects, and fault is the backend after the healthy time.
	endpoint, backend string
	fault             http.HandlerFunc // nil keeps it healthy
	dies, merges      bool
	// hasCondition adds a backend that only every other request calls, and isStatic takes away the host of its own.
	hasCondition, isStatic bool
	// leavesAfter is when every fourth client gives up, unless it is 0.
	leavesAfter time.Duration

	// reason is that of the requests that are found. A stock KrakenD's counts have one of stockCounts instead,
	// unless that is empty; each such difference is a row of "What a stock KrakenD lacks".
	reason      reason.Reason
	stockCounts []reason.Reason
	// cause matches that of the incident. Without it, no incident may name the endpoint.
	cause string
}

func respondWithStatus(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}
}

const sceneBreaker = `"extra_config": {"qos/circuit-breaker": {"interval": 60, "timeout": 600, "max_errors": 2}},`

var stockScenes = []stockScene{
	{name: "dead", dies: true, reason: reason.ConnectionRefused, stockCounts: []reason.Reason{reason.NoResponse}, cause: "connection refused"},
	{
		name: "slow", endpoint: `"timeout": "3s",`, fault: func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		reason: reason.BackendTimeout, cause: "timeout of backend",
	},
	{name: "failing", fault: respondWithStatus(http.StatusBadGateway, "{}"), reason: reason.BackendStatus, cause: "status 502 from backend"},
	{
		name: "html", fault: respondWithStatus(http.StatusOK, "<html>"),
		reason: reason.Undecodable, stockCounts: []reason.Reason{reason.Unknown}, cause: "undecodable response",
	},
	{name: "merge", merges: true, dies: true, reason: reason.Incomplete, cause: "connection refused"},
	{
		name: "breaker", backend: sceneBreaker,
		fault:  respondWithStatus(http.StatusInternalServerError, "{}"),
		reason: reason.BreakerOpen, stockCounts: []reason.Reason{reason.Unknown, reason.BackendStatus}, cause: "circuit breaker open",
	},
	{name: "limit", endpoint: `"extra_config": {"qos/ratelimit/router": {"max_rate": 2, "capacity": 2}},`, reason: reason.RateLimit},
	{
		name: "tokens", endpoint: `"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "HEALTHY", "disable_jwk_security": true}},`,
		reason: reason.TokenInvalid,
	},
	{name: "leaving", leavesAfter: 2 * time.Second, reason: reason.ClientGaveUp},
	{name: "concurrent", endpoint: `"concurrent_calls": 3,`},
	{name: "static", isStatic: true, endpoint: `"extra_config": {"proxy": {"static": {"strategy": "always", "data": {"static": true}}}},`},
	{name: "conditional", hasCondition: true},
	{
		name: "guarded", hasCondition: true, merges: true, backend: sceneBreaker, fault: respondWithStatus(http.StatusInternalServerError, "{}"),
		reason: reason.Incomplete, cause: "circuit breaker open",
	},
}

// A sceneRun plays all scenes against one gateway.
type sceneRun struct {
	*cluster
	isStock bool
	// version is that of KrakenD which e2e/stockgateway emulates.
	version string
	gateway string
	faulty  atomic.Bool
	mortal  []*httptest.Server

	mu sync.Mutex // guards what follows
	// statuses is the clients' log by route and status, and incomplete counts its responses that lack a part, by route.
	statuses, incomplete map[string]uint64
	// unexplained counts the requests that compareCounts has allowed to have another result than in the log.
	unexplained uint64
}

func TestANodeAndAStockKrakenDTellTheSame(t *testing.T) {
	testkit.Parallel(t)
	kinds := testkit.Bulk([]string{"node", "2.6.1", "2.9", "2.11", "2.13"}, []string{"node", "2.6.1", "2.13"})
	if stock.IsGiven() {
		kinds = []string{"node", "krakend"}
	}
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			r := &sceneRun{cluster: startManager(t), isStock: kind != "node", version: kind, statuses: map[string]uint64{}, incomplete: map[string]uint64{}}
			r.startGateway()
			ctx, stop := context.WithCancel(t.Context())
			var clients sync.WaitGroup
			defer clients.Wait()
			defer stop()
			clients.Go(func() { r.sendRequests(ctx) })

			time.Sleep(30 * time.Second) // Real time: the manager learns what is usual.
			r.faulty.Store(true)
			for _, backend := range r.mortal {
				backend.Close()
			}
			time.Sleep(20 * time.Second) // Real time: harm must last for two exports.
			testkit.WaitFor(t, "each fault has its episode", r.compareIncidents)
			stop()
			clients.Wait()
			testkit.WaitFor(t, "the counts equal the clients' log", r.compareCounts)
			testkit.WaitFor(t, "the budget equals the clients' log", r.compareBudget)
			testkit.WaitFor(t, "the breaker's episodes have all its failures", r.compareHarm)
			testkit.WaitFor(t, "the requests are found", r.compareRequests)
			testkit.WaitFor(t, "each count links to its requests", func() error { return r.compareLinks(r.isExplained) })
		})
	}
}

// startBackend gives each scene its own address, because KrakenD's metrics have no ports.
func (r *sceneRun) startBackend(i int, s stockScene) string {
	var calls atomic.Int64
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		isSpare := s.name == "concurrent" && calls.Add(1)%3 != 0
		switch {
		case req.URL.Query().Has("hang"):
			<-req.Context().Done()
		case s.fault != nil && r.faulty.Load():
			s.fault(w, req)
		case isSpare:
			_ = sleep.For(req.Context(), 100*time.Millisecond)
			fallthrough
		default:
			fmt.Fprintf(w, `{%q: true, "keys": []}`, s.name)
		}
	}))
	backend.Listener.Close()
	backend.Listener = must(net.Listen("tcp", sceneHost(i)+":0"))
	backend.Start()
	r.t.Cleanup(backend.Close)
	if s.dies {
		r.mortal = append(r.mortal, backend)
	}
	return backend.URL
}

func sceneHost(i int) string { return fmt.Sprint("127.0.0.", 10+i) }

func (r *sceneRun) startGateway() {
	healthy := r.startBackend(len(stockScenes), stockScene{name: "healthy"})
	var endpoints []json.RawMessage
	for i, s := range stockScenes {
		backends := fmt.Sprintf(`{%s "url_pattern": "/%s", "host": [%q]}`, s.backend, s.name, r.startBackend(i, s))
		if s.isStatic {
			backends = `{"url_pattern": "/", "host": []}`
		}
		if s.hasCondition {
			backends += fmt.Sprintf(`, {"url_pattern": "/more", "host": [%q], "extra_config": {"validation/cel": [{"check_expr": "'more' in req_querystring"}]}}`, healthy)
		}
		if s.merges {
			backends += fmt.Sprintf(`, {"url_pattern": "/", "host": [%q]}`, healthy)
		}
		members := strings.ReplaceAll(s.endpoint, "HEALTHY", healthy)
		endpoints = append(endpoints, fmt.Appendf(nil, `{%s "endpoint": "/%s/{id}", "input_query_strings": ["hang", "more"], "backend": [%s]}`, members, s.name, backends))
	}
	extra := map[string]any{"security/cors": map[string]any{"allow_origins": []string{sceneOrigin}}}
	conf := map[string]any{"version": 3, "timeout": "20s", "endpoints": endpoints, "extra_config": extra}
	if !r.isStock {
		extra["@objective"] = object{"target": sceneTarget, "latency": sceneLatency.String()}
		r.gateway = r.addNode("gw", conf).addr
		r.waitStates(time.Minute, map[string]api.NodeState{"gw": api.Alive})
		return
	}
	port := testkit.FreePorts(r.t, 1)[0]
	r.gateway = fmt.Sprint("127.0.0.1:", port)
	conf["listen_ip"] = "127.0.0.1"
	conf["port"] = port
	extra["telemetry/opentelemetry"] = json.RawMessage(fmt.Sprintf(`{
		"service_name": "shop", "metric_reporting_period": 10, "layers": {"global": {"report_headers": true}},
		"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}}`, netip.MustParseAddrPort(r.grpc).Port()))
	file := filepath.Join(r.dir, "krakend.json")
	writeJSON(r.t, file, conf)
	args := []string{"run", "-c", file}
	if !stock.IsGiven() {
		args = append(args, "--as", r.version)
	}
	startCommand(r.t, "stock", stock.Program(r.t), args...)
	testkit.WaitFor(r.t, "the stock gateway listens", listens(r.gateway))
}

func (r *sceneRun) sendRequests(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for i := 0; sleep.For(ctx, 200*time.Millisecond) == nil; i++ {
		for _, s := range stockScenes {
			requests.Go(func() { r.send(s, i) })
		}
		requests.Go(r.sendPreflight)
	}
}

const sceneToken, sceneOrigin = "not.a.token", "https://shop.example"

func (r *sceneRun) sendPreflight() {
	req := must(http.NewRequest(http.MethodOptions, "http://"+r.gateway+"/concurrent/7", nil))
	req.Header.Set("Origin", sceneOrigin)
	req.Header.Set("Access-Control-Request-Method", http.MethodGet)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.t.Error(err)
		return
	}
	resp.Body.Close()
	if got := resp.Header.Get("Access-Control-Allow-Origin"); got != sceneOrigin {
		r.t.Errorf("a preflight: got status %d and the origin %q; want %q", resp.StatusCode, got, sceneOrigin)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses[fmt.Sprint(http.MethodOptions, " ", resp.StatusCode)]++
}

// send makes the request of a scene in round i.
func (r *sceneRun) send(s stockScene, i int) {
	client := http.Client{Timeout: time.Minute}
	req := must(http.NewRequest(http.MethodGet, "http://"+r.gateway+"/"+s.name+"/7", nil))
	req.Header.Set("Authorization", "Bearer "+sceneToken)
	if s.hasCondition && i%2 == 0 {
		req.URL.RawQuery = "more=1"
	}
	if s.leavesAfter != 0 && i%4 == 0 {
		client.Timeout = s.leavesAfter
		req.URL.RawQuery = "hang=1"
	}
	status, isIncomplete := krakend.StatusClientLeft, false
	if resp, err := client.Do(req); err == nil {
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		status = resp.StatusCode
		isIncomplete = status == http.StatusOK && !bytes.Contains(body, []byte(s.name))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.statuses[fmt.Sprint(s.route(), " ", status)]++
	if isIncomplete {
		r.incomplete[s.route()]++
	}
}

func (s stockScene) route() string { return "/" + s.name + "/{id}" }

// failures returns the episodes at a route. The faults begin together, so they are the causes of one incident.
func (r *sceneRun) failures(route string) (found []api.IncidentEpisode) {
	isRoute := func(at api.IncidentEndpoint) bool { return at.Route == route }
	for _, in := range must(r.client.Incidents(r.t.Context(), time.Now().Add(-time.Hour), time.Now())) {
		for _, e := range in.Episodes {
			if e.Kind == api.IncidentFailing && slices.ContainsFunc(e.Endpoints, isRoute) {
				found = append(found, e)
			}
		}
	}
	return found
}

func (r *sceneRun) compareIncidents() (err error) {
	for _, s := range stockScenes {
		var causes []string
		for _, e := range r.failures(s.route()) {
			if e.Until.IsZero() || s.cause == "" {
				causes = append(causes, e.Cause)
			}
		}
		isRight := len(causes) == 1 && strings.Contains(causes[0], s.cause)
		if s.cause == "" {
			isRight = len(causes) == 0
		}
		if !isRight {
			err = errors.Join(err, fmt.Errorf("%s: got the causes %q; want %q", s.name, causes, s.cause))
		}
	}
	return err
}

// The node has this objective in its file, and that of a stock gateway is tried in the manager. The target is so
// low that no budget burns. Only timeouts and the clients that leave take longer than the latency.
const sceneTarget, sceneLatency = 50, 1500 * time.Millisecond

// compareBudget wants the same verdicts of a node and of a stock KrakenD, and the same availability.
func (r *sceneRun) compareBudget() error {
	var want api.ObjectiveCounts
	var estimated uint64
	for _, s := range stockScenes {
		count := func(status int) uint64 { return r.statuses[fmt.Sprint(s.route(), " ", status)] }
		want.Requests += count(http.StatusOK) + count(http.StatusInternalServerError) + count(krakend.StatusClientLeft)
		want.Failed += count(http.StatusInternalServerError) + r.incomplete[s.route()]
		want.Slow += count(krakend.StatusClientLeft)
	}
	var got api.Budget
	if r.isStock {
		got = must(r.client.TryObjective(r.t.Context(), api.ObjectiveSetting{Target: sceneTarget, Latency: sceneLatency.Seconds()}, "")).Budget
		estimated = r.unexplained
	} else {
		got = must(r.client.BudgetReport(r.t.Context(), api.ObjectiveID{}, "")).Budget
	}
	isRight := func(got, want uint64) bool { return max(got, want)-min(got, want) <= estimated }
	if !isRight(got.Requests, want.Requests) || !isRight(got.Failed, want.Failed) || !isRight(got.Slow, want.Slow) {
		return fmt.Errorf("got %+v; want %+v, within %d", got.ObjectiveCounts, want, estimated)
	}
	list := must(r.client.Availability(r.t.Context(), api.ObjectiveScope{}, time.Now().Add(-time.Hour), time.Time{}))
	if len(list) != 1 || list[0].Failed != got.Failed || list[0].Requests != got.Requests-got.Slow || list[0].Unreported != 0 {
		return fmt.Errorf("got the availability %+v; want that of %+v without the clients that left", list, got.ObjectiveCounts)
	}
	r.t.Logf("the budget has %+v, and the log %+v", got.ObjectiveCounts, want)
	return nil
}

// compareHarm checks the endpoint whose requests have failed for two reasons.
func (r *sceneRun) compareHarm() error {
	const route = "/breaker/{id}"
	want := r.statuses[route+" 500"]
	var got uint64
	for _, e := range r.failures(route) {
		if len(e.Endpoints) == 1 {
			got += e.Counts.Total()
		}
	}
	if want == 0 || !r.isClose(got, want) {
		return fmt.Errorf("got %d affected requests; want %d", got, want)
	}
	return nil
}

// isClose allows a stock KrakenD one request that ended while it collected its layers one after the other.
func (r *sceneRun) isClose(got, want uint64) bool {
	return got == want || (r.isStock && max(got, want)-min(got, want) == 1)
}

// isExplained allows traces to show the requests to which the counts have given another result than the log.
func (r *sceneRun) isExplained(found, counted uint64) bool {
	return r.isClose(found, counted) || max(found, counted)-min(found, counted) <= r.unexplained
}

func (r *sceneRun) compareCounts() (err error) {
	statuses, reasons := map[string]uint64{}, map[string]uint64{}
	var counted, sent uint64
	r.unexplained = 0
	for _, row := range must(r.client.Traffic(r.t.Context(), api.TrafficQuery{By: "endpoint,status", Last: time.Hour})).Rows {
		if row.Method == http.MethodOptions {
			row.Route = row.Method
		}
		statuses[fmt.Sprint(row.Route, " ", row.Status)] += row.Requests
		counted += row.Requests
	}
	for _, row := range must(r.client.Traffic(r.t.Context(), api.TrafficQuery{By: "endpoint,reason", Last: time.Hour})).Rows {
		reasons[row.Route+" "+row.Reason] += row.Requests
	}
	for key, n := range r.statuses {
		sent += n
		r.unexplained += max(statuses[key], n) - min(statuses[key], n)
		if !r.isClose(statuses[key], n) {
			err = errors.Join(err, fmt.Errorf("%s: got %d requests; want %d", key, statuses[key], n))
		}
	}
	if counted != sent {
		err = errors.Join(err, fmt.Errorf("got %d requests; want %d", counted, sent))
	}
	for _, s := range stockScenes {
		got, want := reasons[s.route()+" incomplete"], r.incomplete[s.route()]
		r.unexplained += max(got, want) - min(got, want)
		// Beside a condition, the export in which the breaker opens counts only the failures whose spans have arrived. It has 50 requests.
		isEstimate := r.isStock && s.hasCondition && want > 0 && got <= want+1 && got+50 >= want
		if !r.isClose(got, want) && !isEstimate {
			err = errors.Join(err, fmt.Errorf("%s: got %d incomplete responses; want %d", s.name, got, want))
		}
		if !slices.ContainsFunc(r.countedAs(s), func(why reason.Reason) bool { return reasons[s.route()+" "+string(why)] > 0 }) {
			err = errors.Join(err, fmt.Errorf("%s: got the reasons %v; want %v", s.name, reasons, r.countedAs(s)))
		}
	}
	for _, row := range must(r.client.Traffic(r.t.Context(), api.TrafficQuery{By: "endpoint", Calls: true, Last: time.Hour})).Rows {
		isHealthy := row.Route == "/leaving/{id}" || row.Route == "/concurrent/{id}"
		if isHealthy && !r.isClose((row.Errors+1)/2, 0) { // A request has two spare calls.
			err = errors.Join(err, fmt.Errorf("%s: got %d failed calls; want none", row.Route, row.Errors))
		}
	}
	return err
}

func (r *sceneRun) countedAs(s stockScene) []reason.Reason {
	if r.isStock && s.stockCounts != nil {
		return s.stockCounts
	}
	return []reason.Reason{s.reason}
}

func (r *sceneRun) compareRequests() (err error) {
	for i, s := range stockScenes {
		failed := must(r.client.Requests(r.t.Context(), api.RequestQuery{Route: s.route(), Failed: true, Limit: 1})).Items
		if s.reason == "" || len(failed) == 0 {
			if (s.reason == "") != (len(failed) == 0) {
				err = errors.Join(err, fmt.Errorf("%s: got the failed requests %+v; want the reason %q", s.name, failed, s.reason))
			}
			continue
		}
		got := failed[0]
		namesBackend := s.cause == "" || s.backend == sceneBreaker || strings.HasPrefix(string(got.Backend), sceneHost(i))
		if got.Reason != string(s.reason) || !namesBackend {
			err = errors.Join(err, fmt.Errorf("%s: got %+v; want the reason %s", s.name, got, s.reason))
		}
		for _, q := range []api.RequestQuery{
			{Kind: got.Kind}, {Reason: got.Reason}, {Reason: string(r.countedAs(s)[0])}, {Status: strconv.Itoa(got.Status)},
			{Backend: got.Backend, Failed: true}, {Client: "127.0.0.1", Failed: true}, {Path: "/" + s.name + "/7", Failed: true},
		} {
			q.Route = s.route()
			q.Limit = 1
			if found := must(r.client.Requests(r.t.Context(), q)).Items; len(found) == 0 {
				err = errors.Join(err, fmt.Errorf("%s: the search %+v finds nothing", s.name, q))
			}
		}
		if trace := r.must("traces", "show", got.TraceID, "-o", "json"); strings.Contains(trace, sceneToken) {
			err = errors.Join(err, fmt.Errorf("%s: the trace has the client's token", s.name))
		}
	}
	return err
}
