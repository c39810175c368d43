package traces

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/spantest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var base = spantest.Base

// openStore opens a store in memory. Its clock stands at *now.
func openStore(t testing.TB, fs vfs.FS, now *time.Time, change ...func(*Options)) *Store {
	t.Helper()
	o := Options{Dir: "traces", fs: fs, MinFreeBytes: -1, now: func() time.Time { return *now }}
	if t, ok := t.(*testing.T); ok {
		o.Log = testkit.Log(t)
	}
	for _, f := range change {
		f(&o)
	}
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func newStore(t testing.TB) (*Store, *time.Time) {
	now := base
	return openStore(t, vfs.NewMem(), &now), &now
}

func write(t testing.TB, s *Store, td ptrace.Traces) {
	t.Helper()
	rejected, message, err := writeTo(t.Context(), s, td)
	if err != nil || rejected != 0 || message != "" {
		t.Fatalf("WriteTraces: got %d, %q, %v; want all kept", rejected, message, err)
	}
}

func writeTo(ctx context.Context, s *Store, td ptrace.Traces) (rejected int, message string, err error) {
	spantest.OnWire(td, func(t *wire.Traces) { rejected, message, err = s.WriteTraces(ctx, binnacle.Origin{}, t) })
	return rejected, message, err
}

// add adds the spans of td to b.
func add(b *block.Block, td ptrace.Traces) (invalid int) {
	spantest.OnWire(td, func(t *wire.Traces) { invalid = b.Append(t) })
	return invalid
}

// flush brings all that was written into blocks on disk.
func flush(t testing.TB, s *Store) {
	t.Helper()
	if err := s.flush(); err != nil {
		t.Fatal(err)
	}
	merge(t, s)
}

// merge does now what is done once enough is gathered.
func merge(t testing.TB, s *Store) {
	t.Helper()
	s.mu.Lock()
	if s.gathering.Len() > 0 {
		s.rotateGatheringLocked()
	}
	s.mu.Unlock()
	if err := s.flush(); err != nil {
		t.Error(err)
	}
}

// spec is a span in a line of a table.
type spec struct {
	service, name string
	trace, id     byte
	parent        byte
	kind          ptrace.SpanKind
	at            time.Duration // after base
	took          time.Duration
	err           bool
	attrs         []string
}

var traceID = spantest.TraceID

func makeTraces(specs ...spec) ptrace.Traces {
	td := ptrace.NewTraces()
	for _, sp := range specs {
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", sp.service)
		out := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		out.SetTraceID(traceID(sp.trace))
		out.SetSpanID(pcommon.SpanID{7: sp.id})
		if sp.parent != 0 {
			out.SetParentSpanID(pcommon.SpanID{7: sp.parent})
		}
		out.SetName(sp.name)
		out.SetKind(sp.kind)
		out.SetStartTimestamp(pcommon.NewTimestampFromTime(base.Add(sp.at)))
		out.SetEndTimestamp(pcommon.NewTimestampFromTime(base.Add(sp.at + sp.took)))
		if sp.err {
			out.Status().SetCode(ptrace.StatusCodeError)
		}
		for i := 0; i < len(sp.attrs); i += 2 {
			out.Attributes().PutStr(sp.attrs[i], sp.attrs[i+1])
		}
	}
	return td
}
