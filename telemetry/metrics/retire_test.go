package metrics

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// age makes a process silent for d.
func age(s *Store, process string, d time.Duration) {
	for _, res := range s.cache.processes(time.Now())[process].resources {
		res.used = time.Now().Add(-d)
	}
}

// mustRetire makes a round.
func mustRetire(t *testing.T, s *Store, at time.Time) {
	t.Helper()
	s.retirer.last = time.Time{}
	if err := s.retire(t.Context(), at); err != nil {
		t.Fatal(err)
	}
}

// exportOf is an export of a process of n-1, whose counter and histogram have the value n.
func exportOf(process string, at time.Time, n int) pmetric.Metrics {
	md, ms := payloadOf("service.name", "gw", "service.instance.id", "n-1", "binnacle.process", process)
	counter(ms, "calls", now.Add(-20*time.Minute), at, int64(n))
	exponential(ms, "took", now.Add(-20*time.Minute), at, 0, 0, []uint64{uint64(n)}, 1)
	return md
}

func wantInMemory(t *testing.T, s *Store, when string, want int) {
	t.Helper()
	if got := s.SeriesInMemory(); got != want {
		t.Errorf("%s: %d series are in memory; want %d", when, got, want)
	}
}

func TestEndedProcessLeavesMemory(t *testing.T) {
	s := openStore(t)
	last := now.Add(-time.Minute)
	write(t, s, node1, exportOf("old", last, 5))
	age(s, "old", time.Minute)
	mustRetire(t, s, time.Now())
	wantInMemory(t, s, "after a silent minute", 2)

	write(t, s, node1, exportOf("new", now, 1))
	stored := samples(t, s)
	mustRetire(t, s, time.Now())
	wantInMemory(t, s, "after its successor was heard", 2)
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
	unchanged("retired", s)
	backup := filepath.Join(t.TempDir(), "backup")
	if err := s.Snapshot(t.Context(), backup); err != nil {
		t.Fatal(err)
	}
	unchanged("in a snapshot", openStore(t, func(o *Options) { o.Dir = backup }))
	s = reopen(t, s)
	unchanged("after a restart", s)
	wantInMemory(t, s, "after a restart", 2)

	// The old process's spool arrives, and the new one is not heard again.
	write(t, s, node1, exportOf("old", last.Add(10*time.Second), 8))
	write(t, s, node1, exportOf("old", last.Add(-10*time.Second), 4))
	mustRetire(t, s, time.Now())
	wantInMemory(t, s, "right after the start", 4)
	mustRetire(t, s, time.Now().Add(endedAfter))
	wantInMemory(t, s, "after both fell silent", 0)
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
	mustRetire(t, s, time.Now())
	wantInMemory(t, s, "after the successor was refused", 0)
}

// Processes that add series in turns must not keep each other's alive.
func TestRetiredPointsAreCollected(t *testing.T) {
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
	mustRetire(t, s, time.Now())
	runtime.GC()
	if slices.ContainsFunc(points, func(p weak.Pointer[point]) bool { return p.Value() != nil }) || len(points) != 40 {
		t.Errorf("some of the %d points of the retired process are still in memory", len(points))
	}
}

func TestWriteOfRetiringProcessIsRetried(t *testing.T) {
	s := openStore(t)
	s.retirer.retiring = map[string]bool{"old": true}
	write(t, s, node1, exportOf("new", now, 1))
	_, _, err := send(t.Context(), s, node1, exportOf("old", now, 1))
	if _, ok := errors.AsType[*Unavailable](err); !ok {
		t.Errorf("got %v; want an error to retry", err)
	}
}

func TestEarlyBlocksAreMergedAndKeepTheHead(t *testing.T) {
	s := openStore(t)
	s.db.DisableCompactions()
	const restarts = 2 * mergeEarly
	for i := range restarts + 1 {
		write(t, s, node1, exportOf(fmt.Sprint(i), now.Add(time.Duration(i-restarts)*time.Second), 1))
		if i > 0 {
			age(s, fmt.Sprint(i-1), time.Minute)
			mustRetire(t, s, time.Now())
		}
	}
	if err := s.db.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := len(s.db.Blocks()); got >= restarts { // the samples may lie in two ranges
		t.Errorf("%d restarts left %d blocks", restarts, got)
	}
	s = reopen(t, s)
	wantQuery(t, s, `sum(count_over_time(calls_total[1h]))`, now, fmt.Sprint("{} ", 2*(restarts+1)))
}

