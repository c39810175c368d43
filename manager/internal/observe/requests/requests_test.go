package requests

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var begin = time.Now().Add(-time.Hour)

// at is the start of request n.
func at(n int) time.Time { return begin.Add(time.Duration(n) * time.Second) }

// addRequest adds the trace n: a server span of a sender, and a call for each further list of
// attributes. The sender is "group/node", "stock" or "backend".
func addRequest(td ptrace.Traces, n int, sender string, spans ...string) {
	rs := td.ResourceSpans().AppendEmpty()
	ss := rs.ScopeSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", "shop")
	if group, node, ok := strings.Cut(sender, "/"); ok {
		rs.Resource().Attributes().PutStr(binnacle.AttrGroup, group)
		sender = node
	} else if sender == "stock" {
		ss.Scope().SetName("io.krakend.krakend-otel")
	}
	rs.Resource().Attributes().PutStr(attrInstance, sender)
	for i, attrs := range spans {
		s := ss.Spans().AppendEmpty()
		var id pcommon.TraceID
		binary.BigEndian.PutUint64(id[8:], uint64(n))
		s.SetTraceID(id)
		s.SetSpanID(pcommon.SpanID{byte(i + 1)})
		s.SetName("GET")
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(at(n)))
		s.SetEndTimestamp(s.StartTimestamp() + 1e6)
		s.SetKind(ptrace.SpanKindServer)
		if i > 0 {
			s.SetKind(ptrace.SpanKindClient)
			s.SetParentSpanID(pcommon.SpanID{1})
		}
		for pair := range strings.SplitSeq(attrMethod+"=GET "+attrs, " ") {
			switch key, value, _ := strings.Cut(pair, "="); key {
			case "error":
				s.Status().SetCode(ptrace.StatusCodeError)
				s.Status().SetMessage(value)
			case "status":
				status, _ := strconv.Atoi(value)
				s.Attributes().PutInt(attrStatus, int64(status))
			case "id":
				s.Attributes().PutEmptySlice(attrRequestID).AppendEmpty().SetStr(value)
			case "slow":
				s.Attributes().PutBool("binnacle.slow", true)
				s.SetEndTimestamp(s.StartTimestamp() + 2e9)
			default:
				s.Attributes().PutStr(key, value)
			}
		}
	}
}

// openStore returns a store with a few failures, which lie behind more successful requests than
// a search reads.
func openStore(t *testing.T) jaegerapi.Store {
	const users, toUsers, toBank = "http.route=/users/{id} url.path=/users/7 ", "server.address=users server.port=81 ", "server.address=bank server.port=81 "
	td := ptrace.NewTraces()
	addRequest(td, 1, "edge/a", users+"status=401 binnacle.reason=unknown_key binnacle.error=kid client.address=2001:db8::1 id=<a&b>")
	addRequest(td, 2, "edge/b", "http.route=/pay status=500 error binnacle.reason=tls binnacle.backend=bank:81", toBank+"error")
	addRequest(td, 3, "edge/a", "http.route=/home status=200 binnacle.reason=incomplete binnacle.backend=bank:81", toUsers+"status=200", toBank+"error")
	addRequest(td, 4, "legacy/old", users+"status=500 error", toUsers+"error=lookup error.type=name_resolution_error")
	addRequest(td, 5, "stock", "http.route=/users/:id url.full=/users/8 status=429")
	addRequest(td, 6, "backend", users+"status=500 error")
	addRequest(td, 7, "edge/b", "http.route=/pay status=200 slow binnacle.revision=0", toBank+"status=200")
	addRequest(td, 8, "edge/b", "http.route=/pay status=499 binnacle.reason=client_gave_up", toBank+"error.type=canceled")
	for n := 100; n < 100+maxPages*laterPage; n++ {
		addRequest(td, n, "edge/a", "http.route=/ok status=200")
	}
	return storeOf(t, td)
}

