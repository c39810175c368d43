package jaegerapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The calls that clients make are tested in package traces, over its store.

var base = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

// addSpan adds a span of its own service to td, that starts at after base.
func addSpan(td ptrace.Traces, service string, id, parent byte, at, took time.Duration) {
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	sp := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	sp.SetTraceID(pcommon.TraceID{15: 1})
	sp.SetSpanID(pcommon.SpanID{7: id})
	sp.SetParentSpanID(pcommon.SpanID{7: parent})
	sp.SetStartTimestamp(pcommon.NewTimestampFromTime(base.Add(at)))
	sp.SetEndTimestamp(pcommon.NewTimestampFromTime(base.Add(at + took)))
}

// TestOrphansAreMarked: a parent that is not there is said, since its process may not
// be instrumented or its batch be on its way.
func TestOrphansAreMarked(t *testing.T) {
	td := ptrace.NewTraces()
	addSpan(td, "a", 2, 1, 0, 0)
	if jt := toTrace(td); len(jt.Spans[0].Warnings) != 1 {
		t.Errorf("warnings: got %v; want one of the parent", jt.Spans[0].Warnings)
	}
}

func TestSummarizeTrace(t *testing.T) {
	// A fragment has orphans and no root; a clock may go backwards.
	td := ptrace.NewTraces()
	addSpan(td, "a", 2, 9, time.Second, -time.Minute)
	addSpan(td, "a", 3, 2, 2*time.Second, 0)
	frag := summarizeTrace(td)
	if frag.Orphans != 1 || frag.RootServiceName != "" || frag.MinStart != fmt.Sprint(base.Add(time.Second).UnixNano()) || frag.MaxEnd != fmt.Sprint(base.Add(2*time.Second).UnixNano()) {
		t.Errorf("fragment: %+v", frag)
	}
	td = ptrace.NewTraces()
	addSpan(td, "late", 1, 0, time.Second, 0)
	addSpan(td, "early", 2, 0, 0, 0)
	if roots := summarizeTrace(td); roots.RootServiceName != "early" {
		t.Errorf("two roots: got %s; want the earliest", roots.RootServiceName)
	}
}

func TestParseHint(t *testing.T) {
	none, hour := time.Time{}, base.Add(time.Hour)
	for _, tc := range []struct {
		text       string
		start, end time.Time
		err        string
	}{
		{"", none, none, ""},
		{fmt.Sprintf("start=%d&end=%d", base.UnixMicro(), hour.UnixMicro()), base, hour, ""},
		{fmt.Sprintf("start=%d&end=%d", base.UnixMilli(), hour.UnixMilli()), base, hour, ""},
		{fmt.Sprintf("start=%d", base.UnixMicro()), base, none, ""},
		{fmt.Sprintf("end=%d", hour.UnixMilli()), none, hour, ""},
		{"start=now", none, none, "start"},
		{"end=-5", none, none, "end"},
		{fmt.Sprintf("start=%d&end=%d", hour.UnixMicro(), base.UnixMicro()), none, none, "before start"},
	} {
		v, err := url.ParseQuery(tc.text)
		if err != nil {
			t.Fatal(err)
		}
		start, end, err := parseHint(v)
		if tc.err == "" && (err != nil || !start.Equal(tc.start) || !end.Equal(tc.end)) || tc.err != "" && (err == nil || !strings.Contains(err.Error(), tc.err)) {
			t.Errorf("%q: got %v, %v, %v; want %v, %v, %q", tc.text, start, end, err, tc.start, tc.end, tc.err)
		}
	}
}

// TestQueryPlaces: calls beyond those worked on and waiting are refused as
// retryable, and counted; what waited is answered.
func TestQueryPlaces(t *testing.T) {
	a := newAPI(Options{Queries: 1})
	hold, held := make(chan struct{}), make(chan struct{}, 2)
	h := a.adapt(failure, func(*http.Request) (any, error) {
		held <- struct{}{}
		<-hold
		return []string{}, nil
	})
	answers := make(chan int, 2)
	ask := func() *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		h(w, httptest.NewRequest(http.MethodGet, "/api/services", nil))
		return w
	}
	for range 2 {
		go func() { answers <- ask().Code }()
	}
	testkit.Receive(t, held)
	testkit.WaitFor(t, "the second call to queue", func() bool { return len(a.slots.all) >= 2 })
	if w := ask(); w.Code != http.StatusServiceUnavailable || w.Header().Get("Retry-After") == "" {
		t.Errorf("a third call: %d; want 503 with Retry-After", w.Code)
	}
	if n := a.refused.Get(); n != 1 {
		t.Errorf("refused: counted %d; want 1", n)
	}
	close(hold)
	for range 2 {
		if code := testkit.Receive(t, answers); code != http.StatusOK {
			t.Errorf("a call that had or got a place: %d; want 200", code)
		}
	}
	if len(a.slots.all) != 0 || len(a.slots.running) != 0 {
		t.Errorf("%d places are still taken", len(a.slots.all))
	}
}

func FuzzParseQuery(f *testing.F) {
	f.Add("service=a&tags=%7B%22a%22%3A1%7D&lookback=2d&minDuration=1s&limit=20&start=1&end=2&tag=a:b")
	f.Fuzz(func(t *testing.T, raw string) {
		v, err := url.ParseQuery(raw)
		if err != nil {
			return
		}
		if q, err := parseQuery(v, base); err == nil && (len(q.Tags) > maxTags || q.Limit < 0) {
			t.Errorf("%q: %+v", raw, q)
		}
	})
}

func FuzzParseQueryV3(f *testing.F) {
	f.Add("query.startTimeMin=2026-11-01T12:00:00Z&query.startTimeMax=2026-11-01T13:00:00Z&query.attributes=%7B%22a%22%3A%22b%22%7D&query.duration_min=1s&query.num_traces=5")
	f.Add("startTime=2026-11-01T12:00:00Z&end_time=2026-11-01T12:00:00.5%2B02:00")
	f.Fuzz(func(t *testing.T, raw string) {
		v, err := url.ParseQuery(raw)
		if err != nil {
			return
		}
		p := paramsV3{v}
		if q, err := p.query(); err == nil {
			if q.Start.After(q.End) || q.MaxDuration > 0 && q.MinDuration > q.MaxDuration || len(q.Tags) > maxTags {
				t.Errorf("%q: %+v", raw, q)
			}
		}
		if start, end, err := p.hint(); err == nil && !start.IsZero() && !end.IsZero() && end.Before(start) {
			t.Errorf("%q: %v to %v", raw, start, end)
		}
	})
}
