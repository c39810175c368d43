package traces

import (
	"encoding/binary"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// storeWithRepeatedTrace has a trace of a request a second, each with one call. Those of every 100th fail.
// Blocks begin between a call and its request. Trace 2 is an ordinary one, and the oldest.
func storeWithRepeatedTrace(t *testing.T, requests int) *Store {
	const perBlock = 100

	now := base
	s := openStore(t, vfs.NewMem(), &now, func(o *Options) { o.ReadBytes = 1 << 20 })
	write(t, s, makeTraces(spec{service: "gateway", name: "request", trace: 2, id: 1, kind: ptrace.SpanKindServer}))
	idOf := func(n int) pcommon.SpanID { return pcommon.SpanID(binary.BigEndian.AppendUint64(nil, uint64(n))) }
	for i := 1; i <= requests; i++ {
		add := func(sp spec, id, parent int) {
			sp.service, sp.trace, sp.at = "gateway", 1, time.Duration(i)*time.Second
			td := makeTraces(sp)
			span := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
			span.SetSpanID(idOf(id))
			span.SetParentSpanID(idOf(parent))
			write(t, s, td)
		}
		add(spec{name: "call", kind: ptrace.SpanKindClient, err: i%perBlock == 0}, 2*i+1, 2*i)
		if i%perBlock == 0 {
			flush(t, s)
		}
		add(spec{name: "request", kind: ptrace.SpanKindServer}, 2*i, 1)
	}
	return s
}

// secondsOf returns when the spans of a name began, the newest first.
func secondsOf(td ptrace.Traces, name string) (seconds []int) {
	for _, rs := range td.ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				if s.Name() == name {
					seconds = append(seconds, int(s.StartTimestamp().AsTime().Sub(base).Seconds()))
				}
			}
		}
	}
	slices.Reverse(seconds)
	return seconds
}

func TestASearchReadsTheMatchingRequestsOfAHugeTrace(t *testing.T) {
	var newest []int
	for _, requests := range []int{500, 2000} {
		store := storeWithRepeatedTrace(t, requests).Reader()
		all, err := store.Find(t.Context(), Query{Operation: "request"})
		if err != nil || len(all.Traces) != 2 || len(all.Warnings) != 1 {
			t.Fatalf("got %+v, %v; want both traces, and a warning", all, err)
		}
		got := secondsOf(all.Traces[0], "request")
		if got[0] != requests || !slices.Equal(got, secondsOf(all.Traces[0], "call")) || newest != nil && len(got) != len(newest) {
			t.Errorf("got the requests %v; want the newest, each with its call, and as many as of a smaller trace", got)
		}
		newest = got
		if want := base.Add(time.Duration(requests-len(got)) * time.Second); !all.StoppedAt.Equal(want) {
			t.Errorf("it has stopped at %v; want %v", all.StoppedAt, want)
		}

		failed, err := store.Find(t.Context(), Query{Tags: map[string]string{"error": "true"}, End: base.Add(350 * time.Second)})
		if err != nil || len(failed.Traces) != 1 || !failed.StoppedAt.IsZero() {
			t.Fatalf("got %+v, %v; want one trace, and no stop", failed, err)
		}
		if got, want := secondsOf(failed.Traces[0], "request"), []int{300, 200, 100}; !slices.Equal(got, want) {
			t.Errorf("got the requests %v; want %v, whose calls have failed", got, want)
		}
	}
}

func TestAHugeTraceSaysThatItIsReadInPart(t *testing.T) {
	server := httptest.NewServer(storeWithRepeatedTrace(t, 1000).Handler())
	defer server.Close()
	for _, api := range []string{"/api/traces/", "/api/v3/traces/"} {
		for id, isHuge := range map[byte]bool{1: true, 2: false} {
			status, body := fetch(t, server.URL+api+traceID(id).String())
			if warns := strings.Contains(string(body), "too large to be read whole"); status != http.StatusOK || warns != isHuge || len(body) > 256<<10 {
				t.Errorf("%s%d: got %d with %d bytes, and a warning: %v", api, id, status, len(body), warns)
			}
		}
	}
}
