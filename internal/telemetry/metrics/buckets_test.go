package metrics

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/binnacle-project/binnacle/otlp/wire"
)

// counts returns the counts of d by index.
func (d dense) byIndex() map[int32]uint64 {
	m := map[int32]uint64{}
	for i, c := range d.counts {
		if c != 0 {
			m[d.offset+int32(i)] += c
		}
	}
	return m
}

// randomRow makes a row with runs of empty buckets.
func randomRow(r *rand.Rand) dense {
	src := wire.Buckets{Offset: int32(r.IntN(400) - 200)}
	n := r.IntN(60)
	for range n {
		c := uint64(0)
		if r.IntN(3) == 0 {
			c = r.Uint64N(1 << uint(1+r.IntN(40)))
		}
		src.Counts = binary.AppendUvarint(src.Counts, c)
	}
	var d dense
	d.load(src, n)
	return d
}

func equalRows(a, b map[int32]uint64) bool {
	if len(a) != len(b) {
		return false
	}
	for k, v := range a {
		if b[k] != v {
			return false
		}
	}
	return true
}

func TestDownscale(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		d := randomRow(r)
		by := int32(r.IntN(12))
		want := map[int32]uint64{}
		for i, c := range d.byIndex() {
			want[int32(math.Floor(float64(i)/math.Exp2(float64(by))))] += c
		}
		before := slices.Clone(d.counts)
		d.downscale(by)
		if !equalRows(d.byIndex(), want) {
			t.Fatalf("downscale of %v by %d: got %v; want %v", before, by, d.byIndex(), want)
		}
		if n := len(d.counts); n > 0 && (d.counts[0] == 0 || d.counts[n-1] == 0) {
			t.Fatalf("downscale of %v by %d: got %v, which begins or ends empty", before, by, d.counts)
		}
	}
}

func TestAddRows(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 2000 {
		a, b := randomRow(r), randomRow(r)
		want := a.byIndex()
		for i, c := range b.byIndex() {
			want[i] += c
		}
		w := width(a, b)
		a.add(b)
		if !equalRows(a.byIndex(), want) {
			t.Fatalf("sum: got %v; want %v", a.byIndex(), want)
		}
		if int64(len(a.counts)) != w {
			t.Fatalf("sum has %d buckets; width said %d", len(a.counts), w)
		}
	}
}

// TestEncode reads encoded rows back with Prometheus's iterator.
func TestEncode(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	var enc bucketEncoder
	var l layout
	for range 2000 {
		pos, neg, schema := randomRow(r), randomRow(r), r.Int32N(9)
		h, err := enc.encode(schema, pos, neg, exponentialNumbering, &l)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range pos.counts {
			h.Count += c
		}
		for _, c := range neg.counts {
			h.Count += c
		}
		if err := h.Validate(); err != nil {
			t.Fatalf("encoding %v and %v: %v", pos, neg, err)
		}
		read := func(it histogram.BucketIterator[uint64]) map[int32]uint64 {
			m := map[int32]uint64{}
			for it.Next() {
				if b := it.At(); b.Count != 0 {
					m[b.Index-1] = b.Count
				}
			}
			return m
		}
		if got, want := read(h.PositiveBucketIterator()), pos.byIndex(); !equalRows(got, want) {
			t.Fatalf("positive: got %v; want %v", got, want)
		}
		if got, want := read(h.NegativeBucketIterator()), neg.byIndex(); !equalRows(got, want) {
			t.Fatalf("negative: got %v; want %v", got, want)
		}
		// A second sample of the same layout shares the spans.
		again, err := enc.encode(schema, pos, neg, exponentialNumbering, &l)
		if err != nil {
			t.Fatal(err)
		}
		if len(h.PositiveSpans) > 0 && &h.PositiveSpans[0] != &again.PositiveSpans[0] {
			t.Fatal("equal layouts do not share spans")
		}
	}
}

// Each change of the layout makes the TSDB rewrite a chunk.
func TestLayoutChangesOnceForEachBlock(t *testing.T) {
	const buckets = 160
	var enc bucketEncoder
	var l layout
	counts, changes := make([]uint64, buckets), 0
	for _, i := range rand.New(rand.NewPCG(7, 8)).Perm(buckets) {
		counts[i]++
		before := l.pos
		if _, err := enc.encode(4, dense{offset: -203, counts: counts}, dense{}, exponentialNumbering, &l); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(before, l.pos) {
			changes++
		}
	}
	if changes != 21 {
		t.Errorf("filling %d buckets one by one changed the layout %d times; want 21", buckets, changes)
	}
}

