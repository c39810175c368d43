package forward

import (
	"bytes"
	"context"
	"math"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

func forwardLogs(t *testing.T, f *Forwarder, bodies ...string) {
	t.Helper()
	for _, body := range bodies {
		ld := plog.NewLogs()
		ld.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords().AppendEmpty().Body().SetStr(body)
		b, _ := new(plog.ProtoMarshaler).MarshalLogs(ld)
		var l wire.Logs
		if _, err := l.Decode(b, wire.Limits{Elements: math.MaxInt}); err != nil {
			t.Fatal(err)
		}
		if err := f.Logs()(&l); err != nil {
			t.Fatal(err)
		}
	}
}

// TestForwardLogs: logs wait through an outage and a restart, and a record that breaks the
// engine is the only one lost.
func TestForwardLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, set := newEngine(), metrics.NewSet()
		o := Options{LogsTo: Target{URL: "http://engine/otlp"}, Dir: t.TempDir(), Metrics: set}
		e.gone = context.DeadlineExceeded
		f, stop := start(t, o, e.wire)
		forwardLogs(t, f, "a", "poison", "b")
		testkit.Step(time.Second)
		if queued := f.LogsStatus().Items; queued != 3 {
			t.Errorf("%d records are queued; want 3", queued)
		}
		stop()

		e.gone = nil
		_, stop = start(t, o, e.wire)
		defer stop()
		testkit.Step(time.Hour)
		got := slices.DeleteFunc(e.got(), func(name string) bool { return name == probeName })
		if !slices.Equal(got, []string{"a", "b"}) || items(set, logsSignal, "sent") != 2 || items(set, logsSignal, "refused") != 1 {
			var counters bytes.Buffer
			set.WritePrometheus(&counters)
			t.Errorf("the engine got %q; want a and b, and one record counted as refused\n%s", got, &counters)
		}
	})
}

// TestLogsNeedADestination also keeps an upgrade from shrinking the queues that exist.
func TestLogsNeedADestination(t *testing.T) {
	for signals, wantQueues := range map[string]int64{"": 2, "metrics,traces,logs": 3} {
		dir := t.TempDir()
		f, err := Open(Options{URL: "http://engine", Signals: signals, Dir: dir, MaxBytes: 60 << 20})
		if err != nil {
			t.Fatal(err)
		}
		_, err = os.Stat(dir + "/logs")
		if on := wantQueues == 3; (f.Logs() != nil) != on || (err == nil) != on || f.share != 60<<20/wantQueues {
			t.Errorf("signals %q: got a share of %d bytes and %v; want %d queues", signals, f.share, err, wantQueues)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
}
