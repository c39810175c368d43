package metrics

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestSamplesFromTheFutureShutOutNothing(t *testing.T) {
	const twoYears = 730 * 24 * time.Hour
	dir := t.TempDir()
	open := func(maxAhead time.Duration) *Store {
		return openStore(t, withHistory, func(o *Options) { o.Dir, o.MaxAhead, o.Log = dir, maxAhead, testkit.LogAt(t, slog.LevelError) })
	}
	sample := func(s *Store, at time.Time) (rejected int) {
		md, ms := gateway("a")
		gauge(ms, "g", at, 1)
		rejected, _, _ = send(t.Context(), s, nodeA, md)
		return rejected
	}
	past, present, future := time.Now().Add(-time.Hour), time.Now(), time.Now().Add(twoYears)

	s := open(2 * twoYears) // This is what a wrong clock allows.
	sample(s, past)
	sample(s, future)
	head := s.db.Head()
	if err := s.db.CompactHead(tsdb.NewRangeHead(head, head.MinTime(), past.UnixMilli())); err != nil {
		t.Fatal(err)
	}

	// The clock is set back while the store is open.
	s.opts.MaxAhead = time.Minute
	stopped := make(chan struct{})
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		defer close(stopped)
		s.admitThePresent(ctx)
	}()
	testkit.WaitFor(t, "the present to be accepted", func() bool { return sample(s, present.Add(-10*time.Minute)) == 0 })
	stop()
	<-stopped

	for range 2 {
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		s = open(0)
		if _, isAhead := s.headLead(time.Now()); isAhead || sample(s, present) != 0 {
			t.Fatal("after a restart, the head is still in the future")
		}
		if deleted := s.blocksToDelete(s.db.Blocks()); len(deleted) > 0 {
			t.Errorf("%d blocks would expire", len(deleted))
		}
		for _, at := range []time.Time{past, present.Add(-10 * time.Minute), present, future} {
			if got := query(t, s, "g", at.Add(time.Second)); len(got) != 1 {
				t.Errorf("at %v: got %v; want the sample", at, got)
			}
		}
	}
}
