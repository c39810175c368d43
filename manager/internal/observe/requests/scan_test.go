package requests

import (
	"context"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
)

// endless has a trace of some size for each second, and counts the spans that it returns.
type endless struct {
	jaegerapi.Store
	size, read int
}

func (s *endless) Find(_ context.Context, q jaegerapi.Query) (a jaegerapi.Answer, _ error) {
	for i := range q.Limit {
		td := ptrace.NewTraces()
		addRequest(td, int(q.End.Sub(begin.Round(0))/time.Second)-i, "edge/a", slices.Repeat([]string{"status=200"}, s.size)...)
		a.Traces, s.read = append(a.Traces, td), s.read+s.size
	}
	return a, nil
}

func TestScanIsBounded(t *testing.T) {
	for size, want := range map[int]int{2: 300, 200: scanSpans / 200} {
		store, got := &endless{size: size}, 0
		s := Scanner{store, func() []api.Declaration { return nil }}
		err := s.Scan(t.Context(), api.RequestQuery{Until: at(1000), Limit: 300}, func(api.KeptRequest, ptrace.Traces) bool {
			got++
			return true
		})
		if err != nil || got != want || store.read != want*size {
			t.Errorf("traces of %d spans: got %d requests from %d spans, %v; want %d, each read once", size, got, store.read, err, want)
		}
	}
}