func TestFinishedRollupLeavesMemory(t *testing.T) {
	s := openStore(t)
	named := func(name string) *Series { return s.Series(labels.FromStrings(nameLabel, name)) }
	old, live, during, after := named("a:old"), named("a:live"), named("a:during"), named("a:after")
	last := now.Add(-finishedAfter - time.Second)
	b := s.Batch()
	err := b.AppendFloat(live, now.UnixMilli(), 1)
	for _, series := range []*Series{old, during, after} {
		err = errors.Join(err, b.AppendFloat(series, last.UnixMilli(), 1))
	}
	err = errors.Join(err, b.Commit())

	// One series gets a late sample while it is moved, and another from a batch that was open meanwhile.
	b = s.Batch()
	err = errors.Join(err, b.AppendFloat(after, now.UnixMilli(), 2))
	s.compactor.onMove = func(refs []storage.SeriesRef) {
		s.beginMove(refs)
		late := s.Batch()
		err = errors.Join(err, late.AppendFloat(during, last.Add(time.Second).UnixMilli(), 2), late.Commit())
	}
	mustRetire(t, s, now)
	wantInMemory(t, s, "retired", 2)
	if err := errors.Join(err, b.Commit()); err != nil {
		t.Fatal(err)
	}
	wantQuery(t, s, `a:old`, last.Add(lookback-time.Millisecond), `{__name__="a:old"} 1`)
	wantQuery(t, s, `a:during`, last.Add(time.Second), `{__name__="a:during"} 2`)
	wantQuery(t, s, `a:after`, now, `{__name__="a:after"} 2`)
}

func TestRollupsOfAnEndedRevisionLeaveAtOnce(t *testing.T) {
	s := openStore(t)
	mustRetire(t, s, now)
	b := s.Batch()
	err := b.AppendFloat(s.Series(labels.FromStrings(nameLabel, "a:b", "revision", "2")), now.UnixMilli(), 1)
	for route := range fewStale + 1 {
		series := s.Series(labels.FromStrings(nameLabel, "a:b", "revision", "1", "route", fmt.Sprint(route)))
		err = errors.Join(err, b.AppendFloat(series, now.UnixMilli()-1000, 1), b.AppendFloat(series, now.UnixMilli(), staleNaN))
	}
	if err := errors.Join(err, b.Commit()); err != nil {
		t.Fatal(err)
	}
	mustRetire(t, s, now.Add(retireInterval))
	wantInMemory(t, s, "retired", 1)
	wantQuery(t, s, `count(a:b)`, now.Add(-time.Second), fmt.Sprint("{} ", fewStale+1))
	wantQuery(t, s, `count(a:b)`, now, "{} 1")
}

// A round also takes the series that their senders have ended. One that returns must not get a zero.
func TestSeriesWithoutValueReturnsAfterRound(t *testing.T) {
	s := openStore(t)
	for i := range 3 {
		at := now.Add(time.Duration(i-3) * time.Second)
		md, ms := payloadOf("service.instance.id", "app")
		dp := counter(ms, "jobs", now.Add(-2*time.Hour), at, 100)
		dp.SetFlags(pmetric.DefaultDataPointFlags.WithNoRecordedValue(i == 1))
		write(t, s, stranger, md)
		if i == 1 {
			write(t, s, node1, exportOf("old", at, 1))
			mustRetire(t, s, time.Now().Add(endedAfter))
			wantInMemory(t, s, "retired", 0)
			s.sweep(time.Now())
		}
	}
	if got := query(t, s, `min_over_time(jobs_total[1h])`, now); !slices.Equal(got, []string{`{instance="app"} 100`}) {
		t.Errorf("the least value is %v; want 100", got)
	}
}
