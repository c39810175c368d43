package trafficdb

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
)

// Each day ends with the values of all series of the roll-ups, and so does a seam. A sample is the
// last of these totals plus the rows since, so it costs at most a day's rows and outlasts their expiry.

// rollupTotalsKey returns the key before all totals of a time.
func rollupTotalsKey(at int64) []byte {
	return bigEndian.AppendUint64([]byte{keyRollupTotals}, uint64(max(at, 0)))
}

func rollupTotalsPrefix(at int64, name string) []byte {
	return bigEndian.AppendUint32(rollupTotalsKey(at), uint32(familyOf(name)))
}

// rollupTotalsBefore returns the time of the newest totals up to t that lack no row, or else the start of the era.
func (r *reader) rollupTotalsBefore(e era, t int64) (int64, error) {
	for !e.late && r.it.SeekLT(rollupTotalsKey(t+1)) && len(r.it.Key()) > 8 {
		if t = int64(bigEndian.Uint64(r.it.Key()[1:])); t <= e.from {
			break
		}
		dirty := r.dirty[days]
		if t%day != 0 {
			dirty = r.dirty[hours]
		}
		if len(dirty) == 0 || dirty[0] >= t {
			return t, nil
		}
		t--
	}
	return e.from, r.it.Error()
}

// senderTotals are those of the series with the same labels of a sender. They are stored as these labels, the
// time of its last export, and then with zstd: the other labels of each series, when it last rose, and its value.
type senderTotals struct {
	labels labels.Labels
	active int64
	series output
}

// totalsWriter collects the totals of one roll-up.
type totalsWriter struct {
	senders map[uint64]*senderTotals
	scratch output
}

func (w *totalsWriter) add(sender, shape labels.Labels, active, rose int64, value *cell[float64]) {
	if w.senders == nil {
		w.senders = map[uint64]*senderTotals{}
	}
	t := w.senders[sender.Hash()]
	if t == nil {
		t = &senderTotals{labels: sender}
		w.senders[sender.Hash()] = t
	}
	t.active = max(t.active, active)
	t.series.labels(shape)
	t.series.int(rose / step)
	t.series.packed(new(packed(amountOf(value, &w.scratch))))
}

func (w *totalsWriter) store(db *DB, b batch, at int64, name string) {
	for hash, t := range w.senders {
		var out output
		out.labels(t.labels)
		out.int(t.active / step)
		b.set(bigEndian.AppendUint64(rollupTotalsPrefix(at, name), hash), db.zstd.EncodeAll(t.series, out))
	}
}

// foldRollupTotals ends a day with totals. It does the same for the hour of a seam, whose minutes expire first.
func (f *folder) foldRollupTotals() error {
	if f.tier != days && (f.tier != hours || !slices.ContainsFunc(f.seams, func(s seam) bool { return f.start <= s.at() && s.at() < f.end() })) {
		return nil
	}
	at, b := f.end(), f.db.newBatch()
	defer b.Close()
	var c course
	var value cell[float64]
	for name, roll := range rollups {
		var w totalsWriter
		q := viewQuery{name: name, mint: at, maxt: at, buckets: !roll.isCounter(), values: true, all: true}
		err := f.eachView(q, new(math.MaxInt), func(v *view) error {
			for _, l := range v.lines {
				c.total(v, l, &value)
				if value.Count > 0 {
					w.add(l.sender.labels, l.shape, l.sender.active[len(l.sender.active)-1].to, l.last, &value)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		w.store(f.db, b, at, name)
	}
	return b.Commit(pebble.NoSync)
}

// total sets value to that of l at the end of v, or to zero if l is forgotten by then.
func (c *course) total(v *view, l *line, value *cell[float64]) {
	c.view, c.rises = v, l.rises(c.rises[:0])
	value.reset()
	for zero := 0; zero < len(c.rises); {
		next, forgotten := c.life(l, zero)
		for ; zero < next; zero++ {
			r := &c.rises[zero]
			if forgotten > v.maxt {
				r.addTo(value, r.n)
			}
		}
	}
}

// readTotals begins the lines with their totals of a time. It leaves out the senders that have ended before since.
func (v *viewReader) readTotals(at, since int64) error {
	it, prefix := v.counter.it, rollupTotalsPrefix(at, v.name)
	ofSender, _ := splitMatchers(v.matchers, append([]string{binnacle.LabelRevision}, senderLabels...)...)
	for ok := it.SeekGE(prefix); ok && bytes.HasPrefix(it.Key(), prefix); ok = it.Next() {
		stored, err := it.ValueAndErr()
		if err == nil {
			err = v.readSenderTotals(stored, ofSender, since)
		}
		if err != nil {
			return err
		}
	}
	return it.Error()
}

func (v *viewReader) readSenderTotals(stored []byte, ofSender []*labels.Matcher, since int64) (err error) {
	in := input{b: stored}
	ls, active := in.labels(), in.int()*step
	number := v.number(ls)
	if in.bad || !matches(ofSender, ls) || !v.all && v.senders[number] == nil && active < since-longestPause {
		return in.err()
	}
	v.sender(number).active = []span{{active, active}}
	if v.scratch, err = decompressor.DecodeAll(stored[in.i:], v.scratch[:0]); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	for in = (input{b: v.scratch}); in.more(); {
		shape, rose, value := in.labels(), in.int()*step, amount(in.packed())
		if !v.buckets || !v.values {
			value.buckets = nil
		}
		if matches(v.ofShape, shape) {
			v.line([2]int32{number, v.number(shape)}).add(span{rose, rose}, value)
		}
	}
	return in.err()
}

// number returns that of the labels of a sender or a shape.
func (v *viewReader) number(ls labels.Labels) int32 {
	key := string(ls.Bytes(nil))
	v.labelsOf[key] = ls
	return v.counter.number(key)
}
