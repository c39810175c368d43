package rowstore

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
)

// exemplarList holds the exemplars of one export. Its key is the number of all that came before
// them, so the oldest expire as in a ring.
type exemplarList struct {
	traffic.Encoder
	n uint64
}

func exemplarKey(number uint64) []byte { return bigEndian.AppendUint64([]byte{keyExemplar}, number) }

// AddExemplar stores an exemplar of a point that was added.
func (w *Writer) AddExemplar(s *AttrSet, e exemplar.Exemplar) {
	x := &w.exemplars
	w.scratch = w.scratch[:0]
	w.scratch.Float(e.Value)
	w.scratch.Labels(e.Labels)
	x.Uint(uint64(s.id))
	x.Int(e.Ts)
	x.Bytes(w.scratch)
	x.n++
}

func (x *exemplarList) store(db *DB, b batch, process uint32) {
	if x.n > 0 {
		b.set(bigEndian.AppendUint32(exemplarKey(db.meta.exemplars), process), x.Encoder)
		db.meta.exemplars += x.n
	}
}

// oldestExemplar returns the number from which exemplars are kept.
func (db *DB) oldestExemplar(m *meta) uint64 {
	return m.exemplars - min(m.exemplars, uint64(db.o.MaxExemplars))
}

// expireExemplarsLocked deletes in large ranges that do not overlap, because each slows down Pebble's readers.
func (db *DB) expireExemplarsLocked(b batch) {
	const ranges = 10 // At most a tenth more than the limit stays on disk.
	if oldest := db.oldestExemplar(&db.meta); oldest > db.deletedExemplars+uint64(db.o.MaxExemplars/ranges) {
		b.deleteRange(exemplarKey(db.deletedExemplars), exemplarKey(oldest))
		db.deletedExemplars = oldest
	}
}

// Exemplars returns the exemplars from start to end by series. labelsOf returns the labels of a stream,
// and whether it is selected.
func (db *DB) Exemplars(ctx context.Context, start, end int64, labelsOf func(*Sender, *AttrSet) (labels.Labels, bool)) (found []exemplar.QueryResult, _ error) {
	err := db.Read(ctx, func(r *Reader) error {
		found = nil
		senders := r.Senders(start, end)
		places := map[[2]uint32]int{} // in found, or -1
		return eachKey(db.pebble, exemplarKey(db.oldestExemplar(&r.meta)), []byte{keyExemplar + 1}, func(key, stored []byte) error {
			in := traffic.NewDecoder(stored)
			process := bigEndian.Uint32(key[len(key)-4:])
			for sender := senders[process]; sender != nil && in.More(); {
				s := get(r.attrSets, uint32(in.Uint()))
				at := in.Int()
				rest := traffic.NewDecoder(in.Bytes())
				if s == nil || at < start || at > end {
					continue
				}
				i, known := places[[2]uint32{process, s.id}]
				if !known {
					i = -1
					if ls, selected := labelsOf(sender, s); selected {
						i = len(found)
						found = append(found, exemplar.QueryResult{SeriesLabels: ls})
					}
					places[[2]uint32{process, s.id}] = i
				}
				if i >= 0 {
					found[i].Exemplars = append(found[i].Exemplars, exemplar.Exemplar{Ts: at, HasTs: true, Value: rest.Float(), Labels: rest.Labels()})
				}
			}
			return cmp.Or(in.Err(), ctx.Err())
		})
	})
	for _, series := range found {
		slices.SortStableFunc(series.Exemplars, func(a, b exemplar.Exemplar) int { return cmp.Compare(a.Ts, b.Ts) })
	}
	return found, err
}
