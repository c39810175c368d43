package relay

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

func TestFlushSendsTheSpool(t *testing.T) {
	s, dir := newSink(), t.TempDir()
	srv := httptest.NewServer(s)
	defer srv.Close()
	stopWith := func(status int, report string) (warned bool) {
		var log strings.Builder
		r := New(Options{
			Dir: dir, QueueBytes: MaxQueueBytes, SpoolBytes: MaxSpoolBytes, Node: func() binnacle.NodeID { return "n-1" },
			Manager: func() (http.RoundTripper, string) { return http.DefaultTransport, srv.URL },
			Metrics: metrics.NewSet(), Log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		r.spool.open(r.Log)
		s.answer(status)
		r.Put(usage.Path, usage.MediaType, []byte(report))
		if err := r.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		return strings.Contains(log.String(), "stay in the spool")
	}
	if !stopWith(http.StatusServiceUnavailable, "first") || stopWith(0, "second") {
		t.Error("want a warning at the first stop only")
	}
	if got := s.all(); len(got) != 2 || !strings.HasSuffix(got[0], "first") {
		t.Errorf("got %q; want both reports, in order", got)
	}
}
