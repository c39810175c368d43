//go:build slow && !race

package histsum

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/tsdb"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestSameAsTheEngine asks both of all kinds of data and compares every bit.
func TestSameAsTheEngine(t *testing.T) {
	plain, ours := newEngines(t)
	for _, seed := range testkit.Bulk([]uint64{0, 1, 2, 3, 4}, []uint64{0, 3, 4}) {
		odd, custom := seed == 3, seed == 4
		r := rand.New(rand.NewPCG(seed, 9))
		o := tsdb.DefaultOptions()
		o.OutOfOrderTimeWindow = time.Hour.Milliseconds()
		db, err := tsdb.Open(t.TempDir(), nil, nil, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		fill(t, db, "x_bytes", r, odd, custom)
		for range 4 { // late ones
			app := db.Appender(t.Context())
			l := labels.FromStrings("__name__", "x_bytes", "a", "1", "b", "1", "n", "1")
			h := &histogram.Histogram{Schema: 3, Count: 2, PositiveSpans: []histogram.Span{{Offset: 3, Length: 1}}, PositiveBuckets: []int64{2}}
			if custom {
				h.Schema = histogram.CustomBucketsSchema
				for j := range 40 {
					h.CustomValues = append(h.CustomValues, float64(j)/3)
				}
			}
			if _, err := app.AppendHistogram(0, l, begin.Add(time.Duration(r.IntN(1800))*time.Second).UnixMilli()+1, h, nil); err != nil {
				t.Fatal(err)
			}
			if err := app.Commit(); err != nil {
				t.Fatal(err)
			}
		}
		before, asked := ours.answered.Load(), uint64(0)
		for _, by := range []string{"", "by (a)", "by (b, a)", "by (n)", "by (nothing)"} {
			for _, window := range []string{"25s", "1m", "1h"} {
				for _, expr := range []string{
					"histogram_quantile(0.99, sum %s (rate(x_bytes[%s])))",
					"histogram_quantile(0.5, (sum %s (increase(x_bytes{a!=\"2\"}[%s]))))",
					"sum %s (rate(x_bytes[%s]))",
					"histogram_count(sum %s (rate(x_bytes[%s])))",
					"histogram_sum(sum %s (rate(x_bytes[%s])))",
					"sum(histogram_count(sum %s (rate(x_bytes{b=~\"1|2\"}[%s])))) > 0.1",
				} {
					if by != "" && strings.HasPrefix(expr, "sum %s") {
						continue // whole histograms take the fast path only without groups
					}
					step := []time.Duration{time.Second * 7, 15 * time.Second, time.Minute}[r.IntN(3)]
					start := begin.Add(time.Duration(r.IntN(600)) * time.Second)
					expr := fmt.Sprintf(expr, by, window)
					want := ask(t, plain, db, expr, start, start.Add(20*time.Minute), step)
					if got := ask(t, ours, db, expr, start, start.Add(20*time.Minute), step); got != want {
						t.Fatalf("seed %d, %s\n got %.3000s\nwant %.3000s", seed, expr, got, want)
					}
					if asked++; !odd && ours.answered.Load()-before != asked {
						t.Fatalf("seed %d: %s was left to the engine", seed, expr)
					}
				}
			}
		}
		if taken := ours.answered.Load() - before; odd && taken > asked/2 {
			t.Errorf("seed %d: %d of %d answered here", seed, taken, asked)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// fillDay writes ten hours of a counter, a roll-up, and a sender's histogram whose schema falls until its next restart.
func fillDay(t *testing.T, db *tsdb.DB, r *rand.Rand) {
	app := db.Appender(t.Context())
	for i := range 4 {
		var values []float64
		of := func(name string) labels.Labels {
			return labels.FromStrings("__name__", name, "a", fmt.Sprint(i%2), "n", fmt.Sprint(i))
		}
		for at := begin.Add(time.Duration(i) * time.Hour).UnixMilli(); at < begin.Add(10*time.Hour).UnixMilli(); at += 9000 + r.Int64N(20_000) {
			if r.IntN(150) == 0 {
				values = nil
			}
			if r.IntN(2) == 0 {
				values = append(values, r.Float64()*8)
			}
			count, rollup, sent := float64(len(values)), exponential(values, 2, 0), exponential(values, int32(max(0, 3-len(values)/20)), tinyThreshold)
			if r.IntN(200) == 0 {
				count, at = math.Float64frombits(value.StaleNaN), at+r.Int64N(600_000)
				rollup, sent = &histogram.Histogram{Sum: count}, &histogram.Histogram{Sum: count}
			}
			_, err1 := app.Append(0, of("x_total"), at, count)
			_, err2 := app.AppendHistogram(0, of("r:x"), at, rollup, nil)
			_, err3 := app.AppendHistogram(0, of("x"), at, sent, nil)
			if err := errors.Join(err1, err2, err3); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := app.Commit(); err != nil {
		t.Fatal(err)
	}
}

// exponential returns the histogram of values whose logarithms to base 2 are logs, less 4.
func exponential(logs []float64, schema int32, threshold float64) *histogram.Histogram {
	h := &histogram.Histogram{Schema: schema, ZeroThreshold: threshold, Count: uint64(len(logs)), PositiveBuckets: make([]int64, 8<<schema+1)}
	h.PositiveSpans = []histogram.Span{{Offset: -4 << schema, Length: uint32(len(h.PositiveBuckets))}}
	for _, l := range logs {
		i := int(math.Ceil(l * float64(int(1)<<schema)))
		h.PositiveBuckets[i]++
		if i+1 < len(h.PositiveBuckets) {
			h.PositiveBuckets[i+1]--
		}
		h.Sum += math.Exp2(l - 4)
	}
	return h
}

func TestLongRanges(t *testing.T) {
	plain, ours := newEngines(t)
	o := tsdb.DefaultOptions()
	o.MinBlockDuration, o.MaxBlockDuration = 24*time.Hour.Milliseconds(), 24*time.Hour.Milliseconds()
	db, err := tsdb.Open(t.TempDir(), nil, nil, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	fillDay(t, db, rand.New(rand.NewPCG(1, 9)))
	end := begin.Add(11 * time.Hour)
	ours.batch = 3 // of four series
	for _, expr := range []string{
		`sum by (a) (rate(x_total[%s]))`, `sum(increase(x_total[%s] offset 11s))`, `sum(rate(r:x[%s]))`, `count by (a) (r:x offset %s)`,
		`histogram_quantile(0.9, sum by (a) (rate(r:x[%s])))`, `histogram_count(sum by (a) (rate(x[%s])))`, `histogram_sum(sum(rate(x[%s])))`,
		`histogram_avg(sum by (a) (rate(x[%s])))`,
	} {
		for window, step := range map[string]time.Duration{"40s": 37 * time.Second, "15m10s": 15 * time.Minute, "5h": time.Hour} {
			for _, start := range []time.Time{begin, begin.Add(-2 * longSlice)} {
				expr, before := fmt.Sprintf(expr, window), ours.answered.Load()
				if got, want := ask(t, ours, db, expr, start, end, step), ask(t, plain, db, expr, start, end, step); got != want || ours.answered.Load() == before {
					t.Errorf("%s from %v, answered here %d times\n got %.500s\nwant %.500s", expr, start, ours.answered.Load()-before, got, want)
				}
			}
		}
	}

	instant := func(e promql.QueryEngine, expr string, at time.Time) map[string]float64 {
		q, err := e.NewInstantQuery(t.Context(), db, nil, expr, at)
		if err != nil {
			t.Fatal(err)
		}
		v, err := q.Exec(t.Context()).Vector()
		if err != nil {
			t.Fatalf("%s: %v", expr, err)
		}
		values := map[string]float64{}
		for _, s := range v {
			values[s.Metric.String()] = s.F
		}
		return values
	}
	for at := begin.Add(time.Hour); at.Before(end); at = at.Add(13 * time.Minute) {
		for _, expr := range []string{`histogram_quantile(0.9, sum by (a) (rate(x[30m])))`, `histogram_quantile(0.2, sum(rate(x[7d]))) > 0`, `sum by (n) (increase(x_total[7d]))`} {
			before := ours.answered.Load()
			got, want := instant(ours, expr, at), instant(plain, expr, at)
			if !maps.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) <= 1e-12*b }) || ours.answered.Load() == before {
				t.Errorf("%s at %v: got %v, answered here %d times; want %v", expr, at, got, ours.answered.Load()-before, want)
			}
		}
	}
}
