//go:build slow && !race

package truth

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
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
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/stockmetrics"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/observe/requests"
)

// A program listens at an address, and serves one route. It sends spans if it has a service name.
type program struct {
	route   string
	address binnacle.BackendID
	service string
}

// parcelPrograms has a traced service at two hosts, two that share a host, one at two ports, and one without spans
// whose hosts serve different routes.
var parcelPrograms = []program{
	{"/cart", "10.0.0.1:8080", "cart"},
	{"/cart", "10.0.0.2:8080", "cart"},
	{"/rates", "apps:8001", "rates"},
	{"/labels", "apps:8002", "labels"},
	{"/stock", "depot:9001", "stock"},
	{"/stock", "depot:9002", "stock"},
	{"/pay", "pay-a:443", ""},
	{"/refund", "pay-b:443", ""},
}

// A parcelService has two stock gateways that send spans. Each program gets one call a second.
type parcelService struct {
	t        *testing.T
	manager  *manager
	gateways []*stockGateway
	// broken has the response of each address that fails.
	broken map[binnacle.BackendID]response
	// calls and failed are the clients' log.
	calls, failed map[binnacle.BackendID]int
	traces        uint64
}

func inParcelService(t *testing.T, play func(*parcelService)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newManager(t, false)
		m.openMore = func(context.Context) {
			p := m.pipeline
			scanner := requests.Scanner{Store: p.Traces.Reader(), Declarations: p.Senders.Groups}
			m.api.Add((&backendnames.Learner{Names: p.BackendNames, Traces: scanner, Activity: p.Activity, Log: m.log}).Feature())
		}
		m.start()
		defer func() { m.stop() }()
		s := &parcelService{t: t, manager: m}
		s.broken = map[binnacle.BackendID]response{}
		s.calls, s.failed = map[binnacle.BackendID]int{}, map[binnacle.BackendID]int{}
		for i := range byte(2) {
			g := (&company{t: t, manager: m}).startGateway(1+i, stockService, "")
			defer g.stop()
			s.gateways = append(s.gateways, g)
		}
		s.pass(5 * minute)
		play(s)
	})
}

// pass serves the traffic for some time.
func (s *parcelService) pass(d time.Duration) {
	for i := range int(d / sec) {
		g := s.gateways[i%len(s.gateways)]
		td := ptrace.NewTraces()
		for _, p := range parcelPrograms {
			r, isBroken := s.broken[p.address]
			if isBroken {
				s.failed[p.address]++
			} else {
				r = served
			}
			s.calls[p.address]++
			e := entry{Key: tally.Key{Method: http.MethodGet, Route: p.route, Status: r.status}, took: 15 * ms}
			g.measure(e)
			e.Backend, e.Status = p.address, r.call
			g.measure(e)
			s.addTrace(td, p, r)
		}
		s.sendSpans(g.link.origin, td)
		time.Sleep(sec)
	}
}

// addTrace adds the spans of a gateway, and that of the program if it has responded.
func (s *parcelService) addTrace(td ptrace.Traces, p program, r response) {
	s.traces++
	var trace pcommon.TraceID
	binary.BigEndian.PutUint64(trace[:], s.traces)
	add := func(spans ptrace.SpanSlice, depth byte, kind ptrace.SpanKind, attrs map[string]any) ptrace.Span {
		span := spans.AppendEmpty()
		span.SetTraceID(trace)
		span.SetSpanID(pcommon.SpanID{depth + 1})
		span.SetParentSpanID(pcommon.SpanID{depth})
		span.SetKind(kind)
		span.SetName(p.route)
		span.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(-15 * ms)))
		span.SetEndTimestamp(pcommon.NewTimestampFromTime(time.Now()))
		attrs["http.request.method"] = http.MethodGet
		check(s.t, span.Attributes().FromRaw(attrs))
		return span
	}
	sender := func(service, scope string) ptrace.SpanSlice {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", service)
		ss := rs.ScopeSpans().AppendEmpty()
		ss.Scope().SetName(scope)
		return ss.Spans()
	}
	host, isTLS := strings.CutSuffix(string(p.address), ":443")
	url := map[bool]string{true: "https://", false: "http://"}[isTLS] + host + p.route
	gateway := sender(stockService, stockmetrics.Scope)
	add(gateway, 0, ptrace.SpanKindServer, map[string]any{"http.route": p.route, "url.full": p.route, "http.response.status_code": r.status})
	add(gateway, 1, ptrace.SpanKindInternal, map[string]any{"krakend.stage": "proxy", "complete": r == served})
	add(gateway, 2, ptrace.SpanKindInternal, map[string]any{"krakend.stage": "backend", "complete": r == served})
	call := add(gateway, 3, ptrace.SpanKindClient, map[string]any{"server.address": host, "url.full": url, "krakend.endpoint.route": p.route})
	if r == refused {
		call.Status().SetCode(ptrace.StatusCodeError)
		call.Status().SetMessage("dial tcp " + string(p.address) + ": connect: connection refused")
		return
	}
	call.Attributes().PutInt("http.response.status_code", int64(r.call))
	if p.service != "" {
		add(sender(p.service, "otelhttp"), 4, ptrace.SpanKindServer, map[string]any{"http.response.status_code": r.call})
	}
}

