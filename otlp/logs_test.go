package otlp

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// addLogs adds a resource with one record that uses every field.
func addLogs(ld plog.Logs, body string, resource ...string) plog.LogRecord {
	rl := ld.ResourceLogs().AppendEmpty()
	setAttrs(rl.Resource().Attributes(), resource...)
	sl := rl.ScopeLogs().AppendEmpty()
	sl.Scope().SetName("test")
	r := sl.LogRecords().AppendEmpty()
	r.SetTimestamp(pcommon.NewTimestampFromTime(base))
	r.SetObservedTimestamp(r.Timestamp())
	r.SetSeverityNumber(plog.SeverityNumberWarn)
	r.SetSeverityText("WARN")
	r.SetEventName("event")
	r.SetFlags(1)
	r.SetTraceID(pcommon.TraceID{1})
	r.SetSpanID(pcommon.SpanID{2})
	r.Attributes().PutInt("n", 1)
	r.Body().SetStr(body)
	return r
}

func encodeLogs(t testing.TB, ld plog.Logs) []byte {
	b, err := plogotlp.NewExportRequestFromLogs(ld).MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// postLogs returns the response to a request, and what the destination got.
func postLogs(t *testing.T, o Options, identify Identify, body []byte) (*httptest.ResponseRecorder, plog.Logs) {
	got := plogotlp.NewExportRequest()
	o.Logs = func(l *wire.Logs) error {
		if err := got.UnmarshalProto(l.AppendRequest(nil)); err != nil || got.Logs().LogRecordCount() != l.Records() {
			t.Errorf("%d records are passed on as %d: %v", l.Records(), got.Logs().LogRecordCount(), err)
		}
		return nil
	}
	req := httptest.NewRequest(http.MethodPost, "/v1/logs", bytes.NewReader(body))
	req.Header.Set("Content-Type", mediaProto)
	w, r := httptest.NewRecorder(), newBareRig(t, o)
	r.HTTPHandler(identify).ServeHTTP(w, req)
	if r.counter("binnacle_otlp_panics_total") > 0 {
		t.Error("the receiver panicked")
	}
	return w, got.Logs()
}

func TestLogsOfANodeCarryItsIdentity(t *testing.T) {
	sent, want := plog.NewLogs(), plog.NewLogs()
	addLogs(sent, "hello", attrServiceInstance, "w1").Attributes().PutStr("binnacle.reason", "dns")
	addLogs(want, "hello", attrServiceInstance, "node-1", binnacle.AttrProcess, "w1", binnacle.AttrCluster, "c1", binnacle.AttrGroup, "edge").
		Attributes().PutStr("binnacle.reason", "dns")
	w, got := postLogs(t, Options{}, nodeOne, encodeLogs(t, sent))
	if w.Code != http.StatusOK || !bytes.Equal(encodeLogs(t, got), encodeLogs(t, want)) {
		t.Errorf("got %d and %q; want %q", w.Code, encodeLogs(t, got), encodeLogs(t, want))
	}
}

func TestLogsAreTrimmed(t *testing.T) {
	sent := plog.NewLogs()
	setAttrs(addLogs(sent, "kept").Attributes(), "a", "1", "b", "2", "c", "3")
	sent.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().AppendEmpty().Attributes().PutStr("binnacle.group", "edge")
	addLogs(sent, "poses as a node", attrServiceInstance, "node-1")
	addLogs(sent, "too deep").Body().SetEmptyMap().PutEmptyMap("a").PutEmptyMap("b")
	o := Options{MaxAttributes: 2, MaxDepth: 2, IsNode: func(id binnacle.NodeID) bool { return id == "node-1" }}
	w, got := postLogs(t, o, anyone, encodeLogs(t, sent))
	resp := plogotlp.NewExportResponse()
	if err := resp.UnmarshalProto(w.Body.Bytes()); err != nil || resp.PartialSuccess().RejectedLogRecords() != 3 || got.LogRecordCount() != 1 {
		t.Fatalf("got %q, %v and %d records; want 3 rejected and 1 kept", w.Body, err, got.LogRecordCount())
	}
	if r := got.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().At(0); r.Body().Str() != "kept" || r.Attributes().Len() != 2 || r.DroppedAttributesCount() != 2 {
		t.Errorf("kept %q with %v and %d dropped attributes; want 2 of each", r.Body().Str(), r.Attributes().AsRaw(), r.DroppedAttributesCount())
	}
}

func TestLogsAreRefused(t *testing.T) {
	sent := plog.NewLogs()
	addLogs(sent, strings.Repeat("x", 100))
	body := encodeLogs(t, sent)
	nobody := func(context.Context, Sender) (binnacle.Origin, error) { return binnacle.Origin{}, ErrUnauthenticated }
	f := func(o Options, identify Identify, body []byte, want int) {
		t.Helper()
		if w, got := postLogs(t, o, identify, body); w.Code != want || got.LogRecordCount() > 0 {
			t.Errorf("got %d %q and %d records; want %d and none", w.Code, w.Body, got.LogRecordCount(), want)
		}
	}
	f(Options{}, nobody, body, http.StatusUnauthorized)
	f(Options{MaxBytes: 100}, anyone, body, http.StatusRequestEntityTooLarge)
	f(Options{MaxElements: 2}, anyone, body, http.StatusRequestEntityTooLarge)
	f(Options{}, anyone, body[:len(body)-1], http.StatusBadRequest)
}

// FuzzLogs wants pdata to read whatever is passed on, with the same number of records.
func FuzzLogs(f *testing.F) {
	sent := plog.NewLogs()
	addLogs(sent, "a", "k", "v").Attributes().PutStr("binnacle.group", "edge")
	addLogs(sent, "b").Body().SetEmptySlice().AppendEmpty().SetEmptyMap().PutBool("c", true)
	f.Add(encodeLogs(f, sent))
	f.Add(protowire.AppendVarint(protowire.AppendTag(encodeLogs(f, sent), 99, protowire.VarintType), 1))
	f.Add([]byte{1<<3 | 2, 7, 2<<3 | 2, 5, 2<<3 | 2, 3, 9<<3 | 2, 1, 0}) // a short trace id
	f.Fuzz(func(t *testing.T, body []byte) { postLogs(t, Options{MaxAttributes: 2, MaxDepth: 2}, anyone, body) })
}
