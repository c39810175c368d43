package truth

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stockmetrics"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
)

// A tracedWorld has a stock gateway in each of two environments. Both call two programs on one host, whose spans
// name no environment.
type tracedWorld struct {
	t        *testing.T
	manager  *manager
	rng      *rand.Rand
	gateways map[string]*stockGateway
	// versions has those that run side by side, and broken says which program fails. Both go by "ENVIRONMENT PROGRAM".
	versions map[string][]string
	broken   map[string]bool
	// failed counts the failed calls in the same way.
	failed map[string]uint64
	// namespace is that of all programs, or "".
	namespace string
}

var (
	tracedEnvironments = []string{"production", "staging"}
	tracedPrograms     = []string{"billing", "orders"}
)

func newTracedWorld(t *testing.T) *tracedWorld {
	time.Sleep(10 * time.Hour)
	w := &tracedWorld{
		t: t, manager: newManager(t, false), rng: rand.New(rand.NewPCG(1, 1)),
		gateways: map[string]*stockGateway{}, versions: map[string][]string{}, broken: map[string]bool{}, failed: map[string]uint64{},
	}
	w.manager.learnNames()
	w.manager.start()
	for i, environment := range tracedEnvironments {
		peer := netip.AddrFrom4([4]byte{192, 0, 2, byte(1 + i)})
		l := &link{t: t, origin: binnacle.Origin{Peer: peer}, manager: w.manager, turn: make(chan struct{}, 1)}
		g := &stockGateway{gateway: &gateway{link: l}, t: t, interval: 10 * sec, turn: make(chan struct{}, 1), environment: environment}
		g.start()
		w.gateways[environment] = g
		for _, program := range tracedPrograms {
			w.versions[environment+" "+program] = []string{"1.0"}
		}
	}
	return w
}

// learnNames lets the manager find the names of backends in its traces, from its next start on.
func (m *manager) learnNames() {
	m.openMore = func(context.Context) {
		p := m.pipeline
		m.api.Add((&backendnames.Learner{Names: p.BackendNames, Traces: m.scanner(), Activity: p.Activity, Log: m.log}).Feature())
	}
}

func (m *manager) scanner() requests.Scanner {
	return requests.Scanner{Store: m.pipeline.Traces.Reader(), Declarations: m.pipeline.Senders.Groups}
}

func (m *manager) postSpans(spans ptrace.Traces, from netip.Addr) {
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(spans)
	check(m.t, err)
	req := httptest.NewRequestWithContext(m.t.Context(), http.MethodPost, "/v1/traces", bytes.NewReader(body))
	req.Header.Set("Content-Type", "application/x-protobuf")
	m.serve(m.otlpPort(binnacle.Origin{Peer: from}, nil), req)
}

func (w *tracedWorld) stop() {
	for _, g := range w.gateways {
		g.stop()
	}
	w.manager.stop()
}

// serve sends one request a second to each program in each environment.
func (w *tracedWorld) serve(length time.Duration) {
	for range length / sec {
		time.Sleep(sec)
		spans := ptrace.NewTraces()
		for _, environment := range tracedEnvironments {
			for _, program := range tracedPrograms {
				w.request(spans, environment, program)
			}
		}
		w.manager.postSpans(spans, netip.Addr{})
	}
}

func (w *tracedWorld) request(spans ptrace.Traces, environment, program string) {
	const host = "apps"

	place := environment + " " + program
	got := served
	if w.broken[place] {
		got = unavailable
		w.failed[place]++
	}
	port := 9000 + 100*slices.Index(tracedEnvironments, environment) + slices.Index(tracedPrograms, program)
	backend := map[string]any{"service.name": program, "service.version": pick(w.rng, w.versions[place]...)}
	if w.namespace != "" {
		backend["service.namespace"] = w.namespace
	}
	w.gateways[environment].serveTraced(spans, w.rng, tracedCall{"/" + program, host, port, backend, got.status, got.call})
}

// A tracedCall is a request with its one call.
type tracedCall struct {
	route string
	host  binnacle.BackendID
	port  int
	// backend is the resource that answers, or nil if that sends no spans.
	backend            map[string]any
	status, callStatus int
}