func (s *parcelService) sendSpans(from binnacle.Origin, td ptrace.Traces) {
	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	check(s.t, err)
	req := httptest.NewRequest(http.MethodPost, "/v1/traces", bytes.NewReader(body))
	req.RemoteAddr = netip.AddrPortFrom(from.Peer, 1).String()
	req.Header.Set("Content-Type", "application/x-protobuf")
	s.manager.serve(s.manager.otlpPort(from, nil), req)
}

func (s *parcelService) restartManager() {
	for _, g := range s.gateways {
		g.link.cuts.Add(1)
	}
	s.manager.stop()
	s.manager.start()
	for _, g := range s.gateways {
		g.link.cuts.Add(-1)
	}
}

func (s *parcelService) name(name string, hosts ...binnacle.BackendID) {
	_, err := s.manager.pipeline.BackendNames.Set(s.t.Context(), name, hosts)
	check(s.t, err)
}

func (s *parcelService) silence(matcher string) {
	m, err := api.ParseMatcher(matcher)
	check(s.t, err)
	matchers := []api.Matcher{m, {Name: "service", Value: stockService}}
	_, err = s.manager.silences.Create(s.t.Context(), api.SilenceRequest{Matchers: matchers, Duration: "2h", Reason: "work"}, "ann")
	check(s.t, err)
}

// wantChat compares the states of the lines so far, and wants some words in each. It skips those about origins.
func (s *parcelService) wantChat(states, words string) {
	s.t.Helper()
	lines := slices.DeleteFunc(s.manager.inboxes.read(chatHost), func(l line) bool { return l.state == "UPDATE" })
	var got []string
	for _, l := range lines {
		got = append(got, l.state)
	}
	if strings.Join(got, " ") != states || slices.ContainsFunc(lines, func(l line) bool { return !l.has(words) }) {
		s.t.Errorf("the chat has %q; want %q, each with %q", lines, states, words)
	}
}

// wantTraffic compares the backends, the calls and the failures of a query's rows, and the kinds of its notices.
func (s *parcelService) wantTraffic(query, want string) {
	s.t.Helper()
	list := get[api.TrafficList](s.manager, "/v1/traffic?since=1h&%s", query)
	var got []string
	for _, r := range list.Rows {
		got = append(got, fmt.Sprint(r.Backend, r.Hosts, " ", r.Requests, " ", r.Errors))
	}
	slices.Sort(got)
	for _, n := range list.Notices {
		got = append(got, n.Kind)
	}
	if strings.Join(got, "; ") != want {
		s.t.Errorf("%s: got %q with %+v; want %q", query, got, list.Notices, want)
	}
}

// logged returns the calls and the failures of some addresses.
func (s *parcelService) logged(addresses ...binnacle.BackendID) string {
	var calls, failed int
	for _, address := range addresses {
		calls += s.calls[address]
		failed += s.failed[address]
	}
	return fmt.Sprint(calls, " ", failed)
}

// tracedFailures returns the failed requests that a filter of backends finds, by the address to blame.
func (s *parcelService) tracedFailures(filter string) map[binnacle.BackendID]int {
	ctx := feature.WithCall(s.t.Context(), &feature.Call{Caller: access.Principal{Role: access.Viewer}})
	catalog := s.manager.catalog()
	resolved, _ := catalog.ResolveEncoded(ctx, api.Filters(filter), time.Time{}, time.Time{})
	list, err := requests.Find(ctx, s.manager.pipeline.Traces.Reader(), api.RequestQuery{Filters: resolved, Failed: true, Limit: requests.MaxLimit})
	check(s.t, err)
	found := map[binnacle.BackendID]int{}
	for _, r := range list.Items {
		found[r.BackendAddress]++
	}
	return found
}

func TestDeadBackendKeepsItsName(t *testing.T) {
	inParcelService(t, func(s *parcelService) {
		s.silence("backend=cart")
		s.broken["10.0.0.1:8080"], s.broken["10.0.0.2:8080"] = refused, refused
		s.pass(21 * minute) // No trace that a lookup reads has a span of the backend any more.
		s.restartManager()
		s.pass(5 * minute)
		s.wantChat("", "")
		open := s.manager.incidents.Current()
		if len(open) != 1 || open[0].Cause != "connection refused (backend cart at 2 hosts)" || fmt.Sprint(open[0].Backends) != "[10.0.0.1 10.0.0.2]" {
			t.Errorf("got the incidents %+v; want one that names cart, with both hosts", open)
		}
		time.Sleep(minute)
		cart := s.logged("10.0.0.1:8080", "10.0.0.2:8080")
		s.wantTraffic("by=backend_name&backend=cart", "cart[10.0.0.1 10.0.0.2] "+cart+"; interpreted")
		s.wantTraffic("by=backend&backend=10.0.0.2", "10.0.0.2[] "+s.logged("10.0.0.2:8080"))
		s.wantTraffic("by=backend&backend=10.0.0.2:8080", "10.0.0.2[] "+s.logged("10.0.0.2:8080")+"; interpreted")
		s.wantTraffic("by=backend&backend=crat", "unknown_value")
	})
}

