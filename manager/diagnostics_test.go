package manager

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
)

// TestWhoSeesClients wants client addresses to be as private as traces.
func TestWhoSeesClients(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	node := newFleetOfPayments(t, m).node
	one := func(client string) api.Diagnostics {
		return api.Diagnostics{Busiest: api.ClientRanking{Total: 1, Items: []api.ClientCount{{Address: netip.MustParseAddr(client), Count: 1}}}}
	}
	m.diagnostics.Add(node, "payments", one("192.0.2.1"))
	m.diagnostics.Add("n-other", "shop", one("192.0.2.2"))
	f := func(rights []string, filter api.ClientFilter, want string) {
		t.Helper()
		c, err := api.NewClient("http://"+m.HTTPAddr(), newAPIToken(t, m, "viewer", rights...).Secret, nil)
		if err != nil {
			t.Fatal(err)
		}
		clients, err := c.Clients(t.Context(), filter)
		if got := fmt.Sprint(clients.Busiest.Items, err); !strings.Contains(got, want) {
			t.Errorf("%v asks for %+v: got %s; want %s", rights, filter, got, want)
		}
	}
	reader, shop := []string{access.RightTracesRead}, []string{access.RightToOperate("shop")}
	f(nil, api.ClientFilter{}, "needs the role operator or the right traces:read")
	f(reader, api.ClientFilter{}, "[{192.0.2.1 1 0 } {192.0.2.2 1 0 }]")
	f(reader, api.ClientFilter{Node: node}, "[{192.0.2.1 1 0 }]")
	f(reader, api.ClientFilter{Node: "n-none"}, "no managed node")
	f(shop, api.ClientFilter{}, "[{192.0.2.2 1 0 }]")
	f(shop, api.ClientFilter{Group: "payments"}, "may not see")
	f(shop, api.ClientFilter{Node: node}, "may not see")
	f(shop, api.ClientFilter{Node: node, Group: "shop"}, "[] <nil>")
}

func TestLogsAreForwarded(t *testing.T) {
	parallel(t)
	var requests atomic.Int64
	engine := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if r.URL.Path != "/v1/logs" {
			t.Errorf("the engine for logs got %s", r.URL.Path)
		}
		requests.Add(1)
	}))
	t.Cleanup(engine.Close)
	m := startTest(t, func(o *Options) { o.LogsWrite = engine.URL })
	ld := plog.NewLogs()
	ld.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty().Body().SetStr("hello")
	req := plogotlp.NewExportRequestFromLogs(ld)
	for _, w := range ways() {
		body, err := req.MarshalProto()
		if w.encoding == "json" {
			body, err = req.MarshalJSON()
		}
		if w.encoding == "grpc" {
			_, err = plogotlp.NewGRPCClient(dialOTLP(t, m)).Export(t.Context(), req, callOptions(w)...)
		} else {
			err = postOTLP(t, m, w, "logs", body, err, func([]byte) error { return nil })
		}
		if err != nil {
			t.Fatalf("%s: %v", w, err)
		}
	}
	sent := m.set.GetOrCreateCounter(`binnacle_forward_items_total{signal="logs",result="sent"}`)
	testkit.WaitFor(t, "all records to be delivered", func() bool { return sent.Get() == uint64(len(ways())) && requests.Load() > 0 })
}