func storeOf(t *testing.T, td ptrace.Traces) jaegerapi.Store {
	store, err := traces.Open(traces.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	w, err := wire.TracesFromPdata(td)
	if err == nil {
		_, _, err = store.WriteTraces(t.Context(), binnacle.Origin{}, w)
	}
	if err != nil {
		t.Fatal(err)
	}
	return store.Reader()
}

func numbers(list api.RequestList) (ns []int) {
	for _, r := range list.Items {
		n, _ := strconv.ParseInt(r.TraceID, 16, 64)
		ns = append(ns, int(n))
	}
	return ns
}

func TestFind(t *testing.T) {
	store := openStore(t)
	for _, c := range []struct {
		q    api.RequestQuery
		want []int
	}{
		{api.RequestQuery{Limit: 2}, []int{2599, 2598}},
		{api.RequestQuery{Since: at(4), Until: at(7)}, []int{7, 5, 4}},
		{api.RequestQuery{Until: at(6), Limit: 1}, []int{5}},
		{api.RequestQuery{Failed: true}, []int{8, 5, 4, 3, 2, 1}},
		{api.RequestQuery{Failed: true, Limit: 2}, []int{8, 5}},
		{api.RequestQuery{Failed: true, Status: "2xx"}, []int{3}},
		{api.RequestQuery{Status: "4XX"}, []int{8, 5, 1}},
		{api.RequestQuery{Status: "500"}, []int{4, 2}},
		{api.RequestQuery{Reason: "unknown_key"}, []int{1}},
		{api.RequestQuery{Reason: "dns"}, []int{4}},
		{api.RequestQuery{Reason: "rate_limit"}, []int{5}},
		{api.RequestQuery{Filters: "reason=unknown_key&reason=dns"}, []int{4, 1}},
		{api.RequestQuery{Filters: "status=4xx&status=5xx&not_status=499"}, []int{5, 4, 2, 1}},
		{api.RequestQuery{Filters: "node=b&node=old&not_revision=0"}, []int{8, 4, 2}},
		{api.RequestQuery{Filters: "route=GET+/home&route=POST+/pay"}, []int{3}},
		{api.RequestQuery{Filters: "route_prefix=/users/&route=/home&not_group=legacy", Failed: true}, []int{5, 3, 1}},
		{api.RequestQuery{Filters: "backend=bank:81&not_backend=users:81"}, []int{8, 7, 2}},
		{api.RequestQuery{Slow: true}, []int{7}},
		{api.RequestQuery{Kind: "failed"}, []int{4, 3, 2}},
		{api.RequestQuery{Kind: "rejected"}, []int{5, 1}},
		{api.RequestQuery{Kind: "served", Route: "/pay"}, []int{7}},
		{api.RequestQuery{Revision: "0"}, []int{7}},
		{api.RequestQuery{MinDuration: time.Second}, []int{7}},
		{api.RequestQuery{MinDuration: time.Second, Backend: "bank:81"}, []int{7}},
		{api.RequestQuery{MaxDuration: time.Second, Backend: "bank:81"}, []int{8, 3, 2}},
		{api.RequestQuery{Route: "/users/{id}", Method: "get"}, []int{5, 4, 1}},
		{api.RequestQuery{Path: "/users/8?x=1"}, []int{5}},
		{api.RequestQuery{Client: "2001:DB8:0::1"}, []int{1}},
		{api.RequestQuery{RequestID: "<a&b>"}, []int{1}},
		{api.RequestQuery{TraceID: "2"}, []int{2}},
		{api.RequestQuery{TraceID: fmt.Sprintf("00-%032x-00000000000000aB-01", 3)}, []int{3}},
		{api.RequestQuery{Node: "b"}, []int{8, 7, 2}},
		{api.RequestQuery{Group: "legacy"}, []int{4}},
		{api.RequestQuery{Backend: "bank:81"}, []int{8, 7, 3, 2}},
		{api.RequestQuery{Backend: "bank:81", Failed: true}, []int{8, 3, 2}},
		{api.RequestQuery{Backend: "users:81", Failed: true}, []int{4}},
	} {
		if list, err := Find(t.Context(), store, c.q); err != nil || !slices.Equal(numbers(list), c.want) || list.Warnings != nil {
			t.Errorf("%+v: got %v, %q, %v; want %v", c.q, numbers(list), list.Warnings, err, c.want)
		}
	}

	list, err := Find(t.Context(), store, api.RequestQuery{TraceID: "4"})
	want := api.KeptRequest{
		Time: at(4).UTC(), TraceID: fmt.Sprintf("%032x", 4), SpanID: "0100000000000000", Duration: 0.001, Method: "GET", Path: "/users/7", Route: "/users/{id}",
		Status: 500, Group: "legacy", Node: "old", Kind: "failed", Result: "failed", Reason: "dns", ReasonText: "DNS lookup failed", Derived: true, Error: "lookup", Backend: "users:81",
	}
	if err != nil || !slices.Equal(list.Items, []api.KeptRequest{want}) {
		t.Errorf("got %+v, %v; want %+v", list.Items, err, want)
	}

	if list, err := Find(t.Context(), store, api.RequestQuery{TraceID: "ffff"}); err != nil || !slices.Equal(list.Warnings, []string{jaegerapi.NotKept}) {
		t.Errorf("a missing trace: got %+v, %v; want the explanation of sampling", list, err)
	}

	ctx := grouptraces.WithGroups(t.Context(), []binnacle.Group{"legacy"})
	for _, q := range []api.RequestQuery{{Failed: true}, {TraceID: "4"}, {TraceID: "2"}, {Group: "edge"}} {
		list, err := Find(ctx, grouptraces.Store{All: store}, q)
		if sees := q.Failed || q.TraceID == "4"; err != nil || sees != slices.Equal(numbers(list), []int{4}) || !sees && len(list.Items) > 0 {
			t.Errorf("as the operator of one group, %+v: got %v, %v", q, numbers(list), err)
		}
	}
}

func TestFindByResult(t *testing.T) {
	const orders, toOrders = "http.route=/orders ", "server.address=orders server.port=81 "
	const blamed = " binnacle.reason=backend_status binnacle.backend=orders:81"
	td := ptrace.NewTraces()
	addRequest(td, 1, "edge/a", orders+"status=500 error"+blamed, toOrders+"status=404 error")
	addRequest(td, 2, "edge/a", orders+"status=502 error"+blamed, toOrders+"status=502 error")
	addRequest(td, 3, "edge/a", orders+"status=204"+blamed, toOrders+"status=204")
	addRequest(td, 4, "edge/a", orders+"status=503 error binnacle.reason=rate_limit")
	addRequest(td, 5, "edge/a", orders+"status=401 binnacle.reason=keys_unavailable")
	addRequest(td, 6, "edge/a", orders+"status=200", toOrders+"status=200")
	addRequest(td, 7, "stock", orders+"status=409")
	addRequest(td, 8, "edge/a", orders+"status=404"+blamed, toOrders+"status=404 error")
	// More client errors follow than a search reads.
	const later = 100
	for n := later; n < later+maxPages*laterPage; n++ {
		addRequest(td, n, "edge/a", orders+"status=404"+blamed)
	}
	store := storeOf(t, td)
	f := func(q api.RequestQuery, want ...int) {
		t.Helper()
		list, err := Find(t.Context(), store, q)
		if err != nil || !slices.Equal(numbers(list), want) {
			t.Errorf("%+v: got %v, %v; want %v", q, numbers(list), err, want)
		}
	}
	until := at(later - 1)
	f(api.RequestQuery{Result: "failed"}, 5, 3, 2, 1)
	f(api.RequestQuery{Result: "failed", Backend: "orders:81"}, 2, 1)
	f(api.RequestQuery{Until: until, Result: "client_error"}, 8, 7)
	f(api.RequestQuery{Until: until, Result: "client_error,rejected"}, 8, 7, 4)
	f(api.RequestQuery{Until: until, Result: "failed", Status: "4xx"}, 5)
	f(api.RequestQuery{Until: until, Result: "served"}, 6)
	f(api.RequestQuery{Until: until, Kind: "failed", Reason: "backend_status"}, 8, 3, 2, 1)
	f(api.RequestQuery{Until: until, CallResult: "client_error", Backend: "orders:81"}, 8, 1)
	f(api.RequestQuery{Until: until, CallResult: "failed", Backend: "orders:81"}, 3, 2)
}

func TestSearchesDoNotGrowWithValues(t *testing.T) {
	var q api.RequestQuery
	for i := range 50 {
		q.Filters = q.Filters.With("node", fmt.Sprint("n", i)).With("route", fmt.Sprint("/{id}/", i)).With("status", fmt.Sprint(400+i)).With("backend", fmt.Sprint("b:", i))
		f, err := newFinder(nil, q, nil)
		if err != nil {
			t.Fatal(err)
		}
		if n := f.countSearches(f.branches()); n > maxSearches {
			t.Errorf("%d values of each filter: got %d searches; want at most %d", i+1, n, maxSearches)
		}
	}
}

func TestInvalidQueries(t *testing.T) {
	for _, q := range []api.RequestQuery{{Status: "4x"}, {Status: "600"}, {Reason: "token expired"}, {Client: "gw-1"}, {TraceID: "xyz"}, {Kind: "bad"}, {Result: "failed,bad"}, {CallResult: "4xx"}, {Revision: "new"}} {
		if _, err := Find(t.Context(), nil, q); !errors.Is(err, ErrQuery) {
			t.Errorf("%+v: got %v; want ErrQuery", q, err)
		}
	}
}

func TestDeclaredEnvironmentsHaveTheirOwnRequests(t *testing.T) {
	td := ptrace.NewTraces()
	for i, environment := range []string{"production", "staging", "test"} {
		addRequest(td, i+1, "proxy-"+environment, "http.status_code=502 error")
		td.ResourceSpans().At(i).Resource().Attributes().PutStr("deployment.environment.name", environment)
	}
	store := storeOf(t, td)
	declared := []api.Declaration{
		{Service: "shop", Group: "front"},
		{Service: "shop", Environment: "staging", Group: "front-staging", Position: api.PositionDerived},
		{Service: "shop", Environment: "test", Group: "front-test", Position: api.PositionDerived},
	}
	for group, want := range map[binnacle.Group][]int{"": {3, 2, 1}, "front": {1}, "front-staging": {2}} {
		list, err := Find(t.Context(), store, api.RequestQuery{Group: group, Status: "502"}, declared...)
		if err != nil || !slices.Equal(numbers(list), want) {
			t.Errorf("group %q: got %v, %v; want %v", group, numbers(list), err, want)
		}
	}
}

// Kong and Envoy use the names from before the HTTP conventions became stable.
func TestOlderNamesAreFound(t *testing.T) {
	td := ptrace.NewTraces()
	addRequest(td, 1, "kong", "http.method=POST http.url=http://shop.test/orders?a=1 http.status_code=502 error http.client_ip=10.0.0.7")
	addRequest(td, 2, "envoy", "http.method=GET http.url=http://shop.test/cart http.status_code=429 guid:x-request-id=abc")
	addRequest(td, 3, "envoy", "http.method=POST http.url=http://shop.test/Ledger/Get http.status_code=200 grpc.status_code=4 error")
	addRequest(td, 4, "apisix", "http.method=GET http.target=/home?a=1 http.status_code=200")
	for _, s := range spansOf(td) {
		s.Attributes().Remove(attrMethod)
	}
	store := storeOf(t, td)
	for _, c := range []struct {
		q    api.RequestQuery
		want []int
	}{
		{api.RequestQuery{Failed: true}, []int{3, 2, 1}},
		{api.RequestQuery{Group: "front", Method: "POST", Status: "502"}, []int{1}},
		{api.RequestQuery{Status: "4xx"}, []int{2}},
		{api.RequestQuery{Reason: "rate_limit"}, []int{2}},
		{api.RequestQuery{Reason: "backend_timeout"}, []int{3}},
		{api.RequestQuery{Path: "/orders"}, []int{1}},
		{api.RequestQuery{Path: "/home", Method: "GET"}, []int{4}},
		{api.RequestQuery{Client: "10.0.0.7"}, []int{1}},
		{api.RequestQuery{RequestID: "abc"}, []int{2}},
	} {
		list, err := Find(t.Context(), store, c.q, api.Declaration{Service: "shop", Group: "front"})
		if err != nil || !slices.Equal(numbers(list), c.want) {
			t.Errorf("%+v: got %v, %v; want %v", c.q, numbers(list), err, c.want)
		}
	}
}