func TestIncidentNamesTheServiceAndItsFailingHost(t *testing.T) {
	for name, tt := range map[string]struct {
		broken  []binnacle.BackendID
		with    response
		silence string
		// want is in each message. It is empty if the silence holds them back.
		want string
	}{
		"one of two hosts":         {[]binnacle.BackendID{"10.0.0.2:8080"}, refused, "backend=10.0.0.1", "(backend cart at 10.0.0.2)"},
		"a silenced host":          {[]binnacle.BackendID{"10.0.0.2:8080"}, refused, "backend=10.0.0.2", ""},
		"hosts of other endpoints": {[]binnacle.BackendID{"pay-a:443", "pay-b:443"}, unavailable, "backend=pay-a", "backend payments at 2 hosts"},
		"the team's name":          {[]binnacle.BackendID{"pay-a:443", "pay-b:443"}, unavailable, "backend=payments", ""},
		"a port of a shared host":  {[]binnacle.BackendID{"apps:8002"}, unavailable, "backend=rates", "backend labels at apps:8002"},
		"a silenced port":          {[]binnacle.BackendID{"apps:8002"}, refused, "backend=labels", ""},
		"a port that is spared":    {[]binnacle.BackendID{"apps:8002"}, refused, "backend!=labels", "(backend labels at apps:8002)"},
		"both ports":               {[]binnacle.BackendID{"apps:8001", "apps:8002"}, refused, "backend=rates", "(backend apps)"},
		"all ports of a host":      {[]binnacle.BackendID{"apps:8001"}, refused, "backend=apps", ""},
		"one port of an endpoint":  {[]binnacle.BackendID{"depot:9002"}, unavailable, "backend=depot:9001", "backend stock at depot:9002"},
	} {
		t.Run(name, func(t *testing.T) {
			inParcelService(t, func(s *parcelService) {
				s.name("payments", "pay-a", "pay-b:443")
				s.silence(tt.silence)
				for _, address := range tt.broken {
					s.broken[address] = tt.with
				}
				s.pass(3 * minute)
				clear(s.broken)
				s.pass(3 * minute)
				s.wantChat(map[bool]string{true: "CRITICAL RESOLVED"}[tt.want != ""], tt.want)
				if all := get[api.List[api.Incident]](s.manager, "/v1/incidents?since=1h").Items; len(all) != 1 {
					t.Errorf("got the incidents %+v; want one", all)
				}
			})
		})
	}
}

func TestMergedPortsAreNotPassedOffAsOne(t *testing.T) {
	inParcelService(t, func(s *parcelService) {
		s.broken["apps:8001"], s.broken["pay-a:443"] = unavailable, refused
		s.pass(20 * sec)
		s.broken["apps:8002"] = refused
		s.pass(10 * sec)
		time.Sleep(minute)

		apps := "apps[] " + s.logged("apps:8001", "apps:8002")
		s.wantTraffic("by=backend&backend=apps", apps)
		s.wantTraffic("by=backend&backend=apps:8001", apps+"; merged_ports")
		s.wantTraffic("by=backend&backend=rates", apps+"; interpreted; merged_ports")
		s.wantTraffic("by=backend&backend=rates&backend=labels", apps+"; interpreted; interpreted")
		s.wantTraffic("by=backend&backend=apps&not_backend=rates", apps+"; interpreted; merged_ports")
		s.wantTraffic("by=backend&backend=apps:8003", "unknown_value")

		for filter, address := range map[string]binnacle.BackendID{"backend=rates": "apps:8001", "backend=apps:8002": "apps:8002", "backend=pay-a:443": "pay-a:443"} {
			if got := s.tracedFailures(filter); len(got) != 1 || got[address] != s.failed[address] {
				t.Errorf("%s: got the failures %v; want the %d of %s", filter, got, s.failed[address], address)
			}
		}

		s.name("basket", "10.0.0.1")
		s.wantTraffic("by=backend&backend=cart", "10.0.0.2[] "+s.logged("10.0.0.2:8080")+"; interpreted")
		s.wantTraffic("by=backend&backend=basket", "10.0.0.1[] "+s.logged("10.0.0.1:8080")+"; interpreted")
	})
}
