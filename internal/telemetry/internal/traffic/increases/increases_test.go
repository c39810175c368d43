package increases

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// The streams of these tests start at t0, and their process exports at the end of each step.
const (
	t0 = 1000*traffic.Day + iota*traffic.Step
	t1
	t2
	t3
	t4
)

func point(start, at int64, count uint64) Point {
	return Point{Start: start, Time: at, Value: traffic.Value{Count: count, Buckets: []uint64{count}}}
}

// steadyStream has counted 5 requests up to t2, and the export of t3 is arriving.
func steadyStream() *Stream {
	return &Stream{
		Last:    new(point(t0, t2, 5)).Pack(new(traffic.Arena)),
		Metric:  MetricTimes{Newest: t2, Whole: t2},
		Process: &Timeline{First: t1, Before: t2, Newest: t3},
		Arrival: Arrival{Previous: t2},
	}
}

func TestOf(t *testing.T) {
	type situation = []func(*Stream)
	var (
		isNew      = func(s *Stream) { s.Last = PackedPoint{} }
		absent     = func(s *Stream) { s.Absent = true }
		restored   = func(s *Stream) { s.Last.Start = 0 }
		delta      = func(s *Stream) { s.Form.Delta = true }
		exactStart = func(s *Stream) { s.Form.ExactStart = true }
		fillsGap   = func(s *Stream) { s.Arrival = Arrival{Previous: t0, FillsGap: true} }
		setBack    = func(s *Stream) { s.Last.Start = t4 }
		afterGap   = func(s *Stream) { s.Process.Gaps = []Gap{{From: t2, To: t4, Open: true}} }
		closedGap  = func(s *Stream) { s.Process.Gaps = []Gap{{From: t2, To: t4}} }
		damaged    = func(s *Stream) { s.Damaged = t2 + 1 }
		refused    = func(s *Stream) { s.Metric.Refused = t2 }
		readmitted = func(s *Stream) { s.Readmitted = t2 }
		unknown    = func(s *Stream) { *s = Stream{Process: &Timeline{First: t3, Newest: t3, Doubt: t3 - ExportSkew}} }
	)
	moved := point(t0, t3, 8)
	moved.Buckets = []uint64{4, 4}
	for _, c := range []struct {
		name     string
		stream   situation
		point    Point
		want     Change
		requests uint64
	}{
		{"a higher count", nil, point(t0, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"the same count", nil, point(t0, t3, 5), Change{Verdict: Unchanged}, 0},
		{"the same count after an absence", situation{absent}, point(t0, t3, 5), Change{Verdict: Baseline, From: t2}, 0},
		{"no start time", nil, point(0, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"an imprecise start time", nil, point(t0+7, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"no value", nil, Point{Time: t3, Stale: true}, Change{Verdict: Stale}, 0},

		{"a new stream", situation{isNew}, point(t0, t3, 2), Change{Verdict: FromZero, From: t2, ZeroAt: t2}, 2},
		{"a restart", nil, point(t2+4000, t3, 9), Change{Verdict: FromZero, From: t2 + 4000, ZeroAt: t2 + 4000, Reset: true}, 9},
		{"a lower count", nil, point(t0, t3, 2), Change{Verdict: FromZero, From: t2, Reset: true}, 2},
		{"a lower bucket", nil, moved, Change{Verdict: FromZero, From: t2, Reset: true}, 8},

		{"an unknown start", nil, point(t3, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"a new stream with an unknown start", situation{isNew}, point(t3, t3, 2), Change{Verdict: FromZero, From: t2, ZeroAt: t2}, 2},
		{"a start in the future", situation{setBack}, point(t4, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"that start in a restored stream", situation{restored}, point(t4, t3, 8), Change{Verdict: Increased, From: t2}, 3},
		{"that start when it has passed", situation{setBack}, point(t4, t4+1, 8), Change{Verdict: Increased, From: t2}, 3},
		{"a restart before that start", situation{setBack}, point(t2+4000, t3, 9), Change{Verdict: FromZero, From: t2 + 4000, ZeroAt: t2 + 4000, Reset: true}, 9},

		{"a repeat", nil, point(t0, t2, 5), Change{Verdict: Duplicate}, 0},
		{"an older point", nil, point(t0, t1, 3), Change{Verdict: Late}, 0},
		{"a point after an open gap", situation{afterGap}, point(t0, t4, 9), Change{Verdict: Pending, From: t2}, 0},
		{"a point after a closed gap", situation{closedGap}, point(t0, t4, 9), Change{Verdict: Increased, From: t2}, 4},

		{"an older process", nil, point(t0-1, t3, 70), Change{Verdict: Conflict}, 0},
		{"a replica", situation{exactStart}, point(t0+7, t3, 70), Change{Verdict: OtherReplica}, 0},
		{"a restored stream", situation{exactStart, restored}, point(t0, t3, 8), Change{Verdict: Increased, From: t2}, 3},

		{"a delta", situation{delta}, point(t2, t3, 2), Change{Verdict: Delta, From: t2}, 2},
		{"a delta without a start", situation{delta}, point(0, t3, 2), Change{Verdict: Delta, From: t2}, 2},
		{"a repeated delta", situation{delta}, point(t0, t1, 2), Change{Verdict: Duplicate}, 0},
		{"a missing delta", situation{delta, fillsGap}, point(t0, t1, 2), Change{Verdict: Delta, From: t0}, 2},

		{"a point after a repair", situation{damaged}, point(t0, t3, 8), Change{Verdict: Baseline, From: t2}, 0},
		{"a stream that a limit had refused", situation{isNew, refused}, point(t0, t3, 8), Change{Verdict: Baseline, From: t2, ZeroAt: t2}, 0},
		{"a process that is older than the store", situation{unknown}, point(t0, t3, 900), Change{Verdict: Baseline, From: t0, ZeroAt: t0, Undated: true}, 0},
		{"a readmitted node", situation{unknown, readmitted}, point(t0, t3, 900), Change{Verdict: Baseline, From: t0}, 0},
	} {
		s, before := steadyStream(), steadyStream()
		for _, change := range c.stream {
			change(s)
			change(before)
		}
		var diff traffic.Value
		got := Of(s, &c.point, &diff)
		if got != c.want {
			t.Errorf("%s: got %+v; want %+v", c.name, got, c.want)
		}
		if c.requests > 0 && diff.Count != c.requests {
			t.Errorf("%s: got %d requests; want %d", c.name, diff.Count, c.requests)
		}
		if !reflect.DeepEqual(s, before) {
			t.Errorf("%s: Of has changed the stream to %+v", c.name, s)
		}
	}
}

func TestArrive(t *testing.T) {
	for _, c := range []struct {
		name    string
		ofNode  bool
		exports []int64
		want    Arrival // of the last export
		gaps    []Gap
	}{
		{"regular exports", true, []int64{t0, t1, t2}, Arrival{Previous: t1}, nil},
		{"a second part of an export", true, []int64{t0, t1, t1 + 3}, Arrival{Previous: t0}, nil},
		{"a slow sender", false, []int64{t0, t4}, Arrival{Previous: t0}, nil},
		{"an early export of a slow sender", false, []int64{t0 - 40_000, t0, t0 + 1000, t4}, Arrival{Previous: t0 + 1000}, nil},
		{"missing exports", true, []int64{t0, t4}, Arrival{Previous: t0}, []Gap{{From: t0, To: t4, Open: true}}},
		{"missing exports of a bake", true, []int64{t0, t0 + 2000, t1 + 2000}, Arrival{Previous: t0 + 2000}, []Gap{{From: t0 + 2000, To: t1 + 2000, Open: true}}},
		{"a missing first export", true, []int64{t1 - 3000, t2}, Arrival{Previous: t1 - 3000}, []Gap{{From: t1 - 3000, To: t2, Open: true}}},
		{"an older node", true, []int64{t0 + 5000, t1 + 5000}, Arrival{Previous: t0 + 5000}, nil},
		{"the end of a bake", true, []int64{t0, t0 + 2000, t1}, Arrival{Previous: t0 + 2000}, nil},
		{"the oldest of a spool", true, []int64{t0, t4, t1}, Arrival{Previous: t0, FillsGap: true}, []Gap{{From: t1, To: t4, Open: true}}},
		{"the middle of a spool", true, []int64{t0, t4, t2}, Arrival{Previous: t0, FillsGap: true}, []Gap{{From: t0, To: t2, Open: true}, {From: t2, To: t4, Open: true}}},
		{"a repeated export", true, []int64{t0, t4, t1, t1}, Arrival{}, []Gap{{From: t1, To: t4, Open: true}}},
	} {
		process := Timeline{First: c.exports[0], OfNode: c.ofNode}
		var got Arrival
		for _, at := range c.exports {
			got = process.Arrive(at)
		}
		if got != c.want || !slices.Equal(process.Gaps, c.gaps) {
			t.Errorf("%s: got %+v and the gaps %v; want %+v and %v", c.name, got, process.Gaps, c.want, c.gaps)
		}
	}
}

func TestIntervalSurvivesRestartsOfSenderAndStore(t *testing.T) {
	const interval = 2 * traffic.Minute
	const stopped = t0 + interval + traffic.Step

	process := Timeline{First: t0}
	for _, at := range []int64{t0, t0 + interval, stopped} {
		process.Arrive(at)
		process.CloseGaps()
	}
	process.Resumed = stopped + interval
	process.Arrive(process.Resumed)
	if got := process.Interval(); got != interval {
		t.Errorf("got an interval of %d ms; want %d", got, interval)
	}
}

func TestSpreadKeepsEachRequest(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var spreader Spreader
	for range 500 {
		whole := traffic.Value{Sum: rng.Uint64N(1e9), Scale: traffic.CountScale}
		for range 5 {
			n := 1 + rng.Uint64N(1<<rng.IntN(20))
			whole.Buckets = append(whole.Buckets, n)
			whole.Count += n
		}
		from := t0 + rng.Int64N(traffic.Step)
		to := from + 1 + rng.Int64N(MaxInterval)
		var sum traffic.Value
		spreader.Spread(new(new(traffic.Arena).Pack(&whole)), from, to, rng.Float64(), func(at int64, share *traffic.Value) {
			sum.Merge(share, 1)
			if even := float64(whole.Count) * float64(at-from) / float64(to-from); math.Abs(float64(sum.Count)-even) >= 1 {
				t.Fatalf("after %d of %d ms: got %d requests; want %v", at-from, to-from, sum.Count, even)
			}
		})
		if sum.Count != whole.Count || sum.Sum != whole.Sum || !slices.Equal(sum.Buckets, whole.Buckets) {
			t.Fatalf("got shares that add up to %+v; want %+v", sum, whole)
		}
	}
}
