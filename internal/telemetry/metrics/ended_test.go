package metrics

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// age makes a process silent for d.
func age(s *Store, process string, d time.Duration) {
	for _, res := range s.cache.processes(time.Now())[process].resources {
		res.used = time.Now().Add(-d)
	}
}

// exportOf is an export of a process of n-1, whose counter and histogram have the value n.
func exportOf(process string, at time.Time, n int) pmetric.Metrics {
	md, ms := payloadOf("service.name", "gw", "service.instance.id", "n-1", "binnacle.process", process)
	counter(ms, "calls", now.Add(-20*time.Minute), at, int64(n))
	exponential(ms, "took", now.Add(-20*time.Minute), at, 0, 0, []uint64{uint64(n)}, 1)
	return md
}

func wantCharged(t *testing.T, s *Store, when string, want int) {
	t.Helper()
	got := 0
	for _, sender := range s.Senders() {
		got += sender.Series
	}
	if got != want {
		t.Errorf("%s: the sender has %d series; want %d", when, got, want)
	}
}

func TestEndedProcessLeavesTheBudget(t *testing.T) {
	s := openStore(t)
	last := now.Add(-time.Minute)
	write(t, s, node1, exportOf("old", last, 5))
	age(s, "old", time.Minute)
	s.forgetEnded(time.Now())
	wantCharged(t, s, "after a silent minute", 2)

	write(t, s, node1, exportOf("new", now, 1))
	stored := samples(t, s)
	s.forgetEnded(time.Now())
	wantCharged(t, s, "after its successor was heard", 2)
	if got := s.Senders(); s.cache.resources.Load() != 1 || s.cache.points.Load() != 2 || got[0].Series != 2 {
		t.Errorf("%d resources and %d points are cached, and the senders are %v; want only the new process", s.cache.resources.Load(), s.cache.points.Load(), got)
	}
	unchanged := func(when string, s *Store) {
		t.Helper()
		if got := samples(t, s); fmt.Sprint(got) != fmt.Sprint(stored) {
			t.Errorf("%s: the samples are\n%v; want\n%v", when, got, stored)
		}
		wantQuery(t, s, `sum(calls_total)`, last.Add(lookback-time.Second), "{} 6")
	}
	unchanged("ended", s)
	// The old process's spool arrives, and the new one is not heard again.
	write(t, s, node1, exportOf("old", last.Add(10*time.Second), 8))
	write(t, s, node1, exportOf("old", last.Add(-10*time.Second), 4))
	s.forgetEnded(time.Now())
	wantCharged(t, s, "while both report", 4)
	s.forgetEnded(time.Now().Add(endedAfter))
	wantCharged(t, s, "after both fell silent", 0)
	s = reopen(t, s)
	wantQuery(t, s, `count_over_time(calls_total{process="old"}[1h]) + resets(took_seconds[1h])`, now, `{instance="n-1", job="gw", process="old"} 4`)
}

func TestSuccessorAtTheLimitGetsTheRoomOfItsPredecessor(t *testing.T) {
	var short atomic.Bool
	s := openStore(t, func(o *Options) { o.MemoryShort = short.Load })
	write(t, s, node1, exportOf("old", now, 1))
	short.Store(true)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	testkit.WaitFor(t, "the store to notice", s.table.memoryShort.Load)
	stop()
	if err := testkit.Receive(t, done); err != nil {
		t.Fatal(err)
	}
	write(t, s, node1, exportOf("old", now.Add(time.Second), 2))
	age(s, "old", time.Minute)
	refused(t, s, node1, exportOf("new", now, 1), 2, errSeriesLimit.Error())
	s.forgetEnded(time.Now())
	wantCharged(t, s, "after the successor was refused", 0)
}

// Processes that add series in turns must not keep each other's alive.
func TestEndedPointsAreCollected(t *testing.T) {
	s := openStore(t)
	for route := range 40 {
		for _, process := range []string{"old", "new"} {
			md, ms := payloadOf("service.instance.id", "n-1", "binnacle.process", process)
			gauge(ms, "open", now, 1, "route", fmt.Sprint(route))
			write(t, s, node1, md)
		}
	}
	var points []weak.Pointer[point]
	for _, res := range s.cache.processes(now)["old"].resources {
		res.families.list[0].points.each(func(p *point) { points = append(points, weak.Make(p)) })
	}
	age(s, "old", time.Minute)
	s.forgetEnded(time.Now())
	runtime.GC()
	if slices.ContainsFunc(points, func(p weak.Pointer[point]) bool { return p.Value() != nil }) || len(points) != 40 {
		t.Errorf("some of the %d points of the ended process are still in memory", len(points))
	}
}

func TestEarlyBlocksAreMergedAndKeepTheHead(t *testing.T) {
	s := openStore(t)
	s.db.DisableCompactions()
	const late = 2 * mergeEarly
	for i := range late + 1 {
		write(t, s, node1, exportOf("p", now.Add(time.Duration(-i)*time.Second), 1))
		if err := s.db.CompactOOOHead(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.db.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := len(s.db.Blocks()); got >= late { // the samples may lie in two ranges
		t.Errorf("%d late exports left %d blocks", late, got)
	}
	s = reopen(t, s)
	wantQuery(t, s, `sum(count_over_time(calls_total[1h]))`, now, fmt.Sprint("{} ", late+2))
}
