package truth

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	vm "github.com/VictoriaMetrics/metrics"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

var (
	firstSeed = flag.Uint64("truth.first", 0, "the first seed to play")
	seedCount = flag.Uint64("truth.seeds", 1, "how many seeds to play")
)

func TestMain(m *testing.M) {
	// The first summary starts a goroutine without end, which must not happen in a bubble.
	vm.NewSet().NewSummary("first")
	debug.SetGCPercent(400) // The scenes allocate much, and keep little.
	if err := storeOneSpan(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// storeOneSpan makes the channels of the compressors that all trace stores share, which no bubble may own.
func storeOneSpan() error {
	dir, err := os.MkdirTemp("", "truth")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	td := ptrace.NewTraces()
	span := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetTraceID(pcommon.TraceID{1})
	span.SetSpanID(pcommon.SpanID{1})
	span.SetName(strings.Repeat("long enough to be compressed ", 8))
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now()))
	batch, err := wire.TracesFromPdata(td)
	if err != nil {
		return err
	}
	store, err := traces.Open(traces.Options{Dir: dir})
	if err != nil {
		return err
	}
	_, _, err = store.WriteTraces(context.Background(), binnacle.Origin{}, batch)
	return errors.Join(err, store.Close())
}

func TestCountsEqualTheLog(t *testing.T) { playSeeds(t, *firstSeed, *seedCount) }

func playSeeds(t *testing.T, first, count uint64) {
	// Under this many troubles at once, the manual allows a step to be off by one request.
	const manyTroubles = 3

	for seed := first; seed < first+count; seed++ {
		s := newScenario(seed, drawTroubles(seed)...)
		if len(s.troubles)-1 >= manyTroubles { // The last one is only the timing.
			s.misplaced = 1
		}
		t.Run(fmt.Sprint("seed ", seed), s.test)
	}
}

func (s *scenario) test(t *testing.T) {
	t.Parallel()
	for reader, differences := range s.play(t) {
		t.Errorf("%s has %d differences from the log, such as:\n%s", reader, len(differences), strings.Join(differences[:min(len(differences), 3)], "\n"))
	}
	if t.Failed() {
		t.Logf("to keep this scenario, give it a name among the regressions: %d, %s", s.seed, literalOf(s.troubles))
	}
}