// serveTraced measures a request, and adds its spans.
func (g *stockGateway) serveTraced(spans ptrace.Traces, rng *rand.Rand, c tracedCall) {
	e := entry{took: 15 * ms}
	e.Method, e.Route, e.Status = http.MethodGet, c.route, c.status
	g.measure(e)
	e.Backend, e.Status = c.host, c.callStatus
	g.measure(e)

	var trace pcommon.TraceID
	binary.BigEndian.PutUint64(trace[8:], rng.Uint64())
	add := func(scope ptrace.ScopeSpans, id byte, kind ptrace.SpanKind, status int, attrs map[string]any) {
		s := scope.Spans().AppendEmpty()
		s.SetName(e.Route)
		s.SetTraceID(trace)
		s.SetSpanID(pcommon.SpanID{id})
		s.SetParentSpanID(pcommon.SpanID{id - 1})
		s.SetKind(kind)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-e.took)))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		check(g.t, s.Attributes().FromRaw(attrs))
		s.Attributes().PutStr("http.request.method", e.Method)
		s.Attributes().PutInt("http.response.status_code", int64(status))
	}
	scopeOf := func(name string, resource map[string]any) ptrace.ScopeSpans {
		res := spans.ResourceSpans().AppendEmpty()
		check(g.t, res.Resource().Attributes().FromRaw(resource))
		res.Resource().Attributes().RemoveIf(func(_ string, v pcommon.Value) bool { return v.Str() == "" })
		scope := res.ScopeSpans().AppendEmpty()
		scope.Scope().SetName(name)
		return scope
	}
	gateway := scopeOf(stockmetrics.Scope, map[string]any{
		"service.name": cmp.Or(g.service, stockService), "service.namespace": g.namespace, "service.instance.id": g.instance,
		"service.version": g.version, "deployment.environment.name": g.environment,
	})
	add(gateway, 2, ptrace.SpanKindClient, c.callStatus, map[string]any{"server.address": fmt.Sprint(c.host, ":", c.port), "krakend.endpoint.route": e.Route})
	add(gateway, 1, ptrace.SpanKindServer, c.status, map[string]any{"http.route": e.Route})
	if c.backend != nil {
		add(scopeOf("http", c.backend), 3, ptrace.SpanKindServer, c.callStatus, nil)
	}
}

// deploys returns those of backends, the oldest first.
func (w *tracedWorld) deploys() []api.Deploy {
	list := get[api.List[api.Deploy]](w.manager, "/v1/deploys?backends=true").Items
	slices.Reverse(list)
	return list
}

func (w *tracedWorld) wantDeploys(want ...string) {
	w.t.Helper()
	var got []string
	for _, d := range w.deploys() {
		got = append(got, fmt.Sprintf("%s: %s %s to %s at %v", d.DisplayName, d.Service, d.PreviousVersion, d.Version, d.OfBackend.Endpoints))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("got the deploys %q; want %q", got, want)
	}
}

// firstLine returns what the chat first heard of an endpoint in production after some time.
func (w *tracedWorld) firstLine(endpoint string, after time.Time) line {
	w.t.Helper()
	lines := w.manager.inboxes.read(chatHost)
	i := slices.IndexFunc(lines, func(l line) bool { return l.at.After(after) && l.has(endpoint) && l.has("production") && !l.isEnd() })
	if i < 0 {
		w.t.Fatalf("the chat has heard nothing of %s: %v", endpoint, lines)
	}
	return lines[i]
}

