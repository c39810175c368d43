package histsum

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// theirTotals reads a chunk with chunkenc's own iterator.
func theirTotals(c chunkenc.Chunk, maxt int64) (list []Total, _ error) {
	it := c.Iterator(nil)
	for it.Next() != chunkenc.ValNone && it.AtT() <= maxt {
		t, h := it.AtFloatHistogram(nil)
		list = append(list, totalOf(t, h.Count, h.Sum))
	}
	return list, it.Err()
}

func sameTotals(a, b []Total) bool {
	return slices.EqualFunc(a, b, func(a, b Total) bool {
		return a.T == b.T && math.Float64bits(a.Count) == math.Float64bits(b.Count) && math.Float64bits(a.Sum) == math.Float64bits(b.Sum)
	})
}

// compareTotals reports whether the decoder took the chunk.
func compareTotals(t *testing.T, chunk []byte, maxt int64) bool {
	t.Helper()
	got, ok := new(decoder).totals(nil, chunk, maxt)
	if !ok {
		return false
	}
	c := chunkenc.NewHistogramChunk()
	c.Reset(chunk)
	// Past maxt, only their iterator reads the buckets, and may find damage there.
	if want, err := theirTotals(c, maxt); err != nil && maxt == math.MaxInt64 || !sameTotals(got, want) {
		t.Fatalf("%x: got %v; want %v, %v", chunk, got, want, err)
	}
	return true
}

func TestTotals(t *testing.T) {
	r := rand.New(rand.NewPCG(7, 8))
	for range 1000 {
		chunk := aChunk(t, r, 1+r.IntN(60), r.IntN(45))
		for _, maxt := range []int64{0, 1_700_000_050_000, math.MaxInt64} {
			if !compareTotals(t, chunk, maxt) {
				t.Fatalf("%x is left to the TSDB's iterator", chunk)
			}
		}
	}
}

func TestTotalsOfUnusualChunks(t *testing.T) {
	negative := &histogram.Histogram{Count: 3, Sum: -4, NegativeSpans: []histogram.Span{{Length: 1}}, NegativeBuckets: []int64{3}}
	var reader TotalReader
	for encoding, want := range map[chunkenc.Encoding][]Total{
		chunkenc.EncHistogram: {{10, 3, -4}}, chunkenc.EncFloatHistogram: {{10, 3, -4}}, chunkenc.EncXOR: nil,
	} {
		c, err := chunkenc.NewEmptyChunk(encoding)
		if err != nil {
			t.Fatal(err)
		}
		app, err := c.Appender()
		for at := int64(10); at <= 20 && err == nil; at += 10 {
			switch encoding {
			case chunkenc.EncHistogram:
				_, _, app, err = app.AppendHistogram(nil, 0, at, negative, true)
			case chunkenc.EncFloatHistogram:
				_, _, app, err = app.AppendFloatHistogram(nil, 0, at, negative.ToFloat(nil), true)
			default:
				app.Append(0, at, 1)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := reader.Append(nil, c, 15); err != nil || !sameTotals(got, want) {
			t.Errorf("%v: got %v, %v; want %v", encoding, got, err, want)
		}
	}
}