func TestFewValuesGetNoEmptyBuckets(t *testing.T) {
	var enc bucketEncoder
	counts := make([]uint64, 160)
	counts[0], counts[70] = 1, 1
	for last, want := range map[uint64]int{1: 3, 14: 3 * blockSize} {
		counts[159] = last
		h, err := enc.encode(8, dense{offset: -203, counts: counts}, dense{}, exponentialNumbering, &layout{})
		if err != nil || len(h.PositiveBuckets) != want {
			t.Errorf("%d values in 3 buckets: got %d buckets, %v; want %d", 2+last, len(h.PositiveBuckets), err, want)
		}
	}
}

// The empty buckets of a block must not show in results, nor lie beyond a histogram's last bucket.
func TestBlocksAtTheEnds(t *testing.T) {
	s := openStore(t)
	md, ms := payloadOf("service.name", "x")
	exponential(ms, "usual", now, now, 0, 2, []uint64{1, 0, 1}, 30)
	exponential(ms, "lowest", now, now, 8, math.MinInt32, []uint64{3}, 0)
	exponential(ms, "highest", now, now, 8, math.MaxInt32-2, []uint64{4}, 1)
	bounds, counts := make([]float64, 18), make([]uint64, 19)
	for i := range bounds {
		bounds[i] = float64(i + 1)
	}
	explicitHistogram(ms, "empty", now, now, bounds, counts, 0)
	counts[2], counts[18] = 1, 1
	explicitHistogram(ms, "explicit", now, now, bounds, counts, 50)
	write(t, s, node1, md)
	for expr, want := range map[string]string{
		"histogram_quantile(0, usual_seconds)":        "4",
		"histogram_quantile(1, usual_seconds)":        "32",
		"histogram_count(lowest_seconds)":             "3",
		"histogram_count(highest_seconds)":            "4",
		"histogram_count(empty_seconds)":              "0",
		"histogram_quantile(0, explicit_seconds)":     "2",
		"histogram_fraction(0, 18, explicit_seconds)": "0.5",
	} {
		wantQuery(t, s, expr, now, `{job="x"} `+want)
	}
}

func TestEncodeOutOfRange(t *testing.T) {
	var enc bucketEncoder
	for _, d := range []dense{{offset: math.MaxInt32, counts: []uint64{1}}, {counts: []uint64{math.MaxUint64}}} {
		if h, err := enc.encode(0, d, dense{}, exponentialNumbering, &layout{}); err == nil {
			t.Errorf("encode of %v: got %v; want an error", d, h)
		}
	}
}

// TestWideHistogram checks that a row with too many buckets is merged, not
// refused, and keeps its count.
func TestWideHistogram(t *testing.T) {
	s := openStore(t)
	md, ms := payloadOf("service.name", "x")
	counts := make([]uint64, 5000)
	for i := range counts {
		counts[i] = 1
	}
	exponential(ms, "h", now, now, 8, -2500, counts, 1)
	write(t, s, node1, md)
	wantQuery(t, s, `histogram_count(h_seconds)`, now, `{job="x"} 5000`)
}

func TestExpoAdd(t *testing.T) {
	a := &expo{scale: 0, count: 1, sum: 1, pos: dense{offset: -1000, counts: []uint64{1}}}
	b := &expo{scale: 2, count: 1, sum: 2, zero: 0, pos: dense{offset: 8000, counts: []uint64{1}}}
	if err := a.add(b); err != nil {
		t.Fatal(err)
	}
	// 9 000/4 and 1 000 indices apart at scale 0: merged once.
	if a.scale != -1 || a.count != 2 || a.sum != 3 || !equalRows(a.pos.byIndex(), map[int32]uint64{-500: 1, 1000: 1}) {
		t.Errorf("sum: got scale %d, count %d, sum %g, %v", a.scale, a.count, a.sum, a.pos.byIndex())
	}
	far := &expo{scale: histogram.ExponentialSchemaMin, pos: dense{offset: math.MaxInt32 - 1, counts: []uint64{1}}}
	if err := far.add(&expo{scale: histogram.ExponentialSchemaMin, pos: dense{offset: math.MinInt32, counts: []uint64{1}}}); err == nil {
		t.Error("sum over all of int32: got no error")
	}
}