func TestTracesShowTheDeploysOfBackends(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			ofStaging    = "krakend (staging): billing 1.0 to 2.0 at [/billing]"
			ofProduction = "krakend (production): billing 1.0 to 2.0 at [/billing]"
			afterRestart = "krakend (production): orders 1.0 to 1.1 at [/orders]"
		)
		w := newTracedWorld(t)
		defer w.stop()
		w.serve(4 * minute)
		w.wantDeploys()

		w.versions["staging billing"] = []string{"2.0"}
		w.serve(minute)
		w.wantDeploys(ofStaging)

		// Production gets the version that staging runs, at first beside the old one.
		w.versions["production billing"] = []string{"1.0", "1.0", "1.0", "2.0"}
		w.serve(2 * minute)
		w.wantDeploys(ofStaging, ofProduction)
		w.versions["production billing"] = []string{"2.0"}

		// Another program on that host fails, and is deployed only afterwards.
		began := time.Now()
		w.broken["production orders"] = true
		w.serve(minute)
		w.manager.stop()
		w.manager.start()
		w.versions["production orders"] = []string{"1.1"}
		w.serve(minute)
		w.broken["production orders"] = false
		w.serve(3 * minute)
		w.wantDeploys(ofStaging, ofProduction, afterRestart)

		// The same harm has come before that deploy.
		w.broken["production orders"] = true
		w.serve(minute)
		w.broken["production orders"] = false
		w.firstLine("GET /orders", began)
		for _, l := range w.manager.inboxes.read(chatHost) {
			if l.has("was deployed") {
				t.Errorf("a line names a deploy: %v", l)
			}
		}

		w.serve(15 * minute)
		began = time.Now()
		w.broken["production billing"] = true
		w.serve(minute)
		d := w.deploys()[1]
		want := "Version 2.0 of backend billing was deployed at " + d.Started.UTC().Format("15:04") + " UTC, which may be a coincidence"
		if l := w.firstLine("GET /billing", began); !l.has(want) {
			t.Errorf("got the line %v; want it to say %q", l, want)
		}
		if in := get[api.List[api.Incident]](w.manager, "/v1/incidents").Items[0]; in.BackendDeploy != d.ID || in.Episodes[0].BackendDeploy != d.ID {
			t.Errorf("the incident names deploy %d; want %d", in.BackendDeploy, d.ID)
		}
		if list := get[api.List[api.Deploy]](w.manager, "/v1/deploys").Items; len(list) > 0 {
			t.Errorf("without the request for those of backends: got %v; want no deploy", list)
		}
	})
}

func TestADeployOfABackendHasItsTrafficBeforeAndAfter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTracedWorld(t)
		defer w.stop()
		w.serve(3 * minute)
		record := func(request api.NewBackendDeploy) (api.RecordedDeploys, error) {
			return w.manager.oncall.BackendDeploys.Record(t.Context(), request, "pipeline")
		}
		if _, err := record(api.NewBackendDeploy{Backend: "billing", Version: "2.0"}); err == nil || !strings.Contains(err.Error(), "production or staging") {
			t.Errorf("a name that two environments call: got %v; want to be asked for one", err)
		}
		// A host stands for its name, and the traces then show the same deploy.
		answer, err := record(api.NewBackendDeploy{Backend: "apps:9000", Version: "2.0", Environment: "production", Link: "https://ci.test/7"})
		check(t, err)
		w.versions["production billing"] = []string{"2.0"}
		w.serve(30 * sec)
		for _, place := range []string{"production billing", "production orders", "staging billing"} {
			w.broken[place] = true
		}
		w.serve(minute)
		clear(w.broken)
		w.serve(12 * minute)
		w.wantDeploys("krakend (production): billing 1.0 to 2.0 at [/billing]")

		d := get[api.Deploy](w.manager, "/v1/deploys/%d", answer.Items[0].ID)
		traffic := d.OfBackend.Traffic
		if d.Result != "" || d.OfBackend.Link != "https://ci.test/7" || !traffic.Final || traffic.Before == nil || traffic.After == nil {
			t.Fatalf("got %+v with %+v; want its link, both sides for good, and no verdict", d, traffic)
		}
		before, after := traffic.Before, traffic.After
		if before.Failed != 0 || after.Failed != w.failed["production billing"] || after.Latency == nil {
			t.Errorf("got %+v before and %+v after; want 0 and %d failed calls", before, after, w.failed["production billing"])
		}
		if calls := uint64(after.Until.Sub(after.Since) / sec); after.Requests < calls-1 || after.Requests > calls+1 {
			t.Errorf("got %d calls after it; want %d", after.Requests, calls)
		}

		// The export with the moment of a fix has failures, which belong to neither side.
		w.broken["production orders"] = true
		w.serve(minute + 3*sec)
		clear(w.broken)
		w.versions["production orders"] = []string{"1.1"}
		w.serve(2 * minute)
		fix := w.deploys()[1].OfBackend.Traffic
		if fix.Before.Failed == 0 || fix.After.Failed != 0 || !strings.Contains(fix.Text, "around it") {
			t.Errorf("a fix: got %q; want failures only before and around it", fix.Text)
		}
	})
}
