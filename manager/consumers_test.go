package manager

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// callAs stores the count and the span of one request of a consumer to the group edge.
func callAs(t *testing.T, m *Manager, name string, trace byte) {
	t.Helper()
	at, orders := time.Now().Add(-time.Minute), &usage.Endpoint{Method: "GET", Route: "/orders", Objective: usage.Objective{Target: 99, Window: usage.MaxWindow}}
	for status, c := range map[int]*usage.Counter{200: usage.NewCounter(), usage.Failed: usage.NewObjectiveCounter()} {
		c.Add(usage.Request{Consumer: name, Endpoint: orders, Status: status, End: at})
		if err := m.replication.WriteUsage(t.Context(), binnacle.Origin{Node: "gw-1", Group: "edge"}, c.Take()[0]); err != nil {
			t.Fatal(err)
		}
	}
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", binnacle.ServiceGateway)
	rs.Resource().Attributes().PutStr(binnacle.AttrGroup, "edge")
	span := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetKind(ptrace.SpanKindServer)
	span.Attributes().PutStr("url.path", "/orders")
	span.Attributes().PutStr(usage.Attribute, name)
	span.SetTraceID([16]byte{15: trace})
	span.SetSpanID([8]byte{trace})
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(at))
	span.SetEndTimestamp(span.StartTimestamp())
	spans, err := wire.TracesFromPdata(td)
	if err != nil {
		t.Fatal(err)
	}
	if rejected, why, err := m.traces.WriteTraces(t.Context(), binnacle.Origin{}, spans); rejected > 0 || err != nil {
		t.Fatal(why, err)
	}
}

func TestWhoSeesAConsumer(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	callAs(t, m, "globex", 1)
	counts := []string{"/v1/consumers", "/v1/traffic?by=consumer,status", "/v1/consumers/export", "/v1/consumers/export?format=csv&by=consumer,endpoint", "/v1/objectives/budget?group=edge&name=GET+/orders"}
	spans := []string{"/v1/requests", "/v1/requests?trace_id=1", "/jaeger/api/traces", "/jaeger/api/traces/1", "/jaeger/api/v3/traces/1", "/api/traces"}
	searches := []string{"/v1/requests?consumer=globex", "/jaeger/api/traces?tag=binnacle.consumer:globex"}
	counts = append(counts, "/v1/traffic?consumer=Globex", "/v1/traffic/differences?not_consumer=globx", "/v1/traffic?by=consumer&top=1&step=1m")
	searches = append(searches, "/v1/requests?not_consumer=acme")
	want := func(paths []string, text string, shown bool, rights ...string) {
		t.Helper()
		token := newAPIToken(t, m, "viewer", rights...)
		for _, path := range paths {
			if got := bodyOf(m.handler, http.MethodGet, path, token.Secret, ""); strings.Contains(got, text) != shown {
				t.Errorf("%s with %v: got %s; want %s shown: %v", path, rights, got, text, shown)
			}
		}
	}
	for rights, sees := range map[string]struct{ counts, spans, searches bool }{
		"":                           {},
		"traces:read":                {},
		"operator@shop":              {},
		"operator@shop traces:read":  {},
		"consumers:read":             {true, false, false},
		"consumers:read traces:read": {true, true, true},
		"operator@edge":              {true, true, true},
		"operator@edge traces:read":  {true, false, true},
	} {
		want(counts, "globex", sees.counts, strings.Fields(rights)...)
		want(spans, "globex", sees.spans, strings.Fields(rights)...)
		want(searches, "/orders", sees.searches, strings.Fields(rights)...)
	}

	want([]string{"/v1/traffic?not_consumer=acme", "/v1/requests?not_consumer=acme"}, "403", true, "traces:read")
	want([]string{"/v1/traffic?by=consumer&group=edge&group=shop"}, "403", true, "operator@edge")
	want([]string{"/v1/traffic?not_consumer=acme", "/v1/requests?group=edge"}, "groups that you operate", true, "operator@shop")
	want([]string{"/v1/consumers?group=egde"}, api.NoticeUnknownValue, true, "consumers:read")
	want([]string{"/v1/consumers?route=GET+/orders", "/v1/consumers/export?route=GET+/orders"}, "globex", true, "consumers:read")
	want([]string{"/v1/requests?consumer=Globex"}, "globex", false, "operator@shop")

	if got := bodyOf(m.handler, http.MethodPost, "/v1/consumers/erase", newAPIToken(t, m, "admin").Secret, `{"consumer": "globex"}`); got != "" {
		t.Fatal(got)
	}
	want(append(counts, spans...), "globex", false, "consumers:read", "traces:read")
	want(spans, "/orders", true, "traces:read")
	want(searches[:2], "/orders", false, "consumers:read", "traces:read")
}

