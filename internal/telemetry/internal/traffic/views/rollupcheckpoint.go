package views

import (
	"math"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// Checkpointer implements rowstore.RollupSource.
type Checkpointer struct {
	// LastWritten returns the times of the first and the last sample of the roll-ups that were written
	// to the TSDB after a given time, and the last values of their series. It may be nil.
	LastWritten func(after int64) (first, last int64, series []Written)
}

// Written is the last value of a series in the TSDB.
type Written struct {
	Labels labels.Labels
	// Ended says that a stale marker follows it.
	Ended bool
	rowstore.Inherited
}

// Checkpoints implements rowstore.RollupSource.
func (Checkpointer) Checkpoints(db *rowstore.DB, r *rowstore.Reader, at int64) ([]rowstore.RollupCheckpoint, error) {
	var w checkpointWriter
	var c sampler
	var value traffic.Accumulator[float64]
	for name, roll := range rollups {
		q := viewQuery{name: name, mint: at, maxt: at, buckets: !roll.IsCounter(), values: true, all: true}
		err := snapshot{r, db, new(Dependence), nil}.eachView(q, new(math.MaxInt), func(v *view) error {
			for _, l := range v.series {
				c.total(v, l, &value)
				if value.Count > 0 {
					active := l.sender.active[len(l.sender.active)-1].to
					w.add(w.checkpointOf(name, l.sender.labels, active), l.attrSet, l.last, &value)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return w.all, nil
}

// Written implements rowstore.RollupSource.
func (cp Checkpointer) Written(after int64) (rowstore.Cutover, []rowstore.RollupCheckpoint) {
	if cp.LastWritten == nil {
		return rowstore.Cutover{}, nil
	}
	// A written series that goes on has a sample each minute.
	const endedAfter = 2 * traffic.Minute
	first, last, all := cp.LastWritten(after)
	c := rowstore.Cutover{First: first, Last: last}
	ofSender := []string{binnacle.LabelGroup, binnacle.LabelInstance, binnacle.LabelRevision}
	var w checkpointWriter
	for _, s := range all {
		roll := rollups[s.Labels.Get(rowstore.NameLabel)]
		if roll == nil || s.Labels.Has(tally.LabelLate) {
			continue
		}
		value := traffic.Accumulator[float64]{Count: s.Number, Scale: traffic.CountScale}
		if !roll.IsCounter() {
			value = traffic.Accumulator[float64]{Sum: s.Number * rowstore.DurationLayout.PerUnit()}
			value.Add(&s.Packed, 1)
		}
		active := c.At()
		if s.Ended || last-s.Time > endedAfter {
			active = traffic.Floor(s.Time-longestPause, traffic.Step)
		}
		if value.Count >= 1 {
			to := w.checkpointOf(roll.Name, s.Labels.MatchLabels(true, ofSender...), active)
			w.add(to, s.Labels.MatchLabels(false, ofSender...), active, &value)
		}
	}
	return c, w.all
}

// A checkpointWriter collects checkpoints. Its zero value is ready.
type checkpointWriter struct {
	all     []rowstore.RollupCheckpoint
	indexes map[checkpointID]int
	scratch traffic.Encoder
}

type checkpointID struct {
	rollup string
	sender uint64 // the hash of its labels
}

// checkpointOf finds or adds the checkpoint of a sender. The result is valid until the next call.
func (w *checkpointWriter) checkpointOf(rollup string, sender labels.Labels, active int64) *rowstore.RollupCheckpoint {
	if w.indexes == nil {
		w.indexes = map[checkpointID]int{}
	}
	id := checkpointID{rollup, sender.Hash()}
	if _, known := w.indexes[id]; !known {
		w.indexes[id] = len(w.all)
		w.all = append(w.all, rowstore.RollupCheckpoint{Rollup: rollup, Sender: sender})
	}
	c := &w.all[w.indexes[id]]
	c.Active = max(c.Active, active)
	return c
}

// add appends a series: its labels beside those of the sender, when it last increased, and its value.
func (w *checkpointWriter) add(to *rowstore.RollupCheckpoint, ls labels.Labels, increased int64, value *traffic.Accumulator[float64]) {
	to.Series.Labels(ls)
	to.Series.Int(increased / traffic.Step)
	to.Series.Packed(new(traffic.Packed(packFloats(value, &w.scratch))))
}

// decodeCheckpoint calls f with each series that checkpointWriter.add has appended.
func decodeCheckpoint(series []byte, f func(ls labels.Labels, increased int64, value packedFloats)) error {
	in := traffic.NewDecoder(series)
	for in.More() {
		f(in.Labels(), in.Int()*traffic.Step, packedFloats(in.Packed()))
	}
	return in.Err()
}

// checkpointBefore returns the time of the segment's last checkpoint up to t, or else its start.
func (v *viewReader) checkpointBefore(t int64) (int64, error) {
	if v.late {
		return v.from, nil
	}
	return v.store.RollupCheckpointIn(v.from, t)
}

// readCheckpoint begins the series with their values at a time. It leaves out the senders that have
// ended before since.
func (v *viewReader) readCheckpoint(at, since int64) error {
	ofSender, _ := splitMatchers(v.matchers, append([]string{binnacle.LabelRevision}, rowstore.SenderLabels...)...)
	wanted := func(c *rowstore.RollupCheckpoint) bool {
		hasEnded := v.senders[v.number(c.Sender)] == nil && c.Active < since-longestPause
		return matches(ofSender, c.Sender) && (v.all || !hasEnded)
	}
	return v.store.EachRollupCheckpoint(v.name, at, wanted, func(c *rowstore.RollupCheckpoint) error {
		sender := v.number(c.Sender)
		v.sender(sender).active = []span{{c.Active, c.Active}}
		return decodeCheckpoint(c.Series, func(ls labels.Labels, increased int64, value packedFloats) {
			if !v.buckets || !v.values {
				value.Buckets = nil
			}
			if matches(v.ofAttrSet, ls) {
				v.seriesOf([2]int32{sender, v.number(ls)}).add(span{increased, increased}, value)
			}
		})
	})
}

// total sets value to that of l at the end of v, or to zero if l is forgotten by then.
func (c *sampler) total(v *view, l *viewSeries, value *traffic.Accumulator[float64]) {
	c.view = v
	c.increases = l.increases(c.increases[:0])
	value.Reset()
	for zero := 0; zero < len(c.increases); {
		next, forgotten := c.life(l, zero)
		for ; zero < next; zero++ {
			r := &c.increases[zero]
			if forgotten > v.maxt {
				r.addTo(value, r.n)
			}
		}
	}
}

// number returns the Counter's number for the labels of a sender or of an attribute set.
func (v *viewReader) number(ls labels.Labels) int32 {
	key := string(ls.Bytes(nil))
	v.labelsOf[key] = ls
	return v.counter.Number(key)
}
