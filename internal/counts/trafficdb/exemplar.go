package trafficdb

import (
	"cmp"
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
)

// exemplarList holds the exemplars of one export. Its key is the number of all that came before
// them, so the oldest expire as in a ring.
type exemplarList struct {
	output
	n uint64
}

func exemplarKey(number uint64) []byte { return bigEndian.AppendUint64([]byte{keyExemplar}, number) }

// AddExemplar stores an exemplar of a point that was added.
func (w *Writer) AddExemplar(s *Shape, e exemplar.Exemplar) {
	x := &w.exemplars
	w.scratch = w.scratch[:0]
	w.scratch.float(e.Value)
	w.scratch.labels(e.Labels)
	x.uint(uint64(s.id))
	x.int(e.Ts)
	x.bytes(w.scratch)
	x.n++
}

func (x *exemplarList) store(db *DB, b batch, process uint32) {
	if x.n > 0 {
		b.set(bigEndian.AppendUint32(exemplarKey(db.meta.exemplars), process), x.output)
		db.meta.exemplars += x.n
	}
}

// oldestExemplar returns the number from which exemplars are kept.
func (db *DB) oldestExemplar(m *meta) uint64 {
	return m.exemplars - min(m.exemplars, uint64(db.o.MaxExemplars))
}

// expireExemplarsLocked deletes in large ranges that do not overlap, because each slows down Pebble's readers.
func (db *DB) expireExemplarsLocked(b batch) {
	if oldest := db.oldestExemplar(&db.meta); oldest > db.deletedExemplars+uint64(db.o.MaxExemplars/10) {
		b.deleteRange(exemplarKey(db.deletedExemplars), exemplarKey(oldest))
		db.deletedExemplars = oldest
	}
}

// Exemplars returns those from start to end of the series that match one of the selectors.
func (db *DB) Exemplars(ctx context.Context, start, end int64, selectors ...[]*labels.Matcher) (found []exemplar.QueryResult, _ error) {
	err := db.read(ctx, func(r *reader) error {
		found = nil
		senders := r.senders(start, end)
		places := map[[2]uint32]int{} // in found, or -1
		return eachKey(db.pebble, exemplarKey(db.oldestExemplar(&r.meta)), []byte{keyExemplar + 1}, func(key, stored []byte) error {
			in, process := input{b: stored}, bigEndian.Uint32(key[len(key)-4:])
			for sender := senders[process]; sender != nil && in.more(); {
				s, at, rest := get(r.shapes, uint32(in.uint())), in.int(), input{b: in.bytes()}
				if s == nil || at < start || at > end {
					continue
				}
				i, known := places[[2]uint32{process, s.id}]
				if !known {
					i = -1
					if slices.ContainsFunc(selectors, func(ms []*labels.Matcher) bool { return matchesSeries(ms, sender, s) }) {
						i, found = len(found), append(found, exemplar.QueryResult{SeriesLabels: join(sender.Labels, s.Labels)})
					}
					places[[2]uint32{process, s.id}] = i
				}
				if i >= 0 {
					found[i].Exemplars = append(found[i].Exemplars, exemplar.Exemplar{Ts: at, HasTs: true, Value: rest.float(), Labels: rest.labels()})
				}
			}
			return cmp.Or(in.err(), ctx.Err())
		})
	})
	for _, series := range found {
		slices.SortStableFunc(series.Exemplars, func(a, b exemplar.Exemplar) int { return cmp.Compare(a.Ts, b.Ts) })
	}
	return found, err
}

func matchesSeries(matchers []*labels.Matcher, sender *Sender, s *Shape) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool {
		return !m.Matches(cmp.Or(s.Labels.Get(m.Name), sender.Labels.Get(m.Name)))
	})
}