func TestTopConsumers(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	for i, name := range []string{"acme", "acme", "globex", "initech", "noisy", "noisy", "noisy"} {
		callAs(t, m, name, byte(i+1))
	}
	var list api.TrafficList
	body := bodyOf(m.handler, http.MethodGet, "/v1/traffic?by=consumer&not_consumer=noisy&top=1&step=10s", newAPIToken(t, m, "operator").Secret, "")
	if err := json.Unmarshal([]byte(body), &list); err != nil {
		t.Fatal(err)
	}
	got := map[string]uint64{}
	for _, row := range list.Rows {
		got[fmt.Sprint(row.Consumer, " rest=", row.Rest, " timed=", row.Latency != nil)] += row.Requests
	}
	want := map[string]uint64{"acme rest=false timed=true": 2, " rest=true timed=true": 2}
	if !maps.Equal(got, want) || list.RestKeys != 2 || len(list.Notices) > 0 {
		t.Errorf("got %+v; want %v, and two keys in the rest", list, want)
	}
}

func TestUsageIsRestoredWithoutTheErased(t *testing.T) {
	parallel(t)
	m, dataDir := startTest(t, nil), t.TempDir()
	callAs(t, m, "acme", 1)
	callAs(t, m, "globex", 2)
	b, err := m.backups.Now(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := m.consumers.Erase(t.Context(), m.store, "globex"); err != nil {
		t.Fatal(err)
	}
	if err := filepath.WalkDir(b.Path, func(path string, _ fs.DirEntry, err error) error {
		if text, _ := os.ReadFile(path); strings.Contains(string(text), "globex") {
			t.Errorf("the erased name is in %s", path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	snapshot, err := os.Open(filepath.Join(b.Path, "state.snapshot"))
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	if _, err := restore.Backup(t.Context(), snapshot, restore.Options{DataDir: dataDir, KeysDir: b.Path}); err != nil {
		t.Fatal(err)
	}
	restored := startTest(t, func(o *Options) { o.DataDir = dataDir })
	list, err := restored.consumers.List(t.Context(), api.ConsumerQuery{}, filter.Groups{})
	if err != nil || list.Total.Requests != 2 || len(list.Rows) != 2 || !list.Rows[0].Others || list.Rows[1].Consumer != "acme" {
		t.Errorf("got %+v, %v; want one request of the others, and one of acme", list, err)
	}
	traffic := restored.metrics.Traffic()
	if !traffic.Created().Equal(m.metrics.Traffic().Created()) {
		t.Error("the store of traffic is not restored")
	}
	if gaps := traffic.Gaps(time.Time{}, time.Now()); len(gaps) != 1 || b.Taken.Sub(gaps[0].Since) > time.Minute {
		t.Errorf("got the gaps %v; want one from the backup on", gaps)
	}
}

func TestADownloadedBackupHasTheUsage(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	callAs(t, m, "acme", 1)
	callAs(t, m, "globex", 2)
	server := httptest.NewServer(m.handler)
	defer server.Close()
	download := func(query string) []byte {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL+"/v1/backup?"+query, nil)
		req.Header.Set("Authorization", "Bearer "+newAPIToken(t, m, "admin").Secret)
		resp, err := server.Client().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		b, _ := io.ReadAll(resp.Body) // The restore notices an error.
		return b
	}
	backups := map[uint64][]byte{2: download("include_traffic=true&compressed=true"), 0: download("without_usage=true")}
	if err := m.consumers.Erase(t.Context(), m.store, "globex"); err != nil {
		t.Fatal(err)
	}
	for requests, b := range backups {
		o := restore.Options{DataDir: t.TempDir(), NewCluster: true}
		if _, err := restore.Backup(t.Context(), bytes.NewReader(b[:len(b)-1]), o); err == nil {
			t.Fatal("a truncated backup was restored")
		}
		_, err := restore.Backup(t.Context(), bytes.NewReader(b), o)
		if err := errors.Join(err, os.CopyFS(filepath.Join(o.DataDir, "revocations/consumers"), os.DirFS(filepath.Join(m.opts.DataDir, "revocations/consumers")))); err != nil {
			t.Fatal(err)
		}
		restored := startTest(t, func(to *Options) { to.DataDir = o.DataDir })
		if same := restored.metrics.Traffic().Created().Equal(m.metrics.Traffic().Created()); same != (requests > 0) {
			t.Errorf("the store of traffic is restored: %v; want %v", same, !same)
		}
		list, err := restored.consumers.List(t.Context(), api.ConsumerQuery{}, filter.Groups{})
		if err != nil || list.Total.Requests != requests || slices.Contains(restored.consumers.Names(), "globex") ||
			len(list.Gaps) != 1 || list.Gaps[0].Cause != api.GapRestored || list.IncompleteSince.Equal(list.Since) != (requests == 0) {
			t.Errorf("got %+v, %v; want %d requests, no erased name, and a gap for what the backup lacks", list, err, requests)
		}
	}
}
