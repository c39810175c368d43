package rowstore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/increases"
)

// FuzzDecode gives the same bytes to each decoder. What a block decodes to must encode to the same rows.
func FuzzDecode(f *testing.F) {
	compressor, err := newCompressor()
	if err != nil {
		f.Fatal(err)
	}
	ls := labels.FromStrings("job", "gateway")
	f.Add(compressor.EncodeAll([]byte("series"), []byte{0, 2}))
	one := Row{Slot{1e12, 3, 7}, 5, counted | cumulative, new(traffic.Arena).Pack(&traffic.Value{Count: 4, Sum: 9, Scale: 3, Offset: -80, Buckets: []uint64{1, 0, 3}})}
	f.Add(new(blockEncoder).encode([]Row{one}))
	f.Add((&blockEncoder{zstd: compressor}).encode(slices.Repeat([]Row{one}, 100)))
	f.Add((&AttrSet{Labels: ls, Kind: KindExplicit, Bounds: []float64{0.1}}).encode())
	f.Add([]byte((&process{Sender: Sender{Labels: ls}, Timeline: increases.Timeline{Gaps: []increases.Gap{{From: 1, To: 2}}}}).encode(nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodeAttrSet(b)
		_, _ = decodeProcess(b)
		_, _ = decodePending(b)
		_, _ = decodeMeta(b)
		_, _ = decodeAbsences(b)
		_ = new(losses).load(1, b)
		_ = committedAt(b)
		_, _ = new(merges).load(b, &meta{nextAttrSet: 1000, nextProcess: 1000})
		_, _ = new(RollupCheckpoint).decode(b, func(*RollupCheckpoint) bool { return true })
		if all, err := decodeCutovers(b); err == nil && len(all.encode()) > len(b) {
			t.Errorf("got the cutovers %v from %d bytes", all, len(b))
		}
		decode := func(b []byte) (rows []Row, err error) {
			var buckets traffic.Arena
			err = new(blockDecoder).decode(b, true, func(r *Row) {
				if len(rows) < 1000 {
					rows = append(rows, r.copyTo(&buckets))
				}
			})
			return rows, err
		}
		rows, err := decode(b)
		condense(new(sums), rows, counted|cumulative)
		if err != nil {
			return
		}
		if again, err := decode(new(blockEncoder).encode(rows)); err != nil || fmt.Sprint(again) != fmt.Sprint(rows) {
			t.Errorf("got %v, %v; want %v", again, err, rows)
		}
	})
}
